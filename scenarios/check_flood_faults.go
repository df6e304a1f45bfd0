package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	untouchedLatency = "untouched tickets, to SENT"
	// catchUp is how long a process that is ready again may work on what came meanwhile.
	catchUp = 2 * time.Second
)

// outages returns the times from each kill until the process had caught up.
func (c *checking) outages() (all []evidence.Span) {
	for i, p := range c.Processes {
		if p.Event != "killed" || p.At > c.Final.At {
			continue
		}
		outage := evidence.Span{From: p.At, To: c.End}
		if at := slices.IndexFunc(c.Processes[i:], func(next evidence.Process) bool { return next.Name == p.Name && next.Event == "ready" }); at >= 0 {
			outage.To = c.Processes[i+at].At + int64(catchUp)
		}
		all = append(all, outage)
	}
	return all
}

// untouched returns the latencies of the tickets that met no fault of the mail server and no killed
// process. A kill does not excuse a ticket that was late before it.
func (c *checking) untouched() ticketLatencies {
	outages := c.outages()
	return c.latencyOf(func(s loadgen.Sample) bool {
		until := s.Intended + int64(min(s.Since(s.Sent), runner.TicketP95Limit))
		return !slices.ContainsFunc(c.Mails[s.Key].Attempts, disturbed) &&
			!slices.ContainsFunc(outages, func(o evidence.Span) bool { return o.From <= until && o.To >= s.Intended })
	})
}

// disturbed reports whether the mail server did anything to the attempt but take its service time.
func disturbed(a *evidence.Attempt) bool {
	return slices.ContainsFunc(strings.Split(a.Fault, ","), func(did string) bool { return did != "" && did != "dot:delay" })
}

// stateAt returns the status of the email's row at a time, "" before it had one.
func stateAt(m *verify.Mail, at int64) (state string) {
	for _, tr := range m.Transitions {
		if tr.At <= at {
			state = tr.To
		}
	}
	return state
}

// killedWhileSent reports that the mail server saw the email shortly before a kill, and that its
// row had no outcome well after it.
func killedWhileSent(m *verify.Mail, kill int64) bool {
	return stateAt(m, kill+int64(time.Second)) == "SENDING" &&
		slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.From <= kill && a.To >= kill-int64(time.Second) })
}

func checkFaultsMeetFlood(c *checking) {
	outages, hit, overtaken := c.outages(), 0, 0
	for _, m := range c.Mails {
		if m.Campaign == "" {
			c.looked(1)
			hit += btoi(slices.ContainsFunc(outages, func(o evidence.Span) bool { return killedWhileSent(m, o.From) }))
			overtaken += btoi(m.Overtaken() && m.Confirmed())
		}
	}
	for _, n := range []struct {
		of          string
		seen, least int
	}{
		{"tickets whose send a kill hit", hit, 1},
		{"cancellations that overtook their confirmation", overtaken, 1},
		{"tickets that no fault touched", c.untouched().sent.N(), floodSamples},
	} {
		if c.measure(n.of, float64(n.seen), "", ""); n.seen < n.least {
			c.find(verify.Invalid, "", fmt.Sprintf("%s: %d, the minimum is %d", n.of, n.seen, n.least))
		}
	}
}

func checkUntouchedStayFast(c *checking) {
	all, untouched := c.latencyOf(func(loadgen.Sample) bool { return true }), c.untouched()
	c.looked(untouched.sent.N())
	c.measureLatency("all tickets, to accepted", all.accepted)
	c.measureLatency(untouchedLatency, untouched.sent)
	c.assertP95(untouched.sent, runner.TicketP95Limit, "that no fault touched")
	p95 := untouched.sent.Quantile(0.95)
	c.findings.Headline = fmt.Sprintf("p95 of all %d tickets %s, of the %d that no fault touched %s",
		all.accepted.N(), loadgen.Text(all.accepted.Quantile(0.95).Round(time.Millisecond)), untouched.sent.N(), loadgen.Text(p95.Round(time.Millisecond))) + c.withKills()
	if untouched.sent.N() >= floodSamples && p95 >= runner.TicketP95Limit { // nothing-lost has a ticket that never arrives
		c.missed(untouched.lateFrom, max(untouched.lateTo, untouched.lateFrom+int64(runner.TicketP95Limit)),
			fmt.Sprintf("the p95 of the %d tickets that no fault touched is %s", untouched.sent.N(), loadgen.Text(p95))+c.withKills())
	}
}

// checkTicketsGoFirst is the only limit for a ticket that a fault touched. The campaign is stopped
// when no ticket waits, or [runner.TicketsLeft] after the last customer and the last fault.
func checkTicketsGoFirst(c *checking) {
	_, stopped := runner.FloodOps(c.History)
	if stopped == nil {
		return
	}
	for _, key := range c.Keys {
		m := c.Mails[key]
		if m.Campaign != "" {
			continue
		}
		c.looked(1)
		if state := stateAt(m, stopped.Call); slices.Contains([]string{"PENDING", "SENDING", "FAILED"}, state) && stopped.Call-m.Transitions[0].At >= int64(runner.TicketsLeft) {
			c.missedFor(key, m.Transitions[0].At, stopped.Call, fmt.Sprintf("it was still %s when the campaign was stopped, %s after its row was made",
				state, time.Duration(stopped.Call-m.Transitions[0].At).Round(time.Second)))
		}
	}
}
