package sending

import (
	"cmp"
	"testing"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// inBothPrograms requires every property of a written schedule.
func (s schedule) inBothPrograms(t *testing.T) {
	s.Processes = max(s.Processes, 1)
	s.Policy = cmp.Or(s.Policy, delivery.AtLeastOnce)
	sim := newSimulation(t)
	for _, s.Monolith = range []bool{false, true} {
		j := sim.judge(s)
		for _, v := range j.violations {
			t.Error(j.describe(v))
		}
	}
}

func TestNoEmailWaitsForTheTroubleOfOthers(t *testing.T) {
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
	for name, s := range map[string]schedule{
		"the primary loses the replies of one domain, and the backup recovers from silence": {
			Backup: true, Customers: []group{trickle(53*sec, 15, 1)},
			Behaviours: []behaviour{
				{From: 53500 * ms, Until: forever, Action: resets, Stage: atDot, Only: "@d0.test", Stores: true},
				{Server: backup, From: 39 * sec, Until: 59 * sec, Action: hangs, Stage: atMail},
				{Server: backup, From: 54 * sec, Until: forever, Action: delays, Stage: atAuth, Delay: 3 * sec},
			},
		},
		"a backlog of codes at a stated rate, after a minute of lost replies": {
			StatedRate: [2]float64{14}, Customers: []group{loginCodes("a", 55*sec, 10*ms, 400)},
			Behaviours: []behaviour{{From: 57 * sec, Until: 117 * sec, Action: resets, Stage: atDot}},
		},
		"the real rate is far below the stated one, and the backup never greets": {
			Backup: true, StatedRate: [2]float64{14}, Customers: []group{trickle(156*sec, 30, 5)},
			Behaviours: []behaviour{
				{Server: backup, From: 33 * sec, Until: forever, Action: hangs, Stage: atGreeting},
				{
					From: 86 * sec, Until: forever, Action: replies, Stage: atMail, MaxEmails: 1, Window: sec,
					Reply: "450 4.7.1 Error: too much mail from 192.0.2.1",
				},
			},
		},
		"the primary fails new logins, and one of its sessions goes on working": {
			Backup: true, Customers: []group{tickets(1, 1), {Name: "c", Type: contract.TicketConfirmation, At: 2 * sec, Every: 10 * ms, Emails: 400, Domains: 1000}},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
				{From: 2 * sec, Until: forever, Action: replies, Stage: atAuth, Reply: "454 4.7.0 Temporary authentication failure: Connection lost to authentication server"},
			},
		},
		"replies that were lost ten minutes ago time out one after the other": {
			Policy: delivery.Idempotent, Backup: true,
			Customers:  []group{{Name: "a", Type: contract.TicketConfirmation, At: 30 * sec, Every: 5 * sec, Emails: 10, Domains: 1000}},
			Behaviours: []behaviour{{From: 8 * sec, Until: 68 * sec, Action: hangs, Stage: atDot}},
		},
		"the primary is slow, and the backup has a backlog": {
			Backup: true, StatedRate: [2]float64{0, 1}, Customers: []group{loginCodes("a", 0, 0, 60)},
			Behaviours: []behaviour{{Until: forever, Action: delays, Stage: atRcpt, Delay: 15 * sec}},
		},
		"the primary is slow, and the backup is silent after its login": {
			Backup: true, Customers: []group{trickle(0, 3, 1000)},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atMail, Delay: 15 * sec}, {Server: backup, Until: forever, Action: hangs, Stage: atMail},
			},
		},
		"dials from a short silence time out long after it": {
			Customers:  []group{loginCodes("a", 0, sec, 30)},
			Behaviours: []behaviour{{Until: 20 * sec, Action: hangs, Stage: atGreeting}},
		},
		"logins from a short silence time out long after it": {
			Customers:  []group{loginCodes("a", 0, sec, 30)},
			Behaviours: []behaviour{{Until: 20 * sec, Action: hangs, Stage: atAuth}},
		},
		"both providers defer three mistyped domains": {
			Backup: true, Customers: []group{trickle(0, 30, 1000)}, Behaviours: typos,
		},
	} {
		t.Run(name, s.inBothPrograms)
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
	t.Run("its domain is throttled", blocked(replies, throttled).inBothPrograms)
	t.Run("its domain hangs", blocked(hangs, "").inBothPrograms)
}
