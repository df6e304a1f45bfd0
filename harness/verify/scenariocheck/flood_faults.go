package scenariocheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	UntouchedLatency = "untouched tickets, to SENT"
	// catchUp is how long a process that is ready again may work on what came meanwhile.
	catchUp = 2 * time.Second
	// TicketsLeft is how long the last tickets may take before the campaign is
	// stopped all the same.
	TicketsLeft       = 30 * time.Second
	FaultsMeetFlood   = "faults-meet-flood"
	TicketsGoFirst    = "tickets-go-first"
	UntouchedStayFast = "untouched-stay-fast"
)

// killOutages returns the times from each kill until the process had caught up.
func killOutages(h *evidence.History) (all []evidence.Span) {
	for i, p := range h.Processes {
		if p.Event != "killed" || p.At > h.Final.At {
			continue
		}
		outage := evidence.Span{From: p.At, To: h.End}
		if at := slices.IndexFunc(h.Processes[i:], func(next evidence.Process) bool { return next.Name == p.Name && next.Event == "ready" }); at >= 0 {
			outage.To = h.Processes[i+at].At + int64(catchUp)
		}
		all = append(all, outage)
	}
	return all
}

// untouchedTickets returns the latencies of the tickets that met no fault of the mail server and no killed
// process. A kill does not excuse a ticket that was late before it.
func untouchedTickets(e *verify.Evidence, r *verify.Report) ticketLatencies {
	outages := killOutages(e.History)
	return latencyOf(e.Mails, r, func(s loadgen.Sample) bool {
		until := s.Intended + int64(min(s.Since(s.Sent), TicketP95Limit))
		return !slices.ContainsFunc(e.Mails.ByKey[s.Key].Attempts, disturbed) &&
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

var faultsMeetFloodCheck = verify.Check{
	Name:      FaultsMeetFlood,
	Statement: fmt.Sprintf("While the marketing emails wait, a kill hits the send of a ticket, a cancellation overtakes its confirmation, and no fault touches %d tickets.", FloodSamples),
	Run:       checkFaultsMeetFlood,
}

func checkFaultsMeetFlood(e *verify.Evidence, r *verify.Report) {
	outages := killOutages(e.History)
	var hit, overtaken int
	for _, m := range e.Mails.All {
		if m.Campaign == "" {
			r.Looked(1)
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
		{"tickets that no fault touched", untouchedTickets(e, r).sent.N(), FloodSamples},
	} {
		if r.Measure(n.of, float64(n.seen), "", ""); n.seen < n.least {
			r.Find(verify.Invalid, "", "%s: %d, the minimum is %d", n.of, n.seen, n.least)
		}
	}
}

var untouchedStayFastCheck = verify.Check{
	Name:      UntouchedStayFast,
	Statement: fmt.Sprintf("While %d marketing emails wait, the p95 of the tickets that no fault touches is below %s.", FloodMails, TicketP95Limit),
	Run:       checkUntouchedStayFast,
}

func checkUntouchedStayFast(e *verify.Evidence, r *verify.Report) {
	all := latencyOf(e.Mails, r, func(loadgen.Sample) bool { return true })
	untouched := untouchedTickets(e, r)
	r.Looked(untouched.sent.N())
	measureLatency(r, "all tickets, to accepted", all.accepted)
	measureLatency(r, UntouchedLatency, untouched.sent)
	assertP95(r, untouched.sent, TicketP95Limit, "that no fault touched")
	p95 := untouched.sent.Quantile(0.95)
	r.Figures.Headline = fmt.Sprintf("p95 of all %d tickets %s, of the %d that no fault touched %s",
		all.accepted.N(), loadgen.Text(all.accepted.Quantile(0.95).Round(time.Millisecond)), untouched.sent.N(), loadgen.Text(p95.Round(time.Millisecond))) + withKills(e.History)
	if untouched.sent.N() >= FloodSamples && p95 >= TicketP95Limit { // nothing-lost has a ticket that never arrives
		r.Missed(untouched.lateFrom, max(untouched.lateTo, untouched.lateFrom+int64(TicketP95Limit)), "", "the p95 of the %d tickets that no fault touched is %s%s", untouched.sent.N(), loadgen.Text(p95), withKills(e.History))
	}
}

var ticketsGoFirstCheck = verify.Check{
	Name:      TicketsGoFirst,
	Statement: "No ticket waits until the marketing emails are gone, even if a fault touches it.",
	Run:       checkTicketsGoFirst,
}

// checkTicketsGoFirst is the only limit for a ticket that a fault touched. The campaign is stopped
// when no ticket waits, or [TicketsLeft] after the last customer and the last fault.
func checkTicketsGoFirst(e *verify.Evidence, r *verify.Report) {
	_, stopped := FloodOps(e.History)
	if stopped == nil {
		return
	}
	for _, m := range e.Mails.All {
		if m.Campaign != "" {
			continue
		}
		r.Looked(1)
		if state := stateAt(m, stopped.Call); slices.Contains([]string{"PENDING", "SENDING", "FAILED"}, state) && stopped.Call-m.Transitions[0].At >= int64(TicketsLeft) {
			r.Missed(m.Transitions[0].At, stopped.Call, m.Key, "it was still %s when the campaign was stopped, %s after its row was made",
				state, time.Duration(stopped.Call-m.Transitions[0].At).Round(time.Second))
		}
	}
}
