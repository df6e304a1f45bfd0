// Package search looks for schedules that nobody wrote and under which the system breaks a promise.
//
// It draws a schedule, runs it on real servers, and evaluates it by the checks of every scenario. What
// it draws depends on what earlier searches have visited: see [Coverage]. A schedule that fails is made
// smaller, with less load, fewer faults and fewer customers, as long as the same check still fails.
package search

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/scenarios"
)

const (
	// customers of one schedule, and how many of them come in a second. Their emails are independent, so
	// one run holds as many cases.
	customers = 200
	perSecond = 25
	// faultsWithin is the time in which faults begin.
	faultsWithin = 6 * time.Second
	smallFlood   = 200
	// A full flood is handed over in one to three minutes. Customers and faults are spread over
	// floodLasts, and the whole schedule takes floodTakes at most.
	fullFlood  = 50_000
	floodLasts = time.Minute
	floodTakes = 4 * time.Minute
)

// Plan draws the schedules of a search. They depend on Seed and Planned alone.
type Plan struct {
	Seed     uint64 // of the next schedule
	Monolith bool
	// RabbitMQ runs, so monolithd can use it.
	RabbitMQ bool
	// Planned is what earlier searches have visited, and what the schedules so far are to visit.
	Planned Coverage
	drawn   int
	order   []int // of the first schedules, as indexes of groups
}

// groupOrder begins with [opening], and then the group in which late tickets show. The seed shuffles the others, so
// that short searches try different faults.
func groupOrder(seed uint64) []int {
	order := []int{slices.Index(groups, opening), slices.Index(groups, besideTickets)}
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(groups)) {
		if !slices.Contains(order, i) {
			order = append(order, i)
		}
	}
	return order
}

// index is the number of the next schedule as if the groups were not shuffled. So a group has the same settings
// wherever it comes.
func (p *Plan) index() int {
	if p.drawn < len(p.order) {
		return p.order[p.drawn]
	}
	return p.drawn
}

// Next draws a schedule. The first ones are those of [groups], in [groupOrder], and so is every fifth after them. Every tenth breaks each step. Another
// fifth has faults inside others. Of the rest, two of three have one fault, at a moment that nobody has visited, as long as there are
// any. All others have up to three faults, and often marketing. One in ten of these has a full flood.
func (p *Plan) Next() scenarios.Schedule {
	if p.drawn == 0 {
		p.order = groupOrder(p.Seed)
	}
	var met []field
	s := rapid.Custom(func(t *rapid.T) (s scenarios.Schedule) {
		// rapid prefers small numbers and first elements, but times, fields and floods must be uniform.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "times"), p.Seed))
		switch met = nil; {
		case p.drawn < len(groups):
			s, met = p.drawGroup(r, groups[p.index()])
		case p.drawn%10 == 8:
			s, met = p.drawGroup(r, group{faults.GroupEachStep, []string{"at-least-once", "at-most-once", "idempotent-http", "at-most-once-http"}[r.IntN(4)], 0})
		case p.drawn%5 == 4:
			s, met = p.drawGroup(r, groups[2+r.IntN(len(groups)-2)])
		case p.drawn%5 == 1:
			s, met = p.drawLaterNests(r)
		}
		if p.index() > 0 && len(met) == 0 { // also for a group that monolithd does not have
			s, met = p.draw(t, r)
		}
		reconcile(r, &s)
		mayLogIn := !s.HTTP() && s.Marketing < fullFlood
		s.Login = mayLogIn && (p.index()%3 == 0 || has(s, faults.GroupOperators))
		s.Backup = has(s, faults.GroupFailover) && !s.Needs(faults.NeedsDesk)
		s.WakeUps = p.Monolith && p.RabbitMQ && p.index()%3 == 1
		if s.Needs(faults.NeedsOAuth) || (mayLogIn && p.index()%4 == 2) {
			s.OAuth = scenarios.TokenWays()[r.IntN(len(scenarios.TokenWays()))]
		}
		s.NoSweeper = s.NoSweeper && !s.Needs(faults.NeedsDesk)
		rate := min(perSecond, customers/max(nestsLast(s), turnsLast(s)).Seconds())
		if s.Marketing == fullFlood {
			rate = customers / floodLasts.Seconds()
		}
		var err error
		if s.Customers, err = scenarios.DrawCustomers(r, customers, rate, p.Monolith); err != nil {
			t.Fatal(err)
		}
		bookUntil(s.Customers, turnsLast(s))
		if !p.Monolith && (s.NeedsSMS() || p.wantsOwnMessages()) {
			s.DrawOwnMessages(r)
		}
		return s
	}).Example(int(p.Seed)) //nolint:gosec // any number is a seed
	s.Seed = p.Seed
	for _, f := range met {
		p.Planned.visit(f.fault, f.state)
	}
	p.Seed, p.drawn = p.Seed+1, p.drawn+1
	return s
}

// bookUntil stretches the random arrivals of the customers if they would end before end.
func bookUntil(customers []scenarios.Booking, end time.Duration) {
	stretch := float64(end) / float64(customers[len(customers)-1].At)
	if stretch <= 1 {
		return
	}
	for i := range customers {
		customers[i].At = scenarios.Duration(float64(customers[i].At) * stretch)
	}
}

// wantsOwnMessages is true for all later schedules. Of the first ones, it is true for the
// kills: the others get them with their faults of SMS, or keep all their faults for tickets.
func (p *Plan) wantsOwnMessages() bool {
	return p.drawn >= len(groups) || groups[p.index()].faults == faults.GroupKills
}

// group is a schedule with all faults of one [faults.Group].
type group struct {
	faults    faults.Group
	variant   string
	marketing int
}

var (
	// opening kills services and loses replies beside marketing, under a policy that allows no duplicate. As in
	// every schedule, some cancellations overtake their confirmations.
	opening = group{faults.GroupKills, "at-most-once", smallFlood}
	// besideTickets has no fault that touches the email of a ticket, so none excuses a late one.
	besideTickets = group{faults.GroupBesideTickets, "at-most-once", smallFlood}
)

// groups hold every fault that can run beside other schedules.
var groups = []group{
	besideTickets,
	{faults.GroupNested, "at-least-once", 0},
	{faults.GroupByHand, "at-most-once", 0},
	{faults.GroupReplies, "at-least-once", 0},
	{faults.GroupInputs, "idempotent-http", 0},
	{faults.GroupAnswers, "at-most-once", 0},
	{faults.GroupKills, "at-least-once", smallFlood},
	{faults.GroupReplies, "at-most-once", smallFlood},
	{faults.GroupBroker, "at-least-once", 0},
	{faults.GroupAfterSending, "at-most-once-http", 0},
	{faults.GroupEachStep, "at-least-once", 0},
	{faults.GroupLease, "at-least-once", 0},
	{faults.GroupOutages, "idempotent", 0},
	{faults.GroupInTurn, "at-least-once", 0},
	{faults.GroupStalls, "at-least-once", smallFlood},
	{faults.GroupOperators, "at-least-once", 0},
	{faults.GroupNested, "at-most-once", smallFlood},
	{faults.GroupLimits, "at-least-once", 0},
	{faults.GroupDamage, "at-least-once", 0},
	{faults.GroupList, "at-most-once-http", 0},
	{faults.GroupFailover, "idempotent", smallFlood},
	opening,
}

// has lets people work also while each step is broken, because most statements are only theirs. Reports also come while Postgres is away.
func (g group) has(k faults.Kind) bool {
	if g == opening && k.Name == "reply-lost" {
		return true
	}
	return k.Group == g.faults || g.faults == faults.GroupEachStep && k.Group == faults.GroupByHand ||
		g.faults == faults.GroupByHand && k.Group == faults.GroupSettings || g.faults == faults.GroupInTurn && k.Name == "reports-arrive"
}

// kind is zero for a name that no schedule can have.
func kind(name string) faults.Kind {
	k, _ := faults.Find(faults.InSchedules, name)
	return k
}

// drawGroup switches the sweeper off, because it would hide a lost message.
func (p *Plan) drawGroup(r *rand.Rand, g group) (s scenarios.Schedule, met []field) {
	s = scenarios.Schedule{Variant: g.variant, Marketing: g.marketing, NoSweeper: true}
	if p.Monolith {
		s = scenarios.Schedule{Variant: g.variant, Monolith: true}
	}
	if g.faults == faults.GroupNested {
		return p.drawNestedGroup(r, s)
	}
	s.OneSender = g.faults == faults.GroupKills // so that each kill meets the bridge and the workers
	names := scenarios.ScheduledFaults(p.Monolith)
	if g.faults == faults.GroupInTurn { // stalls come first: after one, the system has left every broken connection
		stalls := func(name string) bool { return kind(name).Effect == evidence.Stalled }
		names = slices.Concat(scheduled(p.Monolith, func(k faults.Kind) bool { return stalls(k.Name) }), slices.DeleteFunc(names, stalls))
	}
	for _, name := range names {
		if !g.has(kind(name)) || !s.Allows(name) {
			continue
		}
		at := field{name, "PENDING"}
		f := drawFaults(r, at, faultsWithin*2/3)[0]
		switch {
		case scenarios.FaultNeeds(name, faults.NeedsDead):
			at.state, f.When, f.After = "DEAD", "DEAD", scenarios.Duration(faultsWithin*2/3)
			if kind(leads[at.state]).Group != g.faults {
				s.Faults = append(s.Faults, scenarios.Scheduled{Name: leads[at.state], Lasts: f.After + scenarios.Duration(time.Second), Share: 0.12})
			}
		case scenarios.FaultNeeds(name, faults.NeedsOAuth): // late, because it stops all emails
			f.When, f.After, f.Lasts = "", scenarios.Duration(faultsWithin), scenarios.Duration(2*time.Second)
		case g.faults == faults.GroupInTurn && name == "reports-arrive":
			f.While, f.When, f.After, f.Lasts = "postgres-refuses", "", 0, scenarios.Duration(2*time.Second)
		case g.faults == faults.GroupByHand || g.faults == faults.GroupEachStep:
			if f.When, f.After = "", between(r, 0, time.Second); f.Lasts > 0 {
				f.Lasts = scenarios.Duration(12 * time.Second)
			}
		case g.faults == faults.GroupBesideTickets: // early, so that all is over with the last customer
			f.When, f.After = "", between(r, time.Second, 2*time.Second)
			if f.Lasts > 0 {
				f.Lasts = scenarios.Duration(4 * time.Second)
			}
		case g.faults == faults.GroupReplies && f.Lasts == 0: // a backlog comes last: it would keep the other faults from tickets
			f.When, f.After = "", scenarios.Duration(7*time.Second)
		case g.faults == faults.GroupReplies && scenarios.FaultNeeds(name, faults.NeedsSMS):
			f.After, f.Lasts, f.Share = 0, scenarios.Duration(8*time.Second), 0.5
		case g.faults == faults.GroupReplies:
			f.After, f.Lasts, f.Share = 0, scenarios.Duration(8*time.Second), 0.12
		case g == opening && name == "reply-lost": // it outlasts the restarts, in which nothing is sent
			f.After = 0
			f.Lasts = scenarios.Duration(18 * time.Second)
			f.Share = 0.12
		case g.faults == faults.GroupAfterSending:
			at.state, f = afterSending(name)
		case g.faults == faults.GroupInTurn:
			f = inTurn(s, name)
		case g.faults == faults.GroupLease && kind(name).Effect == evidence.Paused:
			f.After, f.Lasts = 0, scenarios.Duration(11*time.Second) // past the lease
		case g.faults == faults.GroupLease:
			f.Lasts = scenarios.Duration(3 * time.Second)
		}
		s.Faults, met = append(s.Faults, f), append(met, at)
	}
	return s, met
}

// inTurn begins a fault when those of the schedule are over. A stall lasts until a client gives its node up.
func inTurn(s scenarios.Schedule, name string) scenarios.Scheduled {
	lasts := 2 * time.Second
	if kind(name).Effect == evidence.Stalled {
		lasts = 9 * time.Second
	}
	return scenarios.Scheduled{Name: name, After: scenarios.Duration(turnsLast(s) + time.Second), Lasts: scenarios.Duration(lasts)}
}

// turnsLast is when the last fault of [faults.GroupInTurn] ends.
func turnsLast(s scenarios.Schedule) (end time.Duration) {
	for _, f := range s.Faults {
		if kind(f.Name).Group == faults.GroupInTurn {
			end = max(end, f.After.D()+f.Lasts.D())
		}
	}
	return end
}

func has(s scenarios.Schedule, g faults.Group) bool {
	return slices.ContainsFunc(s.Faults, func(f scenarios.Scheduled) bool { return kind(f.Name).Group == g })
}

// draw also returns the fields that the schedule is to visit.
func (p *Plan) draw(t *rapid.T, r *rand.Rand) (s scenarios.Schedule, met []field) {
	s = scenarios.Schedule{Monolith: p.Monolith, OneSender: rapid.Bool().Draw(t, "one sender")}
	variants := []string{"at-least-once", "at-most-once", "idempotent", "idempotent-http", "at-most-once-http"}
	if !p.Monolith {
		s.NoSweeper = rapid.Bool().Draw(t, "no sweeper")
	}
	n := 1
	if p.drawn%3 == 2 || len(p.Planned.empty(p.Monolith)) == 0 {
		n = rapid.SampledFrom([]int{3, 2, 3, 2, 1}).Draw(t, "faults")
		if !p.Monolith {
			s.Marketing = []int{0, 0, 0, 0, 0, 0, smallFlood, smallFlood, smallFlood, fullFlood}[r.IntN(10)]
		}
	}
	within := faultsWithin
	if s.Marketing == fullFlood {
		within = floodLasts
	}
	possible := fields(p.Monolith)
	for range n {
		wanted := p.Planned.wanted(possible)
		f := wanted[r.IntN(len(wanted))]
		met, variants = append(met, f), f.variants(variants)
		s.Faults = append(s.Faults, drawFaults(r, f, within)...)
		possible = slices.DeleteFunc(possible, func(next field) bool {
			return f.clashes(next) || len(next.variants(variants)) == 0
		})
	}
	s.Variant = rapid.SampledFrom(variants).Draw(t, "variant")
	return s, met
}

// clashes also counts the faults that lead emails to the states.
func (f field) clashes(other field) bool {
	a, b := kind(f.fault), kind(other.fault)
	return clash(a, b) || (a.Needs|b.Needs)&faults.NeedsList != 0 && leads[f.state]+leads[other.state] != ""
}

// clash reports two faults that one schedule must not have.
func clash(a, b faults.Kind) bool {
	changesNodes := func(k faults.Kind) bool { return k.Needs&faults.NeedsServers != 0 && k.Breaks(evidence.RabbitMQ) }
	stops := func(a, b faults.Kind) bool {
		return (a.Needs&faults.NeedsRabbitMQ != 0 || changesNodes(a)) && changesNodes(b)
	}
	// The list is too slow for the UNKNOWN emails of another fault.
	floods := func(a, b faults.Kind) bool {
		return a.Needs&faults.NeedsList != 0 && (b.Breaks(evidence.MailServer) || b.Needs&faults.NeedsReports != 0)
	}
	return a.Name == b.Name || stops(a, b) || stops(b, a) || floods(a, b) || floods(b, a)
}

// variants returns those of all in which the field can be visited.
func (f field) variants(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(variant string) bool {
		s := scenarios.Schedule{Variant: variant}
		return !s.Allows(f.fault) || !s.Allows(leads[f.state]) ||
			(f.state == "UNKNOWN" || scenarios.FaultNeeds(f.fault, faults.NeedsList)) && !strings.HasPrefix(variant, "at-most-once")
	})
}

// leads names the fault that brings emails into a state, or keeps them there for a while.
var leads = map[string]string{"SENDING": "reply-late", "FAILED": "rejected-451", "UNKNOWN": "reply-lost", "DEAD": "rejected-550"}

// drawFaults returns the fault of a field, and before it the one that brings emails into the state.
func drawFaults(r *rand.Rand, f field, within time.Duration) (all []scenarios.Scheduled) {
	drawn := scenarios.Scheduled{Name: f.fault, When: f.state, After: between(r, 500*time.Millisecond, within), Lasts: between(r, 500*time.Millisecond, 5*time.Second)}
	if kind(f.fault).Effect == evidence.Paused {
		drawn.Lasts = between(r, 500*time.Millisecond, 14*time.Second) // often past the lease
	}
	if !scenarios.FaultNeeds(f.fault, faults.NeedsDuration) {
		drawn.Lasts = 0
	}
	if r.IntN(2) == 0 && scenarios.FaultNeeds(f.fault, faults.NeedsShare) {
		drawn.Share = 0.3
	}
	if lead := leads[f.state]; lead != "" {
		before := max(0, drawn.After-scenarios.Duration(2*time.Second))
		all = append(all, scenarios.Scheduled{Name: lead, After: before, Lasts: scenarios.Duration(8 * time.Second), Share: 0.2})
	}
	return append(all, drawn)
}

func between(r *rand.Rand, from, to time.Duration) scenarios.Duration {
	return scenarios.Duration((from + time.Duration(r.Float64()*float64(to-from))).Round(time.Millisecond))
}
