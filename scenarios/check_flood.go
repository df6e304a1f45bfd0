package scenarios

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

// ticketLatencies are the latencies of tickets over one stretch of a run.
type ticketLatencies struct {
	accepted, sent *loadgen.Latency
	// lateFrom and lateTo span the tickets that took runner.TicketP95Limit or longer, from the first
	// confirmation to the last SENT.
	lateFrom, lateTo int64
}

// floodCalls returns how often the campaign was submitted, and when first.
func floodCalls(h *evidence.History) (calls int, first int64) {
	first = math.MaxInt64
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Name == "campaign" {
			calls++
			first = min(first, o.Call)
		}
	}
	return calls, first
}

// checkFloodAccepted measures the time from the first call on. checkBacklog finds a
// campaign that is gone before the tickets are measured.
func checkFloodAccepted(c *checking) {
	asked, _ := runner.FloodOps(c.History)
	c.looked(1)
	if asked == nil {
		c.find(verify.Invalid, "", "no campaign was acknowledged")
		return
	}
	calls, first := floodCalls(c.History)
	took := time.Duration(asked.Return - first)
	c.measure("hand-over of the campaign", took.Seconds(), "s", fmt.Sprintf("%d emails, %d calls; %s is asked of a machine that does nothing else", len(asked.Campaign.Keys), calls, floodAccepted))
	// A call that is repeated finds what the one before it had brought.
	switch n, submitted := asked.Campaign.New+asked.Campaign.Known, max(len(asked.Campaign.Keys), runner.FloodMails); {
	case n != submitted:
		c.breach("", fmt.Sprintf("%d emails were submitted, and the system says that it accepted %d", submitted, n))
	case took > floodTooLate:
		c.missed(first, asked.Return, fmt.Sprintf("the hand-over took %s, at most %s are allowed", loadgen.Text(took), floodTooLate))
	}
}

// checkTicketLatency is AC6: CONFIRMED to SENT. A ticket that is never sent is lost, so
// a busy machine does not excuse it.
func checkTicketLatency(c *checking) {
	asked, _ := runner.FloodOps(c.History)
	from, _, ok := c.Phase("baseline")
	if asked == nil || !ok {
		return
	}
	_, first := floodCalls(c.History)
	alone := c.ticketLatency(from, first)
	inFlood := c.ticketLatency(asked.Return, math.MaxInt64)
	c.assertP95(inFlood.sent, runner.TicketP95Limit, "behind the waiting campaign")
	for _, m := range []struct {
		when  string
		of    ticketLatencies
		least int
	}{
		{"alone", alone, floodSamples},
		{"during the hand-over", c.ticketLatency(first, asked.Return), handOverSamples},
		{"in the flood", inFlood, floodSamples},
	} {
		c.looked(m.of.sent.N())
		c.measureLatency("tickets "+m.when+", to SENT", m.of.sent)
		c.measureLatency("tickets "+m.when+", to accepted", m.of.accepted)
		p95 := m.of.sent.Quantile(0.95)
		text := fmt.Sprintf("the p95 of %d tickets is %s %s, and was %s alone", m.of.sent.N(), loadgen.Text(p95), m.when, loadgen.Text(alone.sent.Quantile(0.95))) + c.withKills()
		switch {
		case m.of.sent.N() < m.least:
			c.find(verify.Invalid, "", fmt.Sprintf("%d tickets %s: too few for a p95, the minimum is %d", m.of.sent.N(), m.when, m.least))
		case p95 == loadgen.Never:
			c.slowed(c.Lifetime(""), "", text)
		case p95 >= runner.TicketP95Limit:
			c.missed(m.of.lateFrom, m.of.lateTo, text)
		}
	}
}

// depthGap is the longest stretch without a reading of the queue.
const depthGap = 5 * time.Second

// checkBacklog wants marketing emails to wait during the whole measurement, by the broker and by the
// rows. Otherwise the tickets would be alone again.
func checkBacklog(c *checking) {
	asked, stopped := runner.FloodOps(c.History)
	if asked == nil || stopped == nil {
		return
	}
	from, to := asked.Return, stopped.Call
	least, readings, gap := math.MaxInt, 0, int64(0)
	last := from
	for _, d := range c.Depths {
		if !strings.HasSuffix(d.Queue, ".marketing") || d.At < from || d.At > to {
			continue
		}
		readings++
		least, gap, last = min(least, d.Ready), max(gap, d.At-last), d.At
	}
	gap = max(gap, to-last)
	c.looked(readings)
	rows := runner.LeastWaiting(c.Evidence, from, to)
	needMessages, needRows := waitedBefore3, 1
	if n, err := strconv.Atoi(c.Meta.Params[runner.ParamWaiting]); err == nil {
		needMessages, needRows = n, n
	}
	if readings > 0 {
		c.measure("marketing queue, shortest", float64(least), "emails", fmt.Sprintf("%d readings", readings))
	}
	c.measure("marketing rows not yet claimed, fewest", float64(rows), "", "")
	switch {
	case readings == 0 || time.Duration(gap) > depthGap:
		c.find(verify.Invalid, "", fmt.Sprintf("the marketing queue was not read for %s", time.Duration(gap).Round(time.Millisecond)))
	case least < needMessages:
		c.find(verify.Invalid, "", fmt.Sprintf("the marketing queue held the messages of %d emails while tickets were measured, the minimum is %d", least, needMessages))
	case rows < needRows:
		c.find(verify.Invalid, "", fmt.Sprintf("only %d marketing emails had not been claimed while tickets were measured, the minimum is %d", rows, needRows))
	}
}

// checkMarketingRate also measures what became of the campaign.
func checkMarketingRate(c *checking) {
	asked, stopped := runner.FloodOps(c.History)
	if asked == nil || stopped == nil {
		return
	}
	states, late := map[string]int{}, 0
	beside := 0
	for _, key := range asked.Campaign.Keys {
		m := c.Mails[key]
		states[m.State()]++
		for _, a := range m.Attempts {
			if a.Stored && a.DotAt > stopped.Return {
				late++
			}
			if a.Stored && a.DotAt > asked.Return && a.DotAt <= stopped.Call {
				beside++
			}
		}
	}
	c.measure("marketing emails sent beside the tickets", float64(beside)/(float64(stopped.Call-asked.Return)/1e9), "/s", fmt.Sprintf("the rate limit is %d", runner.MarketingRate))
	checkPace(c, asked.Return, stopped.Call, beside)
	c.measure("marketing emails sent", float64(states["sent"]), "", "")
	c.measure("marketing emails cancelled by the stop", float64(states["cancelled"]), "", "")
	c.measure("marketing emails being sent at the stop", float64(late), "", "claimed before it, sent after it")
	if at := lastSettledAt(c.Evidence, stopped.Return); at > 0 {
		c.measure("rate of these cancellations", float64(states["cancelled"])/(float64(at-stopped.Return)/1e9), "/s", "")
	}
}

// paceUnder is the share of its rate limit that marketing must reach to compete with the tickets.
const paceUnder = 0.3

// checkPace wants marketing to be sent beside the tickets, within its rate limit (M6-17). A lane that
// hardly sends does not compete with the tickets.
func checkPace(c *checking, from, to int64, sent int) {
	seconds := float64(to-from) / 1e9
	pace := float64(sent) / seconds
	// After a busy time, the bucket is full and each worker is about to send an email. The
	// bucket holds one for each worker.
	most := runner.MarketingRate*seconds + 2*runner.MarketingWorkers
	c.looked(sent)
	switch {
	case float64(sent) > most:
		c.breach("", fmt.Sprintf("%.0f marketing emails a second were sent, the rate limit is %d", pace, runner.MarketingRate))
	case pace < paceUnder*runner.MarketingRate:
		c.missed(from, to, fmt.Sprintf("%.1f marketing emails a second were sent, and the rate limit is %d: the tickets were measured alongside a lane that hardly sent", pace, runner.MarketingRate))
	}
}

// lastSettledAt is when the last campaign email was settled, 0 if none was after from.
func lastSettledAt(e *verify.Evidence, from int64) (at int64) {
	for _, m := range e.Mails {
		if m.Campaign == "" {
			continue
		}
		for i := range m.Transitions {
			if t := m.Transitions[i].At; t > from {
				at = max(at, t)
			}
		}
	}
	return at
}

const (
	// floodAccepted is the expected time of the hand-over on two idle cores. It is only reported. A
	// hand-over that takes longer than floodTooLate is a finding.
	floodAccepted = 10 * time.Second
	floodTooLate  = 4 * time.Minute
	// floodSamples is the minimum of tickets for a P95. handOverSamples is the minimum during the
	// hand-over, which is short on a fast machine.
	floodSamples    = 100
	handOverSamples = 20
	// waitedBefore3 is what had to wait in the queue in runs of formats 1 and 2.
	waitedBefore3 = 34_000
)
