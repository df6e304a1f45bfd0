package scenariocheck

import (
	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

// samplesOf returns one sample per acknowledged email, from the intended time of its request.
// It leaves out emails that were cancelled and not delivered.
func samplesOf(mails *verify.MailIndex) []loadgen.Sample {
	var samples []loadgen.Sample
	for _, m := range mails.All {
		asked := verify.FirstAcknowledged(m)
		if asked == nil || m.MayBeCancelled() && !m.Delivered() {
			continue
		}
		s := loadgen.Sample{Kind: "ticket", Key: m.Key, Intended: asked.Intended, Accepted: acceptedAt(m), Sent: sentAt(m)}
		if m.Campaign != "" {
			s.Kind = "campaign"
		} else if m.SMS() {
			s.Kind = "sms"
		} else if asked.Name == evidence.OpNotify {
			s.Kind = "notification"
		}
		samples = append(samples, s)
	}
	return samples
}

func acceptedAt(m *verify.Mail) int64 {
	for _, a := range m.Attempts { // by first byte; the first that was stored was answered first
		if a.Stored {
			return a.To
		}
	}
	return 0
}

func sentAt(m *verify.Mail) int64 {
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.To == "SENT" && tr.From != "SENT" {
			return tr.At
		}
	}
	return 0
}
