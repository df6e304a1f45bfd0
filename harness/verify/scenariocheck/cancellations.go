package scenariocheck

import "mailproof/harness/verify"

const (
	CancelsMeetSends      = "cancels-meet-sends"
	CancellationsOvertake = "cancellations-overtake"
)

var cancellationsOvertakeCheck = verify.Check{
	Name:      CancellationsOvertake,
	Statement: "At least one cancellation precedes its confirmation on the topic.",
	Run:       checkCancellationsOvertake,
}

func checkCancellationsOvertake(e *verify.Evidence, r *verify.Report) {
	overtaken := 0
	for _, m := range e.Mails.All {
		overtaken += btoi(m.Overtaken() && m.Confirmed())
	}
	r.Looked(overtaken)
	r.Figures.Overtaken = overtaken
	r.Measure("cancellations that overtook their confirmation", float64(overtaken), "", "")
	if overtaken == 0 {
		r.Find(verify.Invalid, "", "no cancellation overtook its confirmation")
	}
}

var cancelsMeetSendsCheck = verify.Check{
	Name:      CancelsMeetSends,
	Statement: "Some cancellations come while their email is sent.",
	Run:       checkCancelsMeetSends,
}

// checkCancelsMeetSends counts the cancellations that came while their email was sent. Without one, the
// run says nothing about them.
func checkCancelsMeetSends(e *verify.Evidence, r *verify.Report) {
	columns, met := verify.DefaultColumns().Mails, 0
	for _, ch := range e.Changes {
		r.Looked(1)
		if ch.Table == columns.Table && ch.New[columns.Status] == "SENDING" && isTrue(ch.New[columns.CancelAsked]) && !isTrue(ch.Old[columns.CancelAsked]) {
			met++
		}
	}
	r.Measure("cancellations that came while their email was sent", float64(met), "", "")
	if met == 0 {
		r.Find(verify.Invalid, "", "no cancellation came while its email was sent")
	}
}

// isTrue reads a boolean as Postgres prints it.
func isTrue(text string) bool { return text == "true" || text == "t" }
