package sending

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

// inBothPrograms runs a schedule with one process of each program, and gives check what the properties have passed.
func inBothPrograms(t *testing.T, name string, s schedule, check func(*testing.T, *world)) {
	s.Processes = 1
	runBoth(t, name, s, check)
}

func loginCodes(name string, at, every time.Duration, emails int) group {
	return group{Name: name, Type: contract.Urgent, At: at, Every: every, Emails: emails, Domains: 1}
}

func requireArrivals(t *testing.T, w *world, server int, within time.Duration) {
	t.Helper()
	for _, e := range w.emails {
		require.LessOrEqual(t, e.arrived()-e.requested, within, w.timeline(e))
		i := slices.IndexFunc(e.attempts, func(a *attempt) bool { return a.accepted })
		require.Equal(t, server, e.attempts[i].server, w.timeline(e))
	}
}

func TestAStaleConnectionCostsAnEmailNothing(t *testing.T) {
	customers := []group{loginCodes("a", 0, 0, 6), loginCodes("b", 12*sec, 0, 6), loginCodes("c", 24*sec, 12*sec, 3)}
	for name, b := range map[string]behaviour{
		"closed with a 451":       {Until: forever, Action: closesIdle, Delay: 10 * sec, Reply: idleTimeout},
		"closed with a 554":       {Until: forever, Action: closesIdle, Delay: 10 * sec, Reply: "554 5.4.6 Idle for too long"},
		"closed silently":         {Until: forever, Action: closesIdle, Delay: 10 * sec},
		"spoiled by a milter":     {From: 5 * sec, Until: 5 * sec, Action: spoils, Stage: atMail, Reply: milterIsGone},
		"spoiled like a throttle": {From: 5 * sec, Until: 5 * sec, Action: spoils, Stage: atMail, Reply: soundsTooFast},
	} {
		for setUp, withBackup := range map[string]bool{"alone": false, "with a backup": true} {
			s := schedule{Backup: withBackup, Customers: customers, Behaviours: []behaviour{b}}
			inBothPrograms(t, name+"/"+setUp, s, func(t *testing.T, w *world) {
				requireArrivals(t, w, primary, 200*ms)
				require.Empty(t, w.alerts)
				for _, e := range w.emails {
					require.EqualValues(t, 1, e.token, "claims of %s", e.recipient)
				}
			})
		}
	}
}

// Sessions that were open during the trouble stay spoiled, here at a stage where no refusal is repeated.
func TestAProviderInTroubleIsTestedOnANewConnection(t *testing.T) {
	s := schedule{
		Backup:    true,
		Customers: []group{loginCodes("a", 0, sec, 60)},
		Behaviours: []behaviour{
			{From: 5500 * ms, Until: 5500 * ms, Action: spoils, Stage: atRcpt, Reply: milterIsGone},
		},
	}
	inBothPrograms(t, "spoiled at RCPT", s, func(t *testing.T, w *world) {
		for _, e := range w.emails[20:] {
			require.Equal(t, primary, e.attempts[len(e.attempts)-1].server, w.timeline(e))
		}
	})
}

func TestASlowServerGetsItsEmails(t *testing.T) {
	customers := []group{loginCodes("a", sec, 0, 3)}
	for _, at := range []stage{atGreeting, atAuth, atMail, atRcpt, atData} {
		slow := func(server int) behaviour {
			return behaviour{Server: server, Until: forever, Action: delays, Stage: at, Delay: 12 * sec}
		}
		down := func(server int) behaviour {
			return behaviour{Server: server, Until: forever, Action: resets, Stage: atGreeting}
		}
		defers := behaviour{Server: backup, Until: forever, Action: replies, Stage: atData, Reply: milterIsGone}
		// A dial holds no email, so it need not be given up for the backup.
		firstOfTwo, firstWithin := backup, 23*sec
		if at == atGreeting || at == atAuth || at == atMail {
			firstOfTwo, firstWithin = primary, 13*sec
		}
		for name, c := range map[string]struct {
			schedule
			server int
			within time.Duration
		}{
			"alone":               {schedule{Behaviours: []behaviour{slow(primary)}}, primary, 13 * sec},
			"the backup works":    {schedule{Backup: true, Behaviours: []behaviour{slow(primary)}}, backup, 11 * sec},
			"the backup is down":  {schedule{Backup: true, Behaviours: []behaviour{slow(primary), down(backup)}}, primary, 13 * sec},
			"the backup refuses":  {schedule{Backup: true, Behaviours: []behaviour{slow(primary), defers}}, primary, 35 * sec},
			"both are slow":       {schedule{Backup: true, Behaviours: []behaviour{slow(primary), slow(backup)}}, firstOfTwo, firstWithin},
			"the primary is down": {schedule{Backup: true, Behaviours: []behaviour{down(primary), slow(backup)}}, backup, 14 * sec},
			"the primary is forced": {
				schedule{Backup: true, Choices: []choice{{0, "primary"}}, Behaviours: []behaviour{slow(primary)}}, primary, 13 * sec,
			},
		} {
			for count, emails := range map[string]int{"one": 1, "three": 3} {
				c.Customers = slices.Clone(customers)
				c.Customers[0].Emails = emails
				inBothPrograms(t, string(at)+"/"+name+"/"+count, c.schedule, func(t *testing.T, w *world) {
					requireArrivals(t, w, c.server, c.within)
				})
			}
		}
	}
}

// Connections that are open go on working, so a greeting that is late looks like a limit of connections.
func TestAServerThatBecomesSlowToGreetGetsItsEmails(t *testing.T) {
	slow := behaviour{From: 10 * sec, Until: forever, Action: delays, Stage: atGreeting, Delay: 12 * sec}
	for name, load := range map[string]group{
		"a ticket every 5 s":   {Every: 5 * sec, Emails: 20},
		"a ticket a second":    {Every: sec, Emails: 100},
		"ten tickets a second": {Every: 100 * ms, Emails: 1000},
		"a burst":              {At: 12 * sec, Emails: 400},
	} {
		load.Name = "ticket"
		load.Type = contract.TicketConfirmation
		load.Domains = 5
		s := schedule{Customers: []group{load, loginCodes("code", 15*sec, 7*sec, 6)}, Behaviours: []behaviour{slow}}
		inBothPrograms(t, name, s, func(t *testing.T, w *world) {
			requireArrivals(t, w, primary, 30*sec)
		})
	}
}

// After "postfix reload", a session that is open keeps the old configuration.
func TestASessionThatOnlyRefusesIsReplaced(t *testing.T) {
	for _, at := range withRecipient {
		for _, every := range []time.Duration{200 * ms, 4 * sec} {
			s := schedule{
				Customers:  []group{loginCodes("a", 0, every, 100)},
				Behaviours: []behaviour{{From: 2100 * ms, Until: 2100 * ms, Action: spoils, Stage: at, Reply: "451 4.3.5 Server configuration error"}},
			}
			inBothPrograms(t, fmt.Sprint(at, "/", every), s, func(t *testing.T, w *world) {
				requireArrivals(t, w, primary, 12*sec)
				if every > sec {
					require.Len(t, w.servers[primary].attempts, len(w.emails)+1, "only one email meets the old session")
				}
			})
		}
	}
}
