package scenarios

import (
	"math"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

type boundCheck struct {
	check
	findings *runner.Findings
}

func (b boundCheck) Name() string      { return b.name }
func (b boundCheck) Statement() string { return b.statement }

func (b boundCheck) Check(e *verify.Evidence) verify.Outcome {
	c := &checking{Evidence: e, findings: b.findings, name: b.name}
	b.run(c)
	if c.out.Looked == 0 && len(c.out.Findings) == 0 {
		c.find(verify.Invalid, "", "the run holds nothing that this check looks at")
	}
	return c.out
}

// checking is the evidence that a check reads, and what it finds.
type checking struct {
	*verify.Evidence
	findings *runner.Findings
	name     string
	out      verify.Outcome
}

func (c *checking) looked(n int) { c.out.Looked += n }

func (c *checking) measure(name string, value float64, unit, note string) {
	c.findings.Measure(name, value, unit, note)
}

// withKills completes a sentence about a latency.
func (c *checking) withKills() string { return ", " + summary.WithKills(summary.AnyKill(c.History)) }

// measureLatency adds the figures of a distribution; ∞ is written as -1.
func (c *checking) measureLatency(name string, l *loadgen.Latency) {
	s, p95 := l.Summary(), -1.0
	if s.P95 != loadgen.Never {
		p95 = loadgen.Milliseconds(s.P95)
	}
	c.measure(name+", p95", p95, "ms", s.String())
}

// ticketLatency returns the latencies of the tickets whose confirmation was intended
// in [from, to), without those that a fault delays.
func (c *checking) ticketLatency(from, to int64) ticketLatencies {
	return c.latencyOf(func(s loadgen.Sample) bool { return s.Intended >= from && s.Intended < to && !c.delayed(s.Key) })
}

// latencyOf returns the latencies of the tickets that count.
func (c *checking) latencyOf(counts func(loadgen.Sample) bool) ticketLatencies {
	l := ticketLatencies{accepted: new(loadgen.Latency), sent: new(loadgen.Latency), lateFrom: math.MaxInt64}
	for _, s := range samplesOf(c.Evidence) {
		if s.Kind != "ticket" || !counts(s) {
			continue
		}
		if s.Since(s.Sent) >= runner.TicketP95Limit {
			l.lateFrom, l.lateTo = min(l.lateFrom, s.Intended), max(l.lateTo, s.Sent)
		}
		for _, one := range []struct {
			of *loadgen.Latency
			at int64
		}{{l.accepted, s.Accepted}, {l.sent, s.Sent}} {
			if err := one.of.Record(s.Since(one.at)); err != nil {
				c.find(verify.HarnessError, s.Key, err.Error())
			}
		}
	}
	return l
}

// attemptsUnder returns, for each email that a fault affected, how many of its attempts count.
func (c *checking) attemptsUnder(fault string, counts func(evidence.Attempt) bool) map[string]int {
	attempts := map[string]int{}
	for _, f := range c.Faults {
		if f.Name == fault {
			for _, key := range f.Keys {
				attempts[key] = 0
			}
		}
	}
	for _, a := range c.Attempts {
		if _, ok := attempts[a.Key]; ok && counts(a) {
			attempts[a.Key]++
		}
	}
	return attempts
}

// delayed reports that one of the run's faults that delay only some emails delays this one.
func (c *checking) delayed(key string) bool {
	return slices.ContainsFunc(c.Faults, func(f evidence.Fault) bool { return f.Delays != nil && c.Mails[key].DelayedBy(&f) })
}

func recipientOf(m *verify.Mail) string {
	for _, o := range m.Ops {
		if o.Recipient != "" {
			return o.Recipient
		}
	}
	return ""
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
