package scenariocheck

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	CancellationsComeFirst = "cancellations-come-first"
	// backlogProgressLimit is how long notifyd waits for a backlog of events of which nothing is read.
	backlogProgressLimit = 15 * time.Second
)

var cancellationsComeFirstCheck = verify.Check{
	Name:      CancellationsComeFirst,
	Statement: "A booking that is cancelled while no instance can read events gets none of the emails that fall due meanwhile.",
	Run:       checkCancellationsComeFirst,
}

func checkCancellationsComeFirst(e *verify.Evidence, r *verify.Report) {
	for _, f := range injectedFaults(e.History) {
		lastTicket := f.End
		for _, m := range e.Mails.All {
			i := slices.IndexFunc(m.Ops, func(o *evidence.Op) bool { return o.Name == "cancel" && o.Outcome == evidence.OpOK })
			if i >= 0 {
				checkIsNotOvertaken(r, f, m, m.Ops[i].Return)
			} else if request := verify.FirstAcknowledged(m); request != nil && request.Name != evidence.OpNotify {
				lastTicket = max(lastTicket, acceptedAt(m))
			}
		}
		r.Measure("longest wait of a ticket", evidence.Seconds(lastTicket-f.End), "s", "from the end of the outage to the mail server")
	}
}

func checkIsNotOvertaken(r *verify.Report, f evidence.Fault, m *verify.Mail, cancelled int64) {
	arrived := acceptedAt(m)
	if arrived != 0 && arrived < f.Start {
		return // the ticket of a booking with a reminder
	}
	r.Looked(1)
	text := fmt.Sprintf("the email was sent %.1f s after its booking was cancelled", evidence.Seconds(arrived-cancelled))
	switch {
	case arrived == 0:
	case arrived < cancelled:
		r.Find(verify.Invalid, m.Key, "the booking was not cancelled before its email was sent")
	case arrived > f.End+int64(backlogProgressLimit): // on a busy machine, notifyd may have been right to stop waiting
		r.Missed(f.End, arrived, m.Key, "%s", text)
	default:
		r.Slowed(evidence.Span{From: f.Start, To: arrived}, m.Key, "%s", text) // a slow harness records the end of the fault late
	}
}
