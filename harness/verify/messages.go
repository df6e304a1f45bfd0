package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

// leastRetries is the smallest sample in which returned messages are compared with retries. A
// consumer that reconnects returns a few.
const leastRetries = 10

// Needless messages from a worker or the sweeper lose no email, so no other check finds them.
// But they can overload the broker.
var messagesHaveAReason = Check{
	Name:      "messages-have-a-reason",
	Statement: "Without a fault of a process, the database or the broker, an email causes one message for each attempt, and one more at most. A retry does not give its message back to the broker. An instance that cannot reach its provider may leave a message to another one.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses, // nothing can be said where such a fault acted
	Run: func(e *Evidence, r *Report) {
		// monolithd counts the due rows that it reads as deliveries, and each of several processes may read the same ones.
		if e.config.Params[evidence.ParamSystem] == Monolith && len(e.processes.senders) > 1 {
			return
		}
		delivered, returned := 0.0, 0.0
		for name, n := range e.Final.Counters {
			if strings.Contains(name, "deliveries_total{") {
				delivered += n
				if strings.Contains(name, `redelivered="true"`) {
					returned += n
				}
			}
		}
		if e.delays.mayLoseMessage(&Mail{}, e.clock.start, e.clock.end) {
			return
		}
		reasons, retries := 0, 0
		for _, m := range e.Mails.All {
			if len(m.Transitions) > 0 {
				reasons++
			}
			for i := range m.Transitions {
				if m.Transitions[i].claim {
					reasons++
					if m.Transitions[i].From == stFailed {
						retries++
					}
				}
			}
		}
		withdrawn := returnedByWithdrawal(e)
		reasons += withdrawn
		returned -= float64(withdrawn)
		r.Looked(int(delivered))
		if int(delivered) > reasons {
			r.Missed(e.clock.start, e.clock.end, "", "the broker delivered %.0f messages, and all attempts and emails together explain %d", delivered, reasons)
		} else if retries >= leastRetries && int(returned) >= retries && !brokerOrDatabaseBroke(e.faults) {
			r.Missed(e.clock.start, e.clock.end, "", "%.0f messages were given back to the broker, for %d retries: a retry must wait in a retry queue", returned, retries)
		}
	},
}

// returnedByWithdrawal is how many messages the senders have left to each other, by their own count. It is believed only
// for several senders, with a fault of a provider, and for one message of each email.
func returnedByWithdrawal(e *Evidence) int {
	breaksProvider := func(f *evidence.Fault) bool { return f.Breaks(evidence.MailServer) || f.Breaks(evidence.SMSProvider) }
	if len(e.processes.senders) < 2 || e.faults.installed(breaksProvider) == nil {
		return 0
	}
	returned := 0
	for name, n := range e.Final.Counters {
		if strings.Contains(name, "returned_messages_total{") {
			returned += int(n)
		}
	}
	return min(returned, len(e.Mails.All))
}

func brokerOrDatabaseBroke(faults faultLog) bool {
	return faults.installed(func(f *evidence.Fault) bool { return f.Breaks(serverBroker) || f.Breaks(serverDatabase) }) != nil
}
