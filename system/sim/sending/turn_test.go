package sending

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func tickets(emails, domains int) group {
	return group{Name: "ticket", Type: contract.TicketConfirmation, Emails: emails, Domains: domains}
}

// atBackup returns the emails of a type that the backup has accepted.
func (w *world) atBackup(mailType contract.MailType) (emails []*email) {
	for _, a := range w.servers[backup].attempts {
		if a.accepted && a.email.mailType == mailType {
			emails = append(emails, a.email)
		}
	}
	return emails
}

func TestABurstWaitsForItsTurnAtABusyPrimary(t *testing.T) {
	const throttled = "454 Throttling failure: Maximum sending rate exceeded."
	rate := behaviour{Until: forever, Action: replies, Stage: atDot, MaxEmails: 14, Window: sec, Reply: throttled}
	farAway := behaviour{Until: forever, Action: delays, Stage: atDot, Delay: 200 * ms}
	fewConnections := behaviour{Until: forever, Action: resets, Stage: atGreeting, MaxConnections: 3}
	for name, s := range map[string]schedule{
		"a stated rate":   {StatedRate: [2]float64{14}, Behaviours: []behaviour{rate, farAway}},
		"a learned rate":  {Behaviours: []behaviour{rate, farAway}},
		"few connections": {Behaviours: []behaviour{fewConnections, farAway}},
	} {
		for _, domains := range []int{1, 5, 1000} {
			s.Backup = true
			s.Customers = []group{tickets(400, domains), loginCodes("code", 8*sec, 3*sec, 5)}
			inBothPrograms(t, fmt.Sprint(name, "/", domains, " domains"), s, func(t *testing.T, w *world) {
				require.Zero(t, len(w.atBackup(contract.TicketConfirmation)), w.timeline(nil))
			})
		}
	}
}

func TestTheBackupTakesABacklogAfterBackupAfter(t *testing.T) {
	for setting, after := range map[time.Duration]time.Duration{0: 5 * time.Minute, 5 * sec: 5 * sec, time.Minute: time.Minute} {
		// The late email keeps the run going.
		s := schedule{Backup: true, BackupAfter: setting, StatedRate: [2]float64{1}, Customers: []group{tickets(400, 5), loginCodes("late", after, 0, 1)}}
		inBothPrograms(t, after.String(), s, func(t *testing.T, w *world) {
			moved := w.atBackup(contract.TicketConfirmation)
			require.NotEmpty(t, moved)
			for _, e := range moved {
				require.GreaterOrEqual(t, e.arrived(), after, w.timeline(e))
			}
			require.False(t, slices.ContainsFunc(w.emails, func(e *email) bool { return e.arrived() > after+15*sec }), w.timeline(nil))
		})
	}
}

func TestUrgentEmailsUseTheBackupOfABusyPrimaryAndTicketsDoNot(t *testing.T) {
	s := schedule{Backup: true, StatedRate: [2]float64{2}, Customers: []group{tickets(100, 5), loginCodes("code", 10*sec, 0, 100)}}
	inBothPrograms(t, "a burst of each", s, func(t *testing.T, w *world) {
		require.Zero(t, len(w.atBackup(contract.TicketConfirmation)), w.timeline(nil))
		for _, e := range w.emails[100:] {
			require.Less(t, e.arrived()-e.requested, 10*sec, w.timeline(e))
		}
	})
}

func TestABacklogLeavesAPrimaryThatStopsAccepting(t *testing.T) {
	for _, reply := range []string{"454 Throttling failure: Maximum sending rate exceeded.", "454 Throttling failure: Daily message quota exceeded."} {
		s := schedule{
			Backup: true, StatedRate: [2]float64{14}, Customers: []group{tickets(400, 5)},
			Behaviours: []behaviour{{From: 10 * sec, Until: forever, Action: replies, Stage: atDot, Reply: reply}},
		}
		inBothPrograms(t, reply, s, func(t *testing.T, w *world) {
			for _, e := range w.emails {
				require.Less(t, e.arrived(), 30*sec, w.timeline(e))
			}
		})
	}
}

func TestABurstStaysAtAPrimaryThatIsSlowForAll(t *testing.T) {
	burst := tickets(1500, 400)
	burst.BigDomain = true
	for _, median := range []time.Duration{800 * ms, 1500 * ms, 3 * sec} {
		slow := slowDot(median)
		slow.Spread = 0.4
		s := schedule{Backup: true, Customers: []group{burst}, Behaviours: []behaviour{slow}}
		inBothPrograms(t, median.String(), s, func(t *testing.T, w *world) {
			require.Zero(t, len(w.atBackup(contract.TicketConfirmation)), w.timeline(nil))
			requireOneClaimEach(t, w)
		})
	}
}

func requireOneClaimEach(t *testing.T, w *world) {
	t.Helper()
	for _, e := range w.emails {
		require.EqualValues(t, 1, e.token, "claims of %s: %s", e.recipient, e.lastError)
	}
}

func TestWaitingForPostgresIsNoStallOfThePrimary(t *testing.T) {
	steady := tickets(300, 5)
	steady.Every = 50 * ms
	for name, s := range map[string]schedule{
		"steady":        {Customers: []group{steady}},
		"a burst":       {Customers: []group{tickets(1000, 5)}},
		"a stated rate": {Customers: []group{tickets(200, 5)}, StatedRate: [2]float64{14}},
	} {
		s.Backup = true
		s.Behaviours = []behaviour{slowDot(500 * ms)}
		s.DatabaseDownAt = 2 * sec
		s.DatabaseDownFor = 10 * sec
		inBothPrograms(t, name, s, func(t *testing.T, w *world) {
			require.Zero(t, len(w.atBackup(contract.TicketConfirmation)), w.timeline(nil))
		})
	}
}

func TestProcessesThatShareARateKeepABacklogAtThePrimary(t *testing.T) {
	s := schedule{Processes: 3, Backup: true, StatedRate: [2]float64{2}, Customers: []group{tickets(200, 5)}}
	s.Customers[0].Every = 10 * ms
	runBoth(t, "three", s, func(t *testing.T, w *world) {
		require.Zero(t, len(w.atBackup(contract.TicketConfirmation)), w.timeline(nil))
	})
}
