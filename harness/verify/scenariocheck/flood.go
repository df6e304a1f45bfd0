package scenariocheck

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	// depthGap is the longest stretch without a reading of the queue.
	depthGap = 5 * time.Second
	// paceUnder is the share of its rate limit that marketing must reach to compete with the tickets.
	paceUnder = 0.3
	// floodAccepted is the expected time of the hand-over on two idle cores. It is only reported. A
	// hand-over that takes longer than floodTooLate is a finding.
	floodAccepted = 10 * time.Second
	floodTooLate  = 4 * time.Minute
	// FloodSamples is the minimum of tickets for a P95. handOverSamples is the minimum during the
	// hand-over, which is short on a fast machine.
	FloodSamples    = 100
	handOverSamples = 20
	// waitedBefore3 is what had to wait in the queue in runs of formats 1 and 2.
	waitedBefore3 = 34_000
	// FloodMails is the size of the combined test's campaign. In AC6, this many emails must wait whenever tickets are measured.
	FloodMails       = 50_000
	MarketingWorkers = 128
	// MarketingRate is the system's limit for marketing emails, per second.
	MarketingRate = 50
)

// ticketLatencies are the latencies of tickets over one stretch of a run.
type ticketLatencies struct {
	accepted, sent *loadgen.Latency
	// lateFrom and lateTo span the tickets that took TicketP95Limit or longer, from the first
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

var floodAcceptedCheck = verify.Check{
	Name:      "flood-is-accepted",
	Statement: fmt.Sprintf("More than %d marketing emails are submitted as one campaign, and every one is accepted.", FloodMails),
	Run:       checkFloodAccepted,
}

// checkFloodAccepted measures the time from the first call on. checkBacklog finds a
// campaign that is gone before the tickets are measured.
func checkFloodAccepted(e *verify.Evidence, r *verify.Report) {
	asked, _ := FloodOps(e.History)
	r.Looked(1)
	if asked == nil {
		r.Find(verify.Invalid, "", "no campaign was acknowledged")
		return
	}
	calls, first := floodCalls(e.History)
	took := time.Duration(asked.Return - first)
	r.Measure("hand-over of the campaign", took.Seconds(), "s", fmt.Sprintf("%d emails, %d calls; %s is asked of a machine that does nothing else", len(asked.Campaign.Keys), calls, floodAccepted))
	// A call that is repeated finds what the one before it had brought.
	switch n, submitted := asked.Campaign.New+asked.Campaign.Known, max(len(asked.Campaign.Keys), FloodMails); {
	case n != submitted:
		r.Breach("", "%d emails were submitted, and the system says that it accepted %d", submitted, n)
	case took > floodTooLate:
		r.Missed(first, asked.Return, "", "the hand-over took %s, at most %s are allowed", loadgen.Text(took), floodTooLate)
	}
}

var ticketLatencyCheck = verify.Check{
	Name:      "ticket-latency",
	Statement: fmt.Sprintf("While %d marketing emails are submitted and sent, the p95 of tickets is below %s (AC6). It counts from the intended time of the confirmation to SENT.", FloodMails, TicketP95Limit),
	Run:       checkTicketLatency,
}

// checkTicketLatency is AC6: CONFIRMED to SENT. A ticket that is never sent is lost, so
// a busy machine does not excuse it.
func checkTicketLatency(e *verify.Evidence, r *verify.Report) {
	asked, _ := FloodOps(e.History)
	from, _, ok := e.Phase("baseline")
	if asked == nil || !ok {
		return
	}
	_, first := floodCalls(e.History)
	alone := ticketLatency(e, r, from, first)
	inFlood := ticketLatency(e, r, asked.Return, math.MaxInt64)
	assertP95(r, inFlood.sent, TicketP95Limit, "behind the waiting campaign")
	for _, m := range []struct {
		when  string
		of    ticketLatencies
		least int
	}{
		{"alone", alone, FloodSamples},
		{"during the hand-over", ticketLatency(e, r, first, asked.Return), handOverSamples},
		{"in the flood", inFlood, FloodSamples},
	} {
		r.Looked(m.of.sent.N())
		measureLatency(r, "tickets "+m.when+", to SENT", m.of.sent)
		measureLatency(r, "tickets "+m.when+", to accepted", m.of.accepted)
		p95 := m.of.sent.Quantile(0.95)
		text := fmt.Sprintf("the p95 of %d tickets is %s %s, and was %s alone", m.of.sent.N(), loadgen.Text(p95), m.when, loadgen.Text(alone.sent.Quantile(0.95))) + withKills(e.History)
		switch {
		case m.of.sent.N() < m.least:
			r.Find(verify.Invalid, "", "%d tickets %s: too few for a p95, the minimum is %d", m.of.sent.N(), m.when, m.least)
		case p95 == loadgen.Never:
			r.Slowed(e.Mails.Lifetime(""), "", "%s", text)
		case p95 >= TicketP95Limit:
			r.Missed(m.of.lateFrom, m.of.lateTo, "", "%s", text)
		}
	}
}

var backlogCheck = verify.Check{
	Name:      "backlog-present",
	Statement: fmt.Sprintf("While tickets are measured, at least %d marketing emails wait: in the queue at each reading, and in the rows at each moment.", FloodMails),
	Run:       checkBacklog,
}

// checkBacklog wants marketing emails to wait during the whole measurement, by the broker and by the
// rows. Otherwise the tickets would be alone again.
func checkBacklog(e *verify.Evidence, r *verify.Report) {
	asked, stopped := FloodOps(e.History)
	if asked == nil || stopped == nil {
		return
	}
	from, to := asked.Return, stopped.Call
	least, readings, gap := math.MaxInt, 0, int64(0)
	last := from
	for _, d := range e.Depths {
		if !strings.HasSuffix(d.Queue, ".marketing") || d.At < from || d.At > to {
			continue
		}
		readings++
		least, gap, last = min(least, d.Ready), max(gap, d.At-last), d.At
	}
	gap = max(gap, to-last)
	r.Looked(readings)
	rows := LeastWaiting(e, from, to)
	needMessages, needRows := waitedBefore3, 1
	if n, err := strconv.Atoi(e.Meta.Params[evidence.ParamWaiting]); err == nil {
		needMessages, needRows = n, n
	}
	if readings > 0 {
		r.Measure("marketing queue, shortest", float64(least), "emails", fmt.Sprintf("%d readings", readings))
	}
	r.Measure("marketing rows not yet claimed, fewest", float64(rows), "", "")
	switch {
	case readings == 0 || time.Duration(gap) > depthGap:
		r.Find(verify.Invalid, "", "the marketing queue was not read for %s", time.Duration(gap).Round(time.Millisecond))
	case least < needMessages:
		r.Find(verify.Invalid, "", "the marketing queue held the messages of %d emails while tickets were measured, the minimum is %d", least, needMessages)
	case rows < needRows:
		r.Find(verify.Invalid, "", "only %d marketing emails had not been claimed while tickets were measured, the minimum is %d", rows, needRows)
	}
}

var marketingRateCheck = verify.Check{
	Name:      "marketing-rate",
	Statement: fmt.Sprintf("Alongside the tickets, marketing emails are sent, at no more than the %d a second that their rate limit allows (M6-17).", MarketingRate),
	Run:       checkMarketingRate,
}

// checkMarketingRate also measures what became of the campaign.
func checkMarketingRate(e *verify.Evidence, r *verify.Report) {
	asked, stopped := FloodOps(e.History)
	if asked == nil || stopped == nil {
		return
	}
	states, late := map[string]int{}, 0
	beside := 0
	for _, key := range asked.Campaign.Keys {
		m := e.Mails.ByKey[key]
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
	r.Measure("marketing emails sent beside the tickets", float64(beside)/(float64(stopped.Call-asked.Return)/1e9), "/s", fmt.Sprintf("the rate limit is %d", MarketingRate))
	checkPace(r, asked.Return, stopped.Call, beside)
	r.Measure("marketing emails sent", float64(states["sent"]), "", "")
	r.Measure("marketing emails cancelled by the stop", float64(states["cancelled"]), "", "")
	r.Measure("marketing emails being sent at the stop", float64(late), "", "claimed before it, sent after it")
	if at := lastSettledAt(e.Mails, stopped.Return); at > 0 {
		r.Measure("rate of these cancellations", float64(states["cancelled"])/(float64(at-stopped.Return)/1e9), "/s", "")
	}
}

// checkPace wants marketing to be sent beside the tickets, within its rate limit (M6-17). A lane that
// hardly sends does not compete with the tickets.
func checkPace(r *verify.Report, from, to int64, sent int) {
	seconds := float64(to-from) / 1e9
	pace := float64(sent) / seconds
	// After a busy time, the bucket is full and each worker is about to send an email. The
	// bucket holds one for each worker.
	most := MarketingRate*seconds + 2*MarketingWorkers
	r.Looked(sent)
	switch {
	case float64(sent) > most:
		r.Breach("", "%.0f marketing emails a second were sent, the rate limit is %d", pace, MarketingRate)
	case pace < paceUnder*MarketingRate:
		r.Missed(from, to, "", "%.1f marketing emails a second were sent, and the rate limit is %d: the tickets were measured alongside a lane that hardly sent", pace, MarketingRate)
	}
}

// lastSettledAt is when the last campaign email was settled, 0 if none was after from.
func lastSettledAt(mails *verify.MailIndex, from int64) (at int64) {
	for _, m := range mails.All {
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

// FloodOps returns the acknowledged calls for the campaign as one, and the acknowledged stop.
func FloodOps(h *evidence.History) (asked, stopped *evidence.Op) {
	for i := range h.Ops {
		switch o := &h.Ops[i]; {
		case o.Outcome != evidence.OpOK:
		case o.Name == "campaign" && asked == nil:
			asked = o
		case o.Name == "campaign":
			before, more := asked.Campaign, o.Campaign
			asked = &evidence.Op{Call: asked.Call, Return: o.Return, Campaign: &evidence.Campaign{
				Keys: slices.Concat(before.Keys, more.Keys), New: before.New + more.New, Known: before.Known + more.Known,
			}}
		case o.Name == "stop":
			stopped = o
		}
	}
	return asked, stopped
}

// LeastWaiting is the smallest number of campaign emails that waited for their
// first claim at any moment of [from, to], by the log of their rows.
func LeastWaiting(e *verify.Evidence, from, to int64) int {
	waiting := 0
	for _, m := range e.Mails.All {
		if m.Campaign == "" || len(m.Transitions) == 0 {
			continue
		}
		leaves := int64(math.MaxInt64)
		for i := range m.Transitions {
			if m.Transitions[i].To != "PENDING" {
				leaves = m.Transitions[i].At
				break
			}
		}
		if m.Transitions[0].At <= from && leaves > max(from, to) {
			waiting++
		}
	}
	return waiting // none arrive after the hand-over
}
