package scenarios

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

// The variants of marketing-flood with faults: while 50,000 marketing emails
// wait, workers are killed, replies are lost, and cancellations overtake their confirmations.

const (
	faultsMeetFlood   = "faults-meet-flood"
	untouchedStayFast = "untouched-stay-fast"
	ticketsGoFirst    = "tickets-go-first"
	untouchedLatency  = "untouched tickets, to SENT"

	floodCustomers, floodCustomerRate = 400, 12
	// floodFaultsWithin ends a lease before the last customers come.
	floodFaultsWithin = 18 * time.Second
	// catchUp is how long a process that is ready again may work on what came meanwhile.
	catchUp = 2 * time.Second
)

// floodFaultVariants are those under which no ticket may arrive twice.
func floodFaultVariants() []Variant { return []Variant{idempotentHTTP(), atMostOnce()} }

func floodKills() []string {
	return []string{"mail-service-killed", faultKilledAfterStoring, faultKilledBeforeStoring}
}

// drawFloodSchedule returns nil for the variant that has no fault beside the flood.
func drawFloodSchedule(v Variant, seed uint64) *Schedule {
	if !slices.Contains(floodFaultVariants(), v) {
		return nil
	}
	s := rapid.Custom(func(t *rapid.T) Schedule {
		// rapid prefers small numbers, but times must be uniform.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "times"), seed))
		s := Schedule{Seed: seed, Variant: v.Name(), OneSender: true, Marketing: floodMails, BehindMarketing: true}
		s.NoSweeper = rapid.Bool().Draw(t, "no sweeper") // it would hide a ticket whose message waits behind marketing
		var err error
		if s.Customers, err = DrawCustomers(r, floodCustomers, floodCustomerRate, false); err != nil {
			t.Fatal(err)
		}
		for _, i := range r.Perm(floodCustomers)[:rapid.IntRange(3, 12).Draw(t, "more cancellations that overtake")] {
			s.Customers[i].Overtaken, s.Customers[i].Then = true, []Step{{After: Duration(lateReply), Do: Cancel}}
		}
		s.Faults = drawFloodFaults(t, r, s)
		s.DrawOwnMessages(r)
		return s
	}).Example(int(seed))
	return &s
}

// drawFloodFaults gives each kill a part of the time, so that it meets a process that sends.
func drawFloodFaults(t *rapid.T, r *rand.Rand, s Schedule) (all []Scheduled) {
	between := func(from, to time.Duration) Duration { return Duration(drawGap(r, from, to)().Round(time.Millisecond)) }
	kinds := slices.DeleteFunc(floodKills(), func(name string) bool { return !s.Allows(name) })
	kills := rapid.IntRange(2, 3).Draw(t, "kills")
	part := floodFaultsWithin / time.Duration(kills)
	// The first kill hits each ticket that has reached the mail server since replies became late. It waits for no
	// state, because the changes of rows can arrive seconds late behind those of the campaign.
	all = []Scheduled{
		{Name: "reply-late", After: between(time.Second, part/2), Lasts: Duration(lateReply)},
		{Name: "mail-service-killed", While: "reply-late", After: Duration(lateReply * 4 / 5)},
	}
	for i := 1; i < kills; i++ {
		all = append(all, Scheduled{Name: rapid.SampledFrom(kinds).Draw(t, "kill"), After: Duration(time.Duration(i)*part) + between(part/4, part), When: "SENDING"})
	}
	for range rapid.IntRange(1, 2).Draw(t, "times of lost replies") {
		share := rapid.SampledFrom([]float64{0.2, 0.1, 0.3}).Draw(t, "share")
		all = append(all, Scheduled{Name: "reply-lost", After: between(0, floodFaultsWithin), Lasts: between(6*time.Second, 9*time.Second), Share: share})
	}
	return all
}

// of returns the scenario that one variant runs: see [Scenario.Drawn].
func (s Scenario) of(v Variant, seed uint64) Scenario {
	if s.systemOf != nil {
		s.System = s.systemOf(v)
	}
	if s.Drawn == nil {
		return s
	}
	schedule := s.Drawn(v, seed)
	if schedule == nil {
		return s
	}
	drawn, err := schedule.Scenario(s.Name)
	if err != nil {
		panic(err) // a test draws the schedules of many seeds
	}
	drawn.schedule = schedule
	return drawn
}

// ScheduleFile is the name of a schedule beside its evidence.
const ScheduleFile = "schedule.json"

func (s Scenario) saveSchedule(dir string) error {
	if s.schedule == nil {
		return nil
	}
	body, err := json.MarshalIndent(s.schedule, "", " ")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, ScheduleFile), append(body, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("saving the schedule: %w", err)
	}
	return nil
}

// behindMarketing changes the scenario of a schedule as [Schedule.BehindMarketing] asks.
func (s Schedule) behindMarketing(scenario *Scenario) {
	if !s.BehindMarketing || s.Marketing < floodMails {
		return
	}
	withFlood(scenario)
	scenario.Checks = append(scenario.Checks, faultsMeetFlood, untouchedStayFast, ticketsGoFirst)
	scenario.System.SendDeadline, scenario.System.Lease = 4*time.Second, 10*time.Second
	scenario.Undelivered = func(_ Variant, p Plan) int { return p.mayExpire() }
	var lasts time.Duration
	for _, c := range s.Customers {
		lasts = max(lasts, c.At.D())
	}
	scheduled := scenario.Faults
	scenario.Faults = func(env *Env) []faults.Fault {
		all := scheduled(env)
		flood := newFullFlood(env, s.Marketing, lasts)
		flood.first = true
		all[slices.IndexFunc(all, func(f faults.Fault) bool { return f.Name() == faultFlood })] = flood
		return all
	}
}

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
		until := s.Intended + int64(min(s.Since(s.Sent), ac6))
		return !slices.ContainsFunc(c.Mails[s.Key].Attempts, disturbed) &&
			!slices.ContainsFunc(outages, func(o evidence.Span) bool { return o.From <= until && o.To >= s.Intended })
	})
}

// disturbed reports whether the mail server did anything to the attempt but take [providerTime] for it.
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
	c.assertP95(untouched.sent, ac6, "that no fault touched")
	p95 := untouched.sent.Quantile(0.95)
	c.runner.headline = fmt.Sprintf("p95 of all %d tickets %s, of the %d that no fault touched %s",
		all.accepted.N(), loadgen.Text(all.accepted.Quantile(0.95).Round(time.Millisecond)), untouched.sent.N(), loadgen.Text(p95.Round(time.Millisecond))) + c.withKills()
	if untouched.sent.N() >= floodSamples && p95 >= ac6 { // nothing-lost has a ticket that never arrives
		c.missed(untouched.lateFrom, max(untouched.lateTo, untouched.lateFrom+int64(ac6)),
			fmt.Sprintf("the p95 of the %d tickets that no fault touched is %s", untouched.sent.N(), loadgen.Text(p95))+c.withKills())
	}
}

// checkTicketsGoFirst is the only limit for a ticket that a fault touched. The campaign is stopped
// when no ticket waits, or [ticketsLeft] after the last customer and the last fault.
func checkTicketsGoFirst(c *checking) {
	_, stopped := floodOps(c.History)
	if stopped == nil {
		return
	}
	for _, key := range c.Keys {
		m := c.Mails[key]
		if m.Campaign != "" {
			continue
		}
		c.looked(1)
		if state := stateAt(m, stopped.Call); slices.Contains([]string{"PENDING", "SENDING", "FAILED"}, state) && stopped.Call-m.Transitions[0].At >= int64(ticketsLeft) {
			c.missedFor(key, m.Transitions[0].At, stopped.Call, fmt.Sprintf("it was still %s when the campaign was stopped, %s after its row was made",
				state, time.Duration(stopped.Call-m.Transitions[0].At).Round(time.Second)))
		}
	}
}
