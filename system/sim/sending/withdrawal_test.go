package sending

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// notAllowed is Postfix's reply to a client that its allow-list lacks. Only an email can probe that.
var notAllowed = behaviour{Action: replies, Stage: atRcpt, Reply: "554 5.7.1 <{to}>: Relay access denied"}

var processFaults = map[string]behaviour{
	"wrong password": wrongPassword, "refused": refusedDials, "hang-up": hangUp, "no greeting": noGreeting,
}

func steadyTickets(every, until time.Duration) group {
	g := tickets(int(until/every), 5)
	g.Every = every
	return g
}

func (w *world) attemptsOf(process int, during span) (n int) {
	for _, a := range w.servers[primary].attempts {
		if a.process == process && during.overlaps(a.span) {
			n++
		}
	}
	return n
}

func (w *world) cutOffInstances() (names []string) {
	for a := range w.alerts {
		if a.kind == string(alerts.InstanceCutOff) {
			names = append(names, a.subject)
		}
	}
	return names
}

func TestABrokenProcessLeavesItsCodesToAnIdleOne(t *testing.T) {
	for name, fault := range processFaults {
		s := schedule{Processes: 2, Customers: []group{loginCodes("code", sec, sec, 16)}, Behaviours: []behaviour{fault.of(2, 0, forever)}}
		runBoth(t, name, s, func(t *testing.T, w *world) {
			requireArrivals(t, w, primary, 15*sec)
			require.LessOrEqual(t, w.maxRequeues, 1)
			for _, e := range w.emails {
				require.EqualValues(t, 1, e.row.Attempts)
				require.NotContains(t, e.lastError, "postponed")
			}
		})
	}
}

func TestLongABrokenProcessDoesNotSlowTheOtherAndIsNamed(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for name, fault := range processFaults {
		for setUp, withBackup := range map[string]bool{"alone": false, "with a backup": true} {
			s := schedule{
				Processes: 2, Backup: withBackup, Customers: []group{steadyTickets(100*ms, 90*sec), loginCodes("code", 0, sec, 90)},
				Behaviours: []behaviour{slowLogin, slowDot(150 * ms), fault.of(2, 0, forever)},
			}
			runBoth(t, name+"/"+setUp, s, func(t *testing.T, w *world) {
				// Emails leave a silent primary in bunches, so a short window would depend on where its ends fall.
				require.GreaterOrEqual(t, w.arrivedBy(90*sec), 90*10, "of 11 a second\n%s", w.timeline(nil))
				require.Less(t, w.longestWait(contract.TicketConfirmation), 15*sec)
				require.Equal(t, []string{"process2"}, w.cutOffInstances())
			})
		}
	}
}

func TestAWithdrawnProcessResumesAfterAProbe(t *testing.T) {
	for name, fault := range map[string]behaviour{"a login": wrongPassword, "a dial": refusedDials, "an email": notAllowed} {
		s := schedule{Processes: 2, Customers: []group{steadyTickets(500*ms, 2*time.Minute)}, Behaviours: []behaviour{fault.of(1, 0, 50*sec)}}
		s.Policy = delivery.AtLeastOnce
		t.Run(name, func(t *testing.T) {
			w := run(t, loadDefaults(t), s)
			requireArrivals(t, w, primary, maxWait)
			require.LessOrEqual(t, w.attemptsOf(1, span{20 * sec, 50 * sec}), 2, "one for each backoff")
			require.Greater(t, w.attemptsOf(1, span{90 * sec, 120 * sec}), 20, "it has its half again")
		})
	}
}

func TestAnOutageOfAllWithdrawsNobody(t *testing.T) {
	for name, fault := range processFaults {
		s := schedule{Processes: 2, Policy: delivery.AtLeastOnce, Customers: []group{tickets(40, 5)}, Behaviours: []behaviour{fault.of(0, 0, forever)}}
		s.Customers[0].At = sec
		w := run(t, loadDefaults(t), s)
		require.Zero(t, w.maxRequeues, name)
		require.Empty(t, w.cutOffInstances(), name)
	}
}

// The processes fail in turn, and a slow rate keeps the same emails waiting throughout.
func TestRepeatedWithdrawalsRequeueAMessageOnce(t *testing.T) {
	s := schedule{Processes: 2, Policy: delivery.AtLeastOnce, StatedRate: [2]float64{0.25}, Customers: []group{tickets(40, 5)}}
	unavailable := behaviour{Action: resets, Stage: atMail}
	for i := range 6 {
		from := time.Duration(i) * 30 * sec
		s.Behaviours = append(s.Behaviours, unavailable.of(1+i%2, from, from+25*sec))
	}
	w := run(t, loadDefaults(t), s)
	require.Equal(t, 1, w.maxRequeues)
	requireArrivals(t, w, primary, w.end)
}

func TestABrokenProcessReturnsItsPartOfACampaign(t *testing.T) {
	campaign := group{Name: "offer", Type: contract.Marketing, At: sec, Emails: 1000, Domains: 5}
	s := schedule{Processes: 2, Policy: delivery.AtMostOnce, Customers: []group{campaign}, Behaviours: []behaviour{wrongPassword.of(2, 0, forever)}}
	j := newSimulation(t).judge(s)
	require.Empty(t, j.violations)
	require.Equal(t, len(j.emails), j.arrivedBy(j.end))
}

// The first process has the faster database, so it wins each row that it reads.
func TestAWithdrawnMonolithReadsOneRowForEachProbe(t *testing.T) {
	w := run(t, loadDefaults(t), schedule{
		Monolith: true, Processes: 2, Policy: delivery.AtLeastOnce,
		Customers: []group{steadyTickets(500*ms, 2*time.Minute)}, Behaviours: []behaviour{notAllowed.of(1, 0, 50*sec)},
	})
	requireArrivals(t, w, primary, maxWait)
	require.LessOrEqual(t, w.attemptsOf(1, span{20 * sec, 50 * sec}), 2)
	require.Greater(t, w.attemptsOf(1, span{90 * sec, 120 * sec}), 20, "it has resumed")
}

// Only an email can probe this fault, and none comes after its end.
func TestAProcessThatHasNotTriedAgainIsNotNamed(t *testing.T) {
	w := run(t, loadDefaults(t), schedule{
		Processes: 2, Policy: delivery.AtLeastOnce,
		Customers:  []group{steadyTickets(500*ms, 10*sec), loginCodes("code", 2*time.Minute, sec, 1)},
		Behaviours: []behaviour{notAllowed.of(1, 0, 15*sec)},
	})
	require.Empty(t, w.cutOffInstances())
}

// The broker deals out several messages in a row, so the healthy process often has no connection.
func TestInATrickleOnlyAProcessThatFailsAloneIsNamed(t *testing.T) {
	named := func(faults ...behaviour) []string {
		s := schedule{Processes: 2, Backup: true, Policy: delivery.AtLeastOnce, Customers: []group{steadyTickets(2*sec, 3*time.Minute)}, Behaviours: faults}
		return run(t, loadDefaults(t), s).cutOffInstances()
	}
	sessionsEnd := behaviour{Action: resets, Stage: atMail}
	for name, fault := range processFaults {
		require.Equal(t, []string{"process2"}, named(fault.of(2, 10*sec, forever)), name)
		require.Empty(t, named(fault.of(0, 10*sec, forever), sessionsEnd.of(0, 10*sec, forever)), name)
	}
}
