package scenariocheck

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	AllTicketsFast = "all-tickets-fast"
	OthersStayFast = "others-stay-fast"
	// TicketP95Limit is the bound on the tickets' P95.
	TicketP95Limit = 5 * time.Second
)

var allTicketsFastCheck = verify.Check{
	Name:      AllTicketsFast,
	Statement: fmt.Sprintf("The p95 of all tickets that were not cancelled is below the schedule's limit, by default %s. No ticket is excused. Its time ends when the mail server stores the email, and is infinite if that never happens.", TicketP95Limit),
	Run:       checkAllTicketsFast,
}

// checkAllTicketsFast times each ticket of the load that was not cancelled, whatever fault the ticket met.
func checkAllTicketsFast(e *verify.Evidence, r *verify.Report) {
	limit, err := time.ParseDuration(e.Meta.Params[evidence.ParamP95Limit])
	if err != nil {
		r.Find(verify.HarnessError, "", "the limit of the p95: %v", err)
		return
	}
	var all loadgen.Latency
	var late int
	var lateTo int64
	lateFrom := int64(math.MaxInt64)
	for _, s := range samplesOf(e.Mails) {
		m := e.Mails.ByKey[s.Key]
		if s.Kind != "ticket" || m.MayBeCancelled() || BookedForReader(e.History, s.Intended) {
			continue
		}
		stored := firstStored(m)
		if err := all.Record(s.Since(stored)); err != nil {
			r.Find(verify.HarnessError, s.Key, "%s", err.Error())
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
	r.Looked(all.N())
	measureLatency(r, "all tickets, to stored", &all)
	assertP95(r, &all, limit, "")
	p95 := all.Quantile(0.95)
	text := fmt.Sprintf("the p95 of the %d timed tickets is %s%s; %d of them missed the limit of %s", all.N(), loadgen.Text(p95), withKills(e.History), late, limit)
	switch {
	case p95 == loadgen.Never:
		r.Behind("", "%s", text)
	case p95 >= limit:
		r.Missed(lateFrom, lateTo, "", "%s", text)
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

// assertP95 gives the reports a P95 that has a limit. only is [verify.TicketP95.Only].
func assertP95(r *verify.Report, l *loadgen.Latency, limit time.Duration, only string) {
	ofAllTickets := r.Figures.P95 != nil && r.Figures.P95.Only == ""
	if l.N() == 0 || ofAllTickets {
		return
	}
	r.Figures.P95 = &verify.TicketP95{Tickets: l.N(), Only: only, P95: -1, Limit: loadgen.Milliseconds(limit)}
	if p95 := l.Quantile(0.95); p95 != loadgen.Never {
		r.Figures.P95.P95 = loadgen.Milliseconds(p95)
	}
	r.Figures.P95.Slowest = -1
	if slowest := l.Quantile(1); slowest != loadgen.Never {
		r.Figures.P95.Slowest = loadgen.Milliseconds(slowest)
	}
}

var othersStayFastCheck = verify.Check{
	Name:      OthersStayFast,
	Statement: fmt.Sprintf("While a fault delays the emails of some recipients only, the p95 of all other tickets is below %s (AC6).", TicketP95Limit),
	Run:       checkOthersStayFast,
}

// checkOthersStayFast measures the tickets during each fault that delays the emails of some recipients
// only. The check on-time holds all tickets of a run to the same limit.
func checkOthersStayFast(e *verify.Evidence, r *verify.Report) {
	for i := range e.Faults {
		f := &e.Faults[i]
		if f.Delays == nil || f.Outcome != evidence.Installed {
			continue
		}
		l := ticketLatency(e, r, f.Start, f.End)
		r.Looked(int(l.accepted.N()))
		measureLatency(r, "tickets that "+f.Name+" does not delay", l.accepted)
		switch p95 := l.accepted.Quantile(0.95); {
		case l.accepted.N() < FloodSamples:
			r.Find(verify.Invalid, "", "%d tickets were confirmed during %s that it does not delay: too few for a p95", l.accepted.N(), f.Name)
		case p95 >= TicketP95Limit:
			r.Missed(l.lateFrom, l.lateTo, "", "the p95 of the %d tickets that %s does not delay is %s%s", l.accepted.N(), f.Name, loadgen.Text(p95), withKills(e.History))
		}
	}
}
