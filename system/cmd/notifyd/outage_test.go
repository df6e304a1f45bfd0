package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestAServerThatDefersEveryRecipientRaisesOneAlert(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).Text("Server configuration problem").To("b*").Rule(),
	}})
	p.env["NOTIFYD_RETRY_DELAYS"] = "1h,2h,3h"
	n := p.start(nil)
	for _, booking := range []string{"b1", "b2", "b3"} {
		p.produce(p.confirmed(booking))
		p.awaitState("ticket:"+booking, "FAILED")
	}
	n.kill()
	p.exec(`UPDATE failed_attempts SET ended_at = ended_at - interval '1 min'`)
	require.NoError(t, p.mail.Refuse()) // before a redelivered message can open a connection
	n = p.start(nil)
	require.Contains(t, n.await("alert")["detail"], "451 4.3.0: Server configuration problem")
	_, page := n.get("/support/")
	require.Contains(t, page, "Emails are not being sent")

	for i := range 6 { // the last attempts begin after the lane has reported its pause
		p.produce(p.confirmed(fmt.Sprint("c", i)))
		p.awaitState(fmt.Sprint("ticket:c", i), "FAILED")
	}
	require.Equal(t, 1, p.count(`SELECT count(*) FROM alerts`))

	require.NoError(t, p.mail.Listen())
	p.produce(p.confirmed("d1"))
	p.awaitState("ticket:d1", "SENT")
	_, page = n.get("/support/")
	require.NotContains(t, page, "Emails are not being sent")
}
