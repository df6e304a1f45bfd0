package sending

import (
	"slices"
	"testing"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// This file has what the sending side is known to fail. docs/system/delays.md names each gap. TestCensus counts them all.

// notYetMet is the property that about one schedule in a hundred violates.
const notYetMet = truthful

// dropViolation reports whether there was one.
func (j *judgement) dropViolation(property string) bool {
	before := len(j.violations)
	j.violations = slices.DeleteFunc(j.violations, func(v violation) bool { return v.property == property })
	return len(j.violations) < before
}

// gap is a schedule that may violate one property, and no other.
type gap struct {
	schedule
	property string
}

// none is for a schedule that passes, but has failed in a release.
const none = ""

func (g gap) run(t *testing.T) {
	g.Processes = 1
	g.Policy = delivery.AtLeastOnce
	sim := newSimulation(t)
	for _, g.Monolith = range []bool{false, true} {
		j := sim.judge(g.schedule)
		if v := j.violationOf(g.property); v != nil {
			t.Logf("as expected: %s", j.describe(*v))
		}
		j.dropViolation(g.property)
		for _, v := range j.violations {
			t.Error(j.describe(v))
		}
	}
}

func TestKnownGaps(t *testing.T) {
	trickle := func(at time.Duration, emails, domains int) group {
		return group{Name: "a", Type: contract.TicketConfirmation, At: at, Every: 100 * ms, Emails: emails, Domains: domains}
	}
	var typos []behaviour
	for _, server := range []int{primary, backup} {
		for _, recipient := range []string{"a4@d4.test", "a14@d14.test", "a24@d24.test"} {
			const reply = "450 4.1.2 <{to}>: Recipient address rejected: Domain not found"
			typos = append(typos, behaviour{Server: server, Until: forever, Action: replies, Stage: atRcpt, Only: recipient, Reply: reply})
		}
	}
	for name, g := range map[string]gap{
		"the primary loses the replies of one domain, and the backup recovers from silence": {schedule{
			Backup: true, Customers: []group{trickle(53*sec, 15, 1)},
			Behaviours: []behaviour{
				{From: 53500 * ms, Until: forever, Action: resets, Stage: atDot, Only: "@d0.test", Stores: true},
				{Server: backup, From: 39 * sec, Until: 59 * sec, Action: hangs, Stage: atMail},
				{Server: backup, From: 54 * sec, Until: forever, Action: delays, Stage: atAuth, Delay: 3 * sec},
			},
		}, none},
		"a backlog of codes at a stated rate, after a minute of lost replies": {schedule{
			StatedRate: [2]float64{14}, Customers: []group{loginCodes("a", 55*sec, 10*ms, 400)},
			Behaviours: []behaviour{{From: 57 * sec, Until: 117 * sec, Action: resets, Stage: atDot}},
		}, progress},
		"the real rate is far below the stated one, and the backup never greets": {schedule{
			Backup: true, StatedRate: [2]float64{14}, Customers: []group{trickle(156*sec, 30, 5)},
			Behaviours: []behaviour{
				{Server: backup, From: 33 * sec, Until: forever, Action: hangs, Stage: atGreeting},
				{
					From: 86 * sec, Until: forever, Action: replies, Stage: atMail, MaxEmails: 1, Window: sec,
					Reply: "450 4.7.1 Error: too much mail from 192.0.2.1",
				},
			},
		}, none},
		"both providers defer three mistyped domains": {
			schedule{Backup: true, Customers: []group{trickle(0, 30, 1000)}, Behaviours: typos}, truthful,
		},
	} {
		t.Run(name, g.run)
	}
}

// A backlog that is larger than any window of the sending side must not hold up the emails behind it.
func TestLongBlockedBacklog(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	customers := []group{
		tickets(5000, 1),
		{Name: "b", Type: contract.TicketConfirmation, At: 5 * sec, Every: 5 * sec, Emails: 15, Domains: 1000},
		{Name: "code", Type: contract.Urgent, At: 5 * sec, Every: 5 * sec, Emails: 15, Domains: 1000},
	}
	const throttled = "421 4.3.0 Temporary System Problem. Try again later."
	blocked := func(how action, reply string) schedule {
		b := behaviour{Until: forever, Action: how, Stage: atRcpt, Only: "@d0.test", Reply: reply}
		return schedule{Customers: customers, Behaviours: []behaviour{b}}
	}
	t.Run("its domain is throttled", gap{blocked(replies, throttled), none}.run)
	t.Run("its domain hangs", gap{blocked(hangs, ""), progress}.run)
}
