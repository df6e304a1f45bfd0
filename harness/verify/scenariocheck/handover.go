package scenariocheck

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const (
	PeerTakesOver = "peer-takes-over"
	// The longest waits that the manual promises: after a clean stop, and beside an instance that lacks a server.
	stopHandoverLimit   = 10 * time.Second
	outageHandoverLimit = time.Minute
)

// HandoverLimit is the longest wait that the manual promises during the fault of this name.
func HandoverLimit(fault string) time.Duration {
	if fault == faults.InstanceStoppedName {
		return stopHandoverLimit
	}
	return outageHandoverLimit
}

var peerTakesOverCheck = verify.Check{
	Name:      PeerTakesOver,
	Statement: "While one of two instances is stopped or lacks a server, each ticket is delivered and reported: within 10 s after a clean stop, and otherwise within a minute. A cancellation stops a reminder that is due later than that.",
	Run:       checkPeerTakesOver,
}

func checkPeerTakesOver(e *verify.Evidence, r *verify.Report) {
	for _, f := range injectedFaults(e.History) {
		var longest time.Duration
		for _, m := range e.Mails.All {
			switch request := verify.FirstAcknowledged(m); {
			case request == nil:
			case request.Name == evidence.OpNotify:
				checkReminderIsStopped(r, f, m)
			case request.Call >= f.Start:
				longest = max(longest, checkTicketIsTakenOver(r, f, m, request.Return))
			}
		}
		r.Measure("longest wait of a ticket", longest.Seconds(), "s", "from its confirmation to the mail server, during "+f.Name)
	}
}

// checkTicketIsTakenOver returns how long the ticket has waited during the fault.
func checkTicketIsTakenOver(r *verify.Report, f evidence.Fault, m *verify.Mail, confirmed int64) time.Duration {
	r.Looked(1)
	limit := HandoverLimit(f.Name)
	deadline := confirmed + int64(limit)
	arrived := acceptedAt(m)
	isReportedLate := slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return o.Name == "ask" && o.Answer == "pending" && o.Call > deadline
	})
	switch {
	case arrived == 0 || arrived > f.End:
		arrived = f.End
		r.Missed(confirmed, deadline, m.Key, "the ticket was not delivered during %s on %s", f.Name, f.Target)
	case arrived > deadline:
		r.Missed(confirmed, deadline, m.Key, "the ticket waited for %.1f s, and the limit is %s", evidence.Seconds(arrived-confirmed), limit)
	case isReportedLate:
		r.Missed(confirmed, deadline, m.Key, "the ticket was delivered, and still reported as pending %s after its confirmation", limit)
	}
	return time.Duration(arrived - confirmed)
}

func checkReminderIsStopped(r *verify.Report, f evidence.Fault, m *verify.Mail) {
	r.Looked(1)
	arrived := acceptedAt(m)
	i := slices.IndexFunc(m.Ops, func(o *evidence.Op) bool { return o.Name == "cancel" && o.Outcome == evidence.OpOK })
	switch {
	case arrived == 0:
	case i < 0 || arrived < m.Ops[i].Return+int64(HandoverLimit(f.Name)):
		r.Find(verify.Invalid, m.Key, "the booking was not cancelled early enough before its reminder")
	default:
		cancelled := m.Ops[i].Return
		r.Missed(cancelled, arrived, m.Key, "the reminder was sent %.1f s after its booking was cancelled", evidence.Seconds(arrived-cancelled))
	}
}
