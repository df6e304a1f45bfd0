package faults

import (
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// FloodDelay is how long the mail server takes for each email in the run with an application's flood,
// about as long as a real one. A server that answers at once would never let bulk emails wait.
const FloodDelay = 100 * time.Millisecond

// flooded is the mail server's part. The orders and the bulk emails are started by who runs the application.
func flooded(a *Application, p Params) Outage {
	slow := a.over(script.On(smtp.StageData, script.Delay), script.On(resendapi.StageRequest, script.Delay))
	return arm(a, p, after(0, slow.For(FloodDelay)), nil)
}
