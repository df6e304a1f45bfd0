package scenariocheck

import (
	"math"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

// withKills completes a sentence about a latency.
func withKills(h *evidence.History) string {
	return ", " + summary.WithKills(summary.AnyKill(h))
}

// measureLatency adds the figures of a distribution; ∞ is written as -1.
func measureLatency(r *verify.Report, name string, l *loadgen.Latency) {
	s, p95 := l.Summary(), -1.0
	if s.P95 != loadgen.Never {
		p95 = loadgen.Milliseconds(s.P95)
	}
	r.Measure(name+", p95", p95, "ms", s.String())
}

// ticketLatency returns the latencies of the tickets whose confirmation was intended
// in [from, to), without those that a fault delays.
func ticketLatency(e *verify.Evidence, r *verify.Report, from, to int64) ticketLatencies {
	return latencyOf(e.Mails, r, func(s loadgen.Sample) bool { return s.Intended >= from && s.Intended < to && !isDelayed(e, s.Key) })
}

// latencyOf returns the latencies of the tickets that count.
func latencyOf(mails *verify.MailIndex, r *verify.Report, counts func(loadgen.Sample) bool) ticketLatencies {
	l := ticketLatencies{accepted: new(loadgen.Latency), sent: new(loadgen.Latency), lateFrom: math.MaxInt64}
	for _, s := range samplesOf(mails) {
		if s.Kind != "ticket" || !counts(s) {
			continue
		}
		if s.Since(s.Sent) >= TicketP95Limit {
			l.lateFrom, l.lateTo = min(l.lateFrom, s.Intended), max(l.lateTo, s.Sent)
		}
		for _, one := range []struct {
			of *loadgen.Latency
			at int64
		}{{l.accepted, s.Accepted}, {l.sent, s.Sent}} {
			if err := one.of.Record(s.Since(one.at)); err != nil {
				r.Find(verify.HarnessError, s.Key, "%s", err.Error())
			}
		}
	}
	return l
}

// attemptsUnder returns, for each email that a fault affected, how many of its attempts count.
func attemptsUnder(h *evidence.History, fault string, counts func(evidence.Attempt) bool) map[string]int {
	attempts := map[string]int{}
	for _, f := range h.Faults {
		if f.Name == fault {
			for _, key := range f.Keys {
				attempts[key] = 0
			}
		}
	}
	for _, a := range h.Attempts {
		if _, ok := attempts[a.Key]; ok && counts(a) {
			attempts[a.Key]++
		}
	}
	return attempts
}

// isDelayed reports that one of the run's faults that delay only some emails delays this one.
func isDelayed(e *verify.Evidence, key string) bool {
	return slices.ContainsFunc(e.Faults, func(f evidence.Fault) bool { return f.Delays != nil && e.Mails.ByKey[key].DelayedBy(&f) })
}

func recipientOf(m *verify.Mail) string {
	for _, o := range m.Ops {
		if o.Recipient != "" {
			return o.Recipient
		}
	}
	return ""
}
