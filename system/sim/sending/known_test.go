package sending

import (
	"testing"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// TestKnownDefects has a schedule for each kind of trouble that needs a rule of the sending side, so that "make test" does
// not depend on meeting it by chance.
func TestKnownDefects(t *testing.T) {
	codes := func(at time.Duration, emails, domains int) group {
		return group{Name: "code", Type: contract.Urgent, At: at, Every: 100 * ms, Emails: emails, Domains: domains}
	}
	burst := func(name string, at time.Duration, emails, domains int) group {
		return group{Name: name, Type: contract.TicketConfirmation, At: at, Emails: emails, Domains: domains}
	}
	always := func(server int, at stage, only, reply string) behaviour {
		return behaviour{Server: server, Until: forever, Action: replies, Stage: at, Only: only, Reply: reply}
	}
	silence := func(from, until time.Duration) behaviour {
		return behaviour{From: from, Until: until, Action: hangs, Stage: atDot}
	}
	const tooManyConns = "421 4.7.0 mail.test Error: too many connections from 192.0.2.1"
	limit := func(connections int, until time.Duration) behaviour {
		return behaviour{Until: until, Action: replies, Stage: atGreeting, MaxConnections: connections, Reply: tooManyConns}
	}
	rateLimit := func(server, perSecond int) behaviour {
		const reply = "450 4.7.1 Error: too much mail from 192.0.2.1"
		return behaviour{Server: server, Until: forever, Action: replies, Stage: atMail, MaxEmails: perSecond, Window: sec, Reply: reply}
	}
	const (
		lookupFailure = "451 4.3.0 <{to}>: Temporary lookup failure"
		sandbox       = "554 Message rejected: Email address is not verified. " + failedIdentities + "{to}"
		sesThrottle   = "454 Throttling failure: Maximum sending rate exceeded."
		hostRejected  = "554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied"
		tooManyRcpts  = "450 4.7.1 Error: too many recipients from 192.0.2.1"
	)
	farAway := behaviour{Until: forever, Action: delays, Stage: atDot, Delay: 700 * ms}
	oneLookupFails := behaviour{Until: 20 * sec, Action: replies, Stage: atRcpt, Only: "a600@d0.test", Reply: lookupFailure}

	for name, s := range map[string]schedule{
		"the sender is rejected at RCPT": {Backup: true, Customers: []group{codes(0, 30, 5)}, Behaviours: []behaviour{
			always(primary, atRcpt, "", "554 5.7.1 <shop@shop.test>: Sender address rejected: Access denied"),
		}},
		"the backup is in a sandbox": {Backup: true, Customers: []group{codes(0, 80, 5)}, Behaviours: []behaviour{
			{Until: 5 * sec, Action: replies, Stage: atRcpt, Only: "code20@d0.test", Reply: lookupFailure}, always(backup, atDot, "", sandbox),
		}},
		"the primary hangs at its connection limit, and the backup is forced": {
			Backup: true, Customers: []group{burst("a", 0, 400, 1000), codes(40*sec, 1, 1)}, Choices: []choice{{30 * sec, "backup"}},
			Behaviours: []behaviour{farAway, limit(8, forever), silence(10*sec, forever)},
		},
		"replies are lost in a burst, and a lull follows": {
			Customers:  []group{{Name: "a", Type: contract.TicketConfirmation, Every: 10 * ms, Emails: 600, Domains: 1000}, codes(45*sec, 1, 1)},
			Behaviours: []behaviour{farAway, silence(4*sec, 4800*ms)},
		},
		"an outage reply sounds like a throttle": {Backup: true, Customers: []group{codes(0, 25, 1000)}, Behaviours: []behaviour{
			always(primary, atDot, "", "454 Temporary service failure"),
		}},
		"silence after the dot": {Backup: true, Customers: []group{codes(0, 60, 1000)}, Behaviours: []behaviour{silence(0, forever)}},
		"the backup's rate is small": {
			Backup: true, StatedRate: [2]float64{backup: 1}, Customers: []group{burst("a", 0, 1200, 5)},
			Behaviours: []behaviour{farAway, oneLookupFails},
		},
		"one domain hangs at the primary": {
			Backup: true, Customers: []group{codes(0, 16, 1), burst("a", 20*sec, 30, 1)}, Behaviours: []behaviour{silence(0, forever)},
		},
		"both providers defer one recipient": {Backup: true, Customers: []group{codes(0, 1, 1)}, Behaviours: []behaviour{
			always(primary, atRcpt, "", lookupFailure), always(backup, atRcpt, "", lookupFailure),
		}},
		"a connection limit is gone": {
			Customers: []group{burst("a", 0, 150, 5), burst("b", 130*sec, 400, 5)}, Behaviours: []behaviour{farAway, limit(1, 120*sec)},
		},
		"Postfix limits the rate of recipients": {Customers: []group{burst("a", 0, 150, 5)}, Behaviours: []behaviour{
			{Until: forever, Action: replies, Stage: atRcpt, MaxEmails: 5, Window: sec, Reply: tooManyRcpts},
		}},
		"a rate limit is first met while the content is rejected": {Customers: []group{codes(0, 150, 5)}, Behaviours: []behaviour{
			rateLimit(primary, 5), {Until: 20 * sec, Action: replies, Stage: atDot, Reply: "550 5.7.1 message content rejected"},
		}},
		"a quota gives way to a low rate, and all emails are for one domain": {
			Customers: []group{{Name: "a", Type: contract.TicketConfirmation, At: 5 * sec, Every: 10 * ms, Emails: 60, Domains: 1}},
			Behaviours: []behaviour{
				{From: 5 * sec, Until: 10 * sec, Action: replies, Stage: atDot, Reply: "454 Throttling failure: Daily message quota exceeded."},
				{From: 9 * sec, Until: forever, Action: replies, Stage: atDot, MaxEmails: 1, Window: sec, Reply: sesThrottle},
			},
		},
		"the primary defers, and the backup has lost replies": {Backup: true, Customers: []group{codes(0, 100, 1)}, Behaviours: []behaviour{
			always(primary, atRcpt, "", lookupFailure), {Server: backup, Until: 20 * sec, Action: resets, Stage: atDot},
		}},
		"the backup throttles while the primary is silent": {
			Backup: true, Customers: []group{{Name: "a", Type: contract.TicketConfirmation, At: 74 * sec, Every: 5 * sec, Emails: 10, Domains: 1}},
			Behaviours: []behaviour{rateLimit(backup, 1), {Until: forever, Action: hangs, Stage: atGreeting}},
		},
		"one domain is throttled": {Customers: []group{burst("a", 0, 400, 5)}, Behaviours: []behaviour{
			always(primary, atDot, "@d2.test", "421 4.3.0 Temporary System Problem. Try again later."),
		}},
		"a throttled domain has a backlog, before any other has an email": {
			Customers:  []group{{Name: "a", Type: contract.Urgent, Every: sec, Emails: 60, Domains: 1}, codes(40*sec, 2, 5)},
			Behaviours: []behaviour{always(primary, atRcpt, "@d0.test", "421 4.3.0 Temporary System Problem. Try again later.")},
		},
		"a connection limit comes and goes while slow attempts hold many more": {
			Customers: []group{burst("a", 0, 40, 1000), codes(5*sec, 1, 1)},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atDot, Delay: 2 * time.Minute},
				{From: 4 * sec, Until: time.Minute, Action: replies, Stage: atGreeting, MaxConnections: 8, Reply: tooManyConns},
			},
		},
		"Postfix greets nobody above its limit of processes": {
			Customers:  []group{burst("a", 0, 400, 1000), codes(10*sec, 10, 5)},
			Behaviours: []behaviour{farAway, {Until: forever, Action: hangs, Stage: atGreeting, MaxConnections: 8, Resumes: true}},
		},
		"the password is changed while a session stays open": {
			Customers: []group{codes(0, 1, 1), {Name: "b", Type: contract.TicketConfirmation, Emails: 1, Domains: 5}, burst("a", 10*sec, 150, 1)},
			Behaviours: []behaviour{
				always(primary, atRcpt, "@d0.test", lookupFailure),
				{From: 5 * sec, Until: forever, Action: replies, Stage: atAuth, Reply: "535 Authentication Credentials Invalid"},
			},
		},
		"the primary defers, and the backup recovers between two retries": {
			Backup: true, Customers: []group{{Name: "code", Type: contract.Urgent, Emails: 60, Domains: 1000}},
			Behaviours: []behaviour{
				always(primary, atRcpt, "", lookupFailure),
				{Server: backup, Until: 45 * sec, Action: replies, Stage: atMail, Reply: "451 4.7.1 Service unavailable - try again later"},
			},
		},
		"the primary throttles, and the backup has lost replies": {
			Backup: true, Customers: []group{codes(0, 3, 5)}, Behaviours: []behaviour{
				always(primary, atMail, "", "454 Temporary service failure"), {Server: backup, Until: 20 * sec, Action: resets, Stage: atDot},
			},
		},
		"one recipient is throttled, and the backup failed its last probe": {
			Backup: true, Customers: []group{codes(time.Minute, 1, 1)}, Behaviours: []behaviour{
				always(primary, atRcpt, "", "421 4.3.0 Temporary System Problem. Try again later."),
				{Server: backup, Until: 5 * sec, Action: resets, Stage: atGreeting},
			},
		},
		"the primary's only connection hangs": {
			Backup: true, Customers: []group{{Name: "code", Type: contract.Urgent, Emails: 20, Domains: 5}, burst("a", 0, 400, 1000)},
			Behaviours: []behaviour{silence(0, time.Minute), limit(1, forever)},
		},
		"two outages that sound like throttles meet few emails": {
			Customers: []group{burst("a", 0, 1, 1), {Name: "b", Type: contract.TicketConfirmation, At: 68 * sec, Every: sec, Emails: 20, Domains: 1}},
			Behaviours: []behaviour{
				{Until: time.Minute, Action: replies, Stage: atDot, Reply: "454 Temporary service failure"},
				{From: 69 * sec, Until: 89 * sec, Action: replies, Stage: atDot, Reply: "454 Temporary service failure"},
			},
		},
		"replies hang at the workers that a burst has added": {
			Customers:  []group{{Name: "code", Type: contract.Urgent, Every: 10 * ms, Emails: 600, Domains: 5}},
			Behaviours: []behaviour{farAway, silence(500*ms, 5500*ms)},
		},
		"a rate is first learned far below the stated one": {
			StatedRate: [2]float64{1}, Customers: []group{{Name: "code", Type: contract.Urgent, Every: 10 * ms, Emails: 10, Domains: 1000}},
			Behaviours: []behaviour{
				{Until: forever, Action: replies, Stage: atRcpt, MaxEmails: 1, Window: sec, Reply: tooManyRcpts},
				{Until: sec, Action: resets, Stage: atDot},
			},
		},
		"one recipient is rejected like a sender, while others pass": {
			Customers:  []group{{Name: "a", Type: contract.TicketConfirmation, Every: 5 * sec, Emails: 100, Domains: 5}},
			Behaviours: []behaviour{always(primary, atRcpt, "a0@d0.test", "554 5.7.1 <{to}>: Relay access denied")},
		},
		"the verification of one domain hangs": {
			Customers:  []group{burst("a", 0, 400, 1), burst("b", 5*sec, 5, 5)},
			Behaviours: []behaviour{{Until: forever, Action: hangs, Stage: atRcpt, Only: "@d0.test"}},
		},
		"only the sessions that are open already still work": {
			Backup: true, Customers: []group{{Name: "code", Type: contract.Urgent, Every: 10 * ms, Emails: 300, Domains: 1}},
			Behaviours: []behaviour{
				farAway, {From: 500 * ms, Until: forever, Action: replies, Stage: atAuth, Reply: "454 Temporary authentication failure"},
			},
		},
		"one domain is throttled, and the backup is silent before a login": {
			Backup: true, Customers: []group{{Name: "code", Type: contract.Urgent, Emails: 60, Domains: 5}},
			Behaviours: []behaviour{
				always(primary, atDot, "@d4.test", "421 4.3.0 mail.test Server configuration error"),
				{Server: backup, Until: forever, Action: hangs, Stage: atEHLO, Resumes: true},
			},
		},
		"all workers keep throttled tickets, and codes come": {
			Processes: 2, Backup: true, StatedRate: [2]float64{backup: 1},
			Customers: []group{burst("a", 0, 150, 1000), {Name: "code", Type: contract.Urgent, At: 2500 * ms, Emails: 5, Domains: 1}},
			Behaviours: []behaviour{
				{Until: time.Minute, Action: replies, Stage: atDot, MaxEmails: 60, Window: time.Minute, Reply: sesThrottle},
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
				{From: 2500 * ms, Until: forever, Action: hangs, Stage: atGreeting, MaxConnections: 1},
			},
		},
		"a short throttle has left a rate, and the lane has few workers": {
			Customers: []group{{Name: "code", Type: contract.Urgent, Every: 10 * ms, Emails: 150, Domains: 5}, burst("a", 0, 20, 1)},
			Behaviours: []behaviour{
				{Until: 5 * sec, Action: replies, Stage: atData, Only: "@d0.test", Reply: "421 4.3.0 mail.test Server configuration error"},
			},
		},
		"new sessions hang, and one worker has the rest of a burst": {
			Backup: true, Customers: []group{{Name: "code", Type: contract.Urgent, Every: 10 * ms, Emails: 60, Domains: 5}},
			Behaviours: []behaviour{
				farAway,
				{Until: 20 * sec, Action: hangs, Stage: atData, Only: "code30@d0.test"},
				{From: 2 * sec, Until: forever, Action: hangs, Stage: atEHLO, Resumes: true},
			},
		},
		"after lost replies, the probes of the domains meet a rate limit": {
			Customers: []group{{Name: "a", Type: contract.TicketConfirmation, At: 5 * sec, Every: 10 * ms, Emails: 60, Domains: 5}},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
				{From: 5 * sec, Until: 65 * sec, Action: resets, Stage: atDot, Stores: true},
				{From: 5 * sec, Until: forever, Action: replies, Stage: atDot, MaxEmails: 1, Window: sec, Reply: sesThrottle},
			},
		},
		"the primary throttles one domain, whose backlog the backup throttles too": {
			Backup: true, Customers: []group{burst("a", 0, 400, 1), burst("b", sec, 5, 5)},
			Behaviours: []behaviour{
				always(primary, atRcpt, "@d0.test", "454 Temporary service failure"),
				{Server: backup, Until: time.Minute, Action: replies, Stage: atDot, MaxEmails: 1, Window: sec, Reply: sesThrottle},
			},
		},
		"the throttles of one domain have left a low rate": {
			Customers: []group{
				{Name: "a", Type: contract.Urgent, Every: 10 * ms, Emails: 10, Domains: 1000},
				{Name: "code", Type: contract.Urgent, At: 5 * sec, Every: 10 * ms, Emails: 37, Domains: 1},
			},
			Behaviours: []behaviour{{Until: 20 * sec, Action: replies, Stage: atDot, Only: "@d0.test", Reply: "454 Temporary service failure"}},
		},
		"after lost replies, a slow backup is busy with codes that the primary rejects": {
			Backup: true, StatedRate: [2]float64{backup: 1},
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: sec, Emails: 30, Domains: 1000},
				{Name: "code", Type: contract.Urgent, At: 8 * sec, Every: 10 * ms, Emails: 150, Domains: 1},
			},
			Behaviours: []behaviour{
				always(primary, atRcpt, "@d0.test", "554 5.7.1 <{to}>: Relay access denied"),
				{From: sec, Until: 10 * sec, Action: resets, Stage: atDot, Stores: true},
			},
		},
		"after a rejected login, the test emails are reset at DATA": {
			Customers: []group{{Name: "code", Type: contract.Urgent, Emails: 150, Domains: 1}, burst("a", 5*sec, 2, 2)},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atGreeting, Delay: 700 * ms},
				{Until: forever, Action: resets, Stage: atData, Only: "@d0.test"},
				{From: 5 * sec, Until: 65 * sec, Action: replies, Stage: atGreeting, Reply: hostRejected},
			},
		},
		"the server becomes slow for all domains": {
			StatedRate: [2]float64{primary: 5},
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: 10 * ms, Emails: 20, Domains: 1},
				{Name: "code", Type: contract.Urgent, At: 1500 * ms, Emails: 20, Domains: 5},
			},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
				{From: 2 * sec, Until: forever, Action: delays, Stage: atRcpt, Delay: 3 * sec},
			},
		},
		"the only connection is slow to open": {
			Customers: []group{{Name: "code", Type: contract.Urgent, Every: sec, Emails: 3, Domains: 5}, burst("a", 0, 1, 1)},
			Behaviours: []behaviour{
				{Until: forever, Action: delays, Stage: atEHLO, Delay: 3 * sec},
				{Until: forever, Action: hangs, Stage: atGreeting, MaxConnections: 1, Resumes: true},
			},
		},
		"one process still pauses for the primary, while the other uses its rate": {
			Processes: 2, Backup: true, StatedRate: [2]float64{primary: 14},
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: 10 * ms, Emails: 150, Domains: 1},
				{Name: "code", Type: contract.Urgent, At: 30 * sec, Every: 5 * sec, Emails: 3, Domains: 5},
			},
			Behaviours: []behaviour{
				always(backup, atDot, "@d0.test", "550 The from address does not match a verified Sender Identity."),
				{Until: time.Minute, Action: replies, Stage: atAuth, Reply: "451 Authentication failed: Maximum credits exceeded"},
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
			},
		},
		"a dial is never greeted, and all other connections but a hanging one are idle": {
			Customers: []group{
				{Name: "a", Type: contract.Urgent, Every: sec, Emails: 10, Domains: 1000},
				{Name: "b", Type: contract.TicketConfirmation, At: 500 * ms, Every: 10 * ms, Emails: 20, Domains: 5},
			},
			Behaviours: []behaviour{
				{Until: forever, Action: hangs, Stage: atGreeting, MaxConnections: 3},
				{Until: 20 * sec, Action: replies, Stage: atRcpt, Reply: "554 5.7.1 <{to}>: Relay access denied"},
				{Until: forever, Action: hangs, Stage: atDot, Only: "b13@d3.test"},
			},
		},
		"a low rate limit takes so many cuts to find that its throttles look random": {
			Customers: []group{
				{Name: "ticket", Type: contract.TicketConfirmation, At: 41 * sec, Every: 10 * ms, Emails: 400, Domains: 1},
				{Name: "code", Type: contract.Urgent, At: 30 * sec, Emails: 60, Domains: 1},
			},
			Behaviours: []behaviour{rateLimit(primary, 1), {Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms}},
		},
		"a known rate limit is met again after idle time": {
			Customers: []group{
				{Name: "a", Type: contract.Urgent, Emails: 20, Domains: 1, CancelAfter: 10 * ms},
				{Name: "b", Type: contract.Urgent, Every: sec, Emails: 30, Domains: 1},
				{Name: "z", Type: contract.TicketConfirmation, At: 70 * sec, Every: 10 * ms, Emails: 75, Domains: 5},
			},
			Behaviours: []behaviour{
				{Until: forever, Action: replies, Stage: atRcpt, MaxEmails: 5, Window: sec, Reply: tooManyRcpts},
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
			},
		},
		"the primary allows one connection, and becomes silent on it": {
			Processes: 2, Backup: true, Customers: []group{{Name: "a", Type: contract.Urgent, Every: 10 * ms, Emails: 400, Domains: 1}},
			Behaviours: []behaviour{
				{From: 7 * sec, Until: forever, Action: hangs, Stage: atData, Resumes: true}, limit(1, time.Minute), farAway,
			},
		},
		"a domain that lost its replies rejects its probes, and then accepts": {
			Policy: delivery.Idempotent, Processes: 2, Backup: true,
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: sec, Emails: 30, Domains: 1},
				burst("b", 2*sec, 400, 1),
				{Name: "code", Type: contract.Urgent, At: 40 * sec, Every: sec, Emails: 3, Domains: 5},
			},
			Behaviours: []behaviour{
				always(backup, atDot, "a21@d0.test", "451 4.3.0 Error: queue file write error"),
				{Until: time.Minute, Action: resets, Stage: atDot},
				{From: 44 * sec, Until: 104 * sec, Action: replies, Stage: atDot, Reply: "550 5.7.1 message content rejected"},
			},
		},
		"a ticket is always throttled, and only a campaign passes": {
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: sec, Emails: 30, Domains: 1000},
				{Name: "z", Type: contract.Marketing, At: 30 * sec, Every: 5 * sec, Emails: 30, Domains: 1000},
			},
			Behaviours: []behaviour{always(primary, atData, "a14@d14.test", "421 4.7.0 mail.test Error: too many errors")},
		},
		"a slow backup confirms old deferrals while the primary works again": {
			Processes: 2, Backup: true, StatedRate: [2]float64{backup: 1},
			Customers:  []group{{Name: "a", Type: contract.TicketConfirmation, At: 89 * sec, Every: 10 * ms, Emails: 400, Domains: 5}},
			Behaviours: []behaviour{{From: 89500 * ms, Until: 109500 * ms, Action: replies, Stage: atRcpt, Reply: "451 Temporary service failure"}},
		},
		"many open sessions are throttled for good, and new ones work": {
			StatedRate: [2]float64{primary: 5},
			Customers:  []group{burst("a", 0, 1, 1), {Name: "code", Type: contract.Urgent, At: 30 * sec, Emails: 400, Domains: 1}},
			Behaviours: []behaviour{
				{From: 500 * ms, Until: forever, Action: delays, Stage: atAuth, Delay: 3 * sec},
				{From: 75 * sec, Until: 75 * sec, Action: spoils, Stage: atMail, Reply: "454 Temporary service failure"},
			},
		},
		"one domain has failed before a lull, and fails again as a burst begins": {
			StatedRate: [2]float64{primary: 1}, Backup: true, Customers: []group{burst("a", 0, 1, 1), {Name: "z", Type: contract.Urgent, At: 35 * sec, Emails: 100, Domains: 5}},
			Behaviours: []behaviour{
				always(primary, atDot, "@d0.test", "550 The from address does not match a verified Sender Identity."),
				{Server: backup, Until: forever, Action: hangs, Stage: atMail},
			},
		},
		"the primary rejects all new logins, and one process then reaches no provider": {
			Processes: 3, Backup: true, StatedRate: [2]float64{backup: 14},
			Customers: []group{
				{Name: "a", Type: contract.TicketConfirmation, Every: 5 * sec, Emails: 30, Domains: 1000},
				{Name: "b", Type: contract.Urgent, Emails: 60, Domains: 1},
			},
			Behaviours: []behaviour{
				{From: 500 * ms, Until: forever, Action: replies, Stage: atAuth, Reply: "451 Authentication failed: Maximum credits exceeded"},
				{Until: 5 * sec, Action: replies, Stage: atMail, MaxEmails: 14, Window: sec, Reply: "450 4.7.1 Error: too much mail from 192.0.2.1"},
				{From: 2 * sec, Until: forever, Action: hangs, Stage: atGreeting, Process: 3},
				{Server: backup, From: 2 * sec, Until: forever, Action: hangs, Stage: atGreeting, Process: 3},
			},
		},
		"the logins of one process are rejected, and its older sessions get deferrals": {
			Processes: 2, Customers: []group{{Name: "a", Type: contract.TicketConfirmation, Every: 10 * ms, Emails: 400, Domains: 1}},
			NoSuchUser: []string{"a148@d0.test"},
			Behaviours: []behaviour{
				{Until: 20 * sec, Action: replies, Stage: atMail, MaxEmails: 5, Window: sec, Reply: rateLimit(primary, 5).Reply},
				{From: 5 * sec, Until: forever, Action: replies, Stage: atDot, Reply: "451 4.3.0 Error: queue file write error"},
				{From: 35 * sec, Until: forever, Action: replies, Stage: atRcpt, MaxEmails: 5, Window: sec, Reply: tooManyRcpts},
				{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms},
				{Until: time.Minute, Action: delays, Stage: atData, Delay: 15 * sec},
				{From: 500 * ms, Until: forever, Action: replies, Stage: atAuth, Process: 2, Reply: "535 Authentication Credentials Invalid"},
			},
		},
		"a campaign recovers from an outage first, and takes the only connection": {
			StatedRate: [2]float64{primary: 5},
			Customers: []group{
				{Name: "c", Type: contract.Marketing, At: 18 * sec, Every: sec, Emails: 7, Domains: 1},
				{Name: "d", Type: contract.TicketConfirmation, At: 23 * sec, Every: 100 * ms, Emails: 2, Domains: 1},
			},
			Behaviours: []behaviour{
				{From: 34 * sec, Until: forever, Action: resets, Stage: atGreeting, MaxConnections: 1},
				{From: 23 * sec, Until: 83 * sec, Action: resets, Stage: atMail},
			},
		},
		"a run of suppressed addresses": {Backup: true, Customers: []group{codes(0, 30, 1000)}, Behaviours: []behaviour{
			always(primary, atDot, "", "554 Message rejected: Address blacklisted."),
		}},
	} {
		t.Run(name, s.inBothPrograms)
	}
}
