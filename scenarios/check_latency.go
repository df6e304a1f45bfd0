package scenarios

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

// checkAllTicketsFast times each ticket of the load that was not cancelled, whatever fault the ticket met.
func checkAllTicketsFast(c *checking) {
	limit, err := time.ParseDuration(c.Meta.Params[runner.ParamP95Limit])
	if err != nil {
		c.find(verify.HarnessError, "", "the limit of the p95: "+err.Error())
		return
	}
	var all loadgen.Latency
	var late int
	var lateTo int64
	lateFrom := int64(math.MaxInt64)
	for _, s := range samplesOf(c.Evidence) {
		m := c.Mails[s.Key]
		if s.Kind != "ticket" || m.MayBeCancelled() || runner.BookedForReader(c.History, s.Intended) {
			continue
		}
		stored := firstStored(m)
		if err := all.Record(s.Since(stored)); err != nil {
			c.find(verify.HarnessError, s.Key, err.Error())
		}
		if s.Since(stored) >= limit {
			late++
			lateFrom = min(lateFrom, s.Intended)
			lateTo = max(lateTo, s.Intended+int64(limit))
		}
	}
	if all.N() == 0 {
		return
	}
	c.looked(all.N())
	c.measureLatency("all tickets, to stored", &all)
	c.assertP95(&all, limit, "")
	p95 := all.Quantile(0.95)
	text := fmt.Sprintf("the p95 of the %d timed tickets is %s%s; %d of them missed the limit of %s", all.N(), loadgen.Text(p95), c.withKills(), late, limit)
	switch {
	case p95 == loadgen.Never:
		c.behind("", text)
	case p95 >= limit:
		c.missed(lateFrom, lateTo, text)
	}
}

// firstStored returns when the mail server stored the email, or 0. That is when it had read the email, unless a
// rule kept it waiting: then the end of the attempt counts.
func firstStored(m *verify.Mail) int64 {
	copies := m.Copies()
	if len(copies) == 0 {
		return 0
	}
	for fault := range strings.SplitSeq(copies[0].Fault, ",") {
		if stage, _, _ := strings.Cut(fault, ":"); slices.Contains([]string{"dot", "request", "reserved"}, stage) {
			return copies[0].To
		}
	}
	return copies[0].DotAt
}

// assertP95 gives the reports a P95 that has a limit. only is [summary.TicketP95.Only].
func (c *checking) assertP95(l *loadgen.Latency, limit time.Duration, only string) {
	ofAllTickets := c.findings.P95 != nil && c.findings.P95.Only == ""
	if l.N() == 0 || ofAllTickets {
		return
	}
	c.findings.P95 = &summary.TicketP95{Tickets: l.N(), Only: only, P95: -1, Limit: loadgen.Milliseconds(limit)}
	if p95 := l.Quantile(0.95); p95 != loadgen.Never {
		c.findings.P95.P95 = loadgen.Milliseconds(p95)
	}
	c.findings.P95.Slowest = -1
	if slowest := l.Quantile(1); slowest != loadgen.Never {
		c.findings.P95.Slowest = loadgen.Milliseconds(slowest)
	}
}

// checkOthersStayFast measures the tickets during each fault that delays the emails of some recipients
// only. The check on-time holds all tickets of a run to the same limit.
func checkOthersStayFast(c *checking) {
	for i := range c.Faults {
		f := &c.Faults[i]
		if f.Delays == nil || f.Outcome != evidence.Installed {
			continue
		}
		l := c.ticketLatency(f.Start, f.End)
		c.looked(int(l.accepted.N()))
		c.measureLatency("tickets that "+f.Name+" does not delay", l.accepted)
		switch p95 := l.accepted.Quantile(0.95); {
		case l.accepted.N() < floodSamples:
			c.find(verify.Invalid, "", fmt.Sprintf("%d tickets were confirmed during %s that it does not delay: too few for a p95", l.accepted.N(), f.Name))
		case p95 >= runner.TicketP95Limit:
			c.missed(l.lateFrom, l.lateTo, fmt.Sprintf("the p95 of the %d tickets that %s does not delay is %s", l.accepted.N(), f.Name, loadgen.Text(p95))+c.withKills())
		}
	}
}
