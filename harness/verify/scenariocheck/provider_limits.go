package scenariocheck

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

const (
	LimitCostsNothing    = "limit-costs-nothing"
	TicketsUnderLimit    = "tickets-under-limit"
	MarketingGetsTheRest = "marketing-gets-the-rest"
	QuotaReturns         = "quota-returns"
	// resumesWithin is how long after a quota has returned both lanes must send again.
	resumesWithin = time.Minute
	// UnderLimit is how long tickets are measured after the campaign was submitted, at least.
	UnderLimit       = 25 * time.Second
	UrgentUnderLimit = "urgent-under-limit"
	// urgentWithin is how long a customer waits for a login code.
	urgentWithin = 5 * time.Second
	// ConnectionTime is how long the mail server takes for each email where connections are the limit.
	ConnectionTime = 200 * time.Millisecond
)

// metLimit returns the run's limit. If nothing was refused, the run is invalid and it returns nil.
func metLimit(all []evidence.Fault, r *verify.Report) *evidence.Fault {
	i := slices.IndexFunc(all, func(f evidence.Fault) bool {
		return f.Count > 0 && (AllowedRates[f.Name] > 0 || f.Name == faults.ProviderQuota)
	})
	if i < 0 {
		r.Find(verify.Invalid, "", "the provider's limit was never met: the mail server refused nothing")
		return nil
	}
	return &all[i]
}

var limitCostsNothingCheck = verify.Check{
	Name:      LimitCostsNothing,
	Statement: "The provider's limit is met. No refusal costs an email one of its attempts, and no email is DEAD.",
	Run:       checkLimitCostsNothing,
}

// checkLimitCostsNothing reads the write-ahead log. The limit is the only fault, so no attempt may count as failed.
func checkLimitCostsNothing(e *verify.Evidence, r *verify.Report) {
	limit := metLimit(e.Faults, r)
	if limit == nil {
		return
	}
	r.Looked(limit.Count)
	var charged, dead []string
	for _, m := range e.Mails.All {
		rows := m.Transitions
		if slices.ContainsFunc(rows, func(tr verify.Transition) bool { return tr.To == "DEAD" }) {
			dead = append(dead, m.Key)
		}
		if slices.ContainsFunc(rows, func(tr verify.Transition) bool {
			n, _ := strconv.Atoi(tr.New[e.Columns.Mails.Attempts])
			return tr.To == "FAILED" && n > 0
		}) {
			charged = append(charged, m.Key)
		}
	}
	if len(charged) > 0 {
		r.Slowed(e.Mails.Lifetime(""), charged[0], "a refusal by %s cost an attempt of %d emails; this is the first", limit.Name, len(charged))
	}
	if len(dead) > 0 {
		r.Slowed(e.Mails.Lifetime(""), dead[0], "%d emails became DEAD under %s; this is the first", len(dead), limit.Name)
	}
	tickets, marketing := storedIn(e.History, limit.Start, limit.End)
	r.Measure("requests that the limit refused", 100*float64(limit.Count)/float64(limit.Count+len(tickets)+len(marketing)), "%",
		fmt.Sprintf("%d refused, %d accepted", limit.Count, len(tickets)+len(marketing)))
}

// storedIn returns when the mail server stored each ticket and each marketing email of [from, to).
func storedIn(h *evidence.History, from, to int64) (tickets, marketing []int64) {
	for _, a := range h.Attempts {
		switch {
		case !a.Stored || a.DotAt < from || a.DotAt >= to:
		case strings.HasPrefix(a.Key, "campaign:"):
			marketing = append(marketing, a.DotAt)
		default:
			tickets = append(tickets, a.DotAt)
		}
	}
	return tickets, marketing
}

var ticketsUnderLimitCheck = verify.Check{
	Name:      TicketsUnderLimit,
	Statement: fmt.Sprintf("Under the provider's limit, the p95 of tickets is below %s (AC6). It counts from the intended time of the confirmation until the mail server has accepted the email.", TicketP95Limit),
	Run:       checkTicketsUnderLimit,
}

func checkTicketsUnderLimit(e *verify.Evidence, r *verify.Report) {
	limit := metLimit(e.Faults, r)
	if limit == nil {
		return
	}
	l := latencyOf(e.Mails, r, func(s loadgen.Sample) bool { return s.Intended >= limit.Start && s.Intended < limit.End })
	r.Looked(l.accepted.N())
	measureLatency(r, "tickets under the limit", l.accepted)
	assertP95(r, l.accepted, TicketP95Limit, "under the provider's limit")
	p95 := l.accepted.Quantile(0.95)
	text := fmt.Sprintf("the p95 of %d tickets is %s under %s", l.accepted.N(), loadgen.Text(p95), limit.Name) + withKills(e.History)
	switch {
	case l.accepted.N() < FloodSamples:
		r.Find(verify.Invalid, "", "%d tickets under the limit: too few for a p95, the minimum is %d", l.accepted.N(), FloodSamples)
	case p95 == loadgen.Never:
		r.Slowed(e.Mails.Lifetime(""), "", "%s", text)
	case p95 >= TicketP95Limit:
		r.Missed(l.lateFrom, l.lateTo, "", "%s", text)
	}
}

var marketingGetsTheRestCheck = verify.Check{
	Name:      MarketingGetsTheRest,
	Statement: "The mail server accepts marketing emails for at least half of what its limit allows alongside the tickets.",
	Run:       checkMarketingGetsTheRest,
}

// checkMarketingGetsTheRest measures from the end of the hand-over until the campaign is stopped, or the
// last customer has come: a lane that waits for the tickets to end has not shared the limit.
func checkMarketingGetsTheRest(e *verify.Evidence, r *verify.Report) {
	limit := metLimit(e.Faults, r)
	asked, stopped := FloodOps(e.History)
	if limit == nil || asked == nil || stopped == nil {
		return
	}
	from, to := asked.Return, asked.Return
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Name == "confirm" {
			to = max(to, min(o.Intended, stopped.Call))
		}
	}
	tickets, marketing := storedIn(e.History, from, to)
	allowed := AllowedRates[limit.Name] * evidence.Seconds(to-from)
	left := allowed - float64(len(tickets))
	if left < allowed/3 || time.Duration(to-from) < UnderLimit/2 {
		r.Find(verify.Invalid, "", "%d tickets in %.0f s left too little of the limit to measure marketing", len(tickets), evidence.Seconds(to-from))
		return
	}
	r.Looked(int(left))
	r.Measure("share of the allowed rate that is used", 100*float64(len(tickets)+len(marketing))/allowed, "%", fmt.Sprintf("of %.0f emails a second", AllowedRates[limit.Name]))
	r.Measure("marketing's share of what tickets leave", 100*float64(len(marketing))/left, "%", fmt.Sprintf("%d of %.0f emails", len(marketing), left))
	if float64(len(marketing)) < left/2 {
		r.Missed(from, to, "", "the tickets left room for %.0f emails in %.0f s, and %d marketing emails were sent", left, evidence.Seconds(to-from), len(marketing))
	}
}

var quotaReturnsCheck = verify.Check{
	Name:      QuotaReturns,
	Statement: fmt.Sprintf("A quota that is used up raises one alert. Within %s after it has returned, the mail server gets tickets and marketing again.", resumesWithin),
	Run:       checkQuotaReturns,
}

func checkQuotaReturns(e *verify.Evidence, r *verify.Report) {
	limit := metLimit(e.Faults, r)
	if limit == nil || e.Final == nil {
		return
	}
	r.Looked(limit.Count)
	if n := len(e.Final.Alerts); n != 1 {
		r.Slowed(e.Mails.Lifetime(""), "", "the quota was used up once, and there are %d alerts", n)
	}
	tickets, marketing := storedIn(e.History, limit.End, math.MaxInt64)
	for _, lane := range []struct {
		name   string
		stored []int64
	}{{"ticket", tickets}, {"marketing email", marketing}} {
		if len(lane.stored) == 0 {
			text := fmt.Sprintf("no %s arrived after the quota had returned", lane.name)
			if isStepMissing(e.Faults, faults.FloodName) {
				r.Find(verify.Invalid, "", "%s", text)
			} else {
				r.Slowed(evidence.Span{From: limit.End, To: e.End}, "", "%s", text)
			}
			continue
		}
		first := slices.Min(lane.stored)
		r.Measure("first "+lane.name+" after the quota returned", evidence.Seconds(first-limit.End), "s", "")
		if took := time.Duration(first - limit.End); took > resumesWithin {
			r.Missed(limit.End, first, "", "the first %s arrived %s after the quota had returned", lane.name, loadgen.Text(took))
		}
	}
}

// AllowedRates are the emails a second that each limit lets through.
var AllowedRates = map[string]float64{
	faults.ProviderRate:        faults.SESRate,
	faults.ProviderRequests:    resendapi.DefaultRateLimit,
	faults.ProviderParallel:    faults.AtOnce / ConnectionTime.Seconds(),
	faults.ProviderConnections: faults.AtOnce / ConnectionTime.Seconds(),
}

var urgentUnderLimitCheck = verify.Check{
	Name:      UrgentUnderLimit,
	Statement: fmt.Sprintf("While a burst fills the mail server's connections, each urgent email arrives within %s, and no alert reports an outage.", urgentWithin),
	Run:       checkUrgentUnderLimit,
}

func checkUrgentUnderLimit(e *verify.Evidence, r *verify.Report) {
	if metLimit(e.Faults, r) == nil {
		return
	}
	var longest time.Duration
	for i := range e.Ops {
		o := &e.Ops[i]
		if o.Name != evidence.OpNotify || !o.Terms.Urgent {
			continue
		}
		r.Looked(1)
		stored := slices.IndexFunc(e.Attempts, func(a evidence.Attempt) bool { return a.Stored && a.Key == o.Key })
		if stored < 0 {
			r.Slowed(e.Mails.Lifetime(""), o.Key, "the urgent email never arrived")
			continue
		}
		arrived := e.Attempts[stored].DotAt
		took := time.Duration(arrived - o.Call)
		if longest = max(longest, took); took > urgentWithin {
			r.Missed(o.Call, arrived, o.Key, "the urgent email waited %s for a connection", loadgen.Text(took))
		}
	}
	r.Measure("longest wait of an urgent email", longest.Seconds(), "s", "")
	if e.Final != nil && slices.ContainsFunc(e.Final.Alerts, func(a evidence.Alert) bool { return a.Kind == "mail-server-unavailable" }) {
		r.Slowed(e.Mails.Lifetime(""), "", "the limit was taken for an outage: there is an alert mail-server-unavailable")
	}
}
