package sending

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// connectionLimits has the ways in which a server enforces a limit.
func connectionLimits(connections int) map[string]behaviour {
	const tooMany = "421 4.7.0 mail.test Error: too many connections from 192.0.2.1"
	limits := map[string]behaviour{
		"421": {Action: replies, Reply: tooMany}, "reset": {Action: resets}, "silence": {Action: hangs, Resumes: true}, "never": {Action: hangs},
	}
	for name, b := range limits {
		b.Until, b.Stage, b.MaxConnections = forever, atGreeting, connections
		limits[name] = b
	}
	return limits
}

func slowDot(d time.Duration) behaviour {
	return behaviour{Until: forever, Action: delays, Stage: atDot, Delay: d}
}

// runBoth is inBothPrograms for a schedule that sets its processes.
func runBoth(t *testing.T, name string, s schedule, check func(*testing.T, *world)) {
	s.Policy = delivery.AtLeastOnce
	for program, monolith := range map[string]bool{"notifyd": false, "monolithd": true} {
		t.Run(name+"/"+program, func(t *testing.T) {
			s.Monolith = monolith
			j := newSimulation(t).judge(s)
			for _, v := range j.violations {
				t.Error(j.describe(v))
			}
			check(t, j.world)
		})
	}
}

func (w *world) longestWait(mailType contract.MailType) (longest time.Duration) {
	for _, e := range w.emails {
		if e.mailType == mailType {
			longest = max(longest, e.arrived()-e.requested)
		}
	}
	return longest
}

func (w *world) hasAlert(kind alerts.Kind) bool {
	for a := range w.alerts {
		if a.kind == string(kind) {
			return true
		}
	}
	return false
}

// mostAtOnce is the highest number of attempts in progress at the primary.
func (w *world) mostAtOnce() (most int) {
	attempts := w.servers[primary].attempts
	for _, a := range attempts {
		most = max(most, len(slices.DeleteFunc(slices.Clone(attempts), func(o *attempt) bool { return o.from > a.from || o.to <= a.from })))
	}
	return most
}

func TestLongABurstUsesAConnectionLimitAndLetsCodesThrough(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for _, c := range []struct {
		limit, processes int
		emailTime        time.Duration
	}{{3, 1, 200 * ms}, {3, 2, 200 * ms}, {20, 2, 500 * ms}} {
		for way, limit := range connectionLimits(c.limit) {
			const lasts = 15 * sec
			s := schedule{
				Processes: c.processes, Behaviours: []behaviour{limit, slowDot(c.emailTime)},
				Customers: []group{tickets(c.limit*int(lasts/c.emailTime), 5), loginCodes("code", sec, 1300*ms, 10)},
			}
			runBoth(t, fmt.Sprintf("%s/%d connections/%d processes", way, c.limit, c.processes), s, func(t *testing.T, w *world) {
				require.Less(t, w.longestWait(contract.Urgent), 5*sec, w.timeline(nil))
				require.Less(t, w.longestWait(contract.TicketConfirmation), 2*lasts, "half of the limit is used\n%s", w.timeline(nil))
				require.False(t, w.hasAlert(alerts.MailServerUnavailable))
			})
		}
	}
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	for way, limit := range connectionLimits(4) {
		for processes := 1; processes <= 2; processes++ {
			s := schedule{
				Processes: processes, Behaviours: []behaviour{limit, slowDot(200 * ms)},
				Customers: []group{tickets(40, 5), loginCodes("code", 10*sec, 6*sec, 2)},
			}
			runBoth(t, fmt.Sprint(way, "/", processes), s, func(t *testing.T, w *world) {
				require.Less(t, w.longestWait(contract.Urgent), 5*sec, w.timeline(nil))
			})
		}
	}
}

func TestACampaignYieldsItsConnectionsToTickets(t *testing.T) {
	for way, limit := range connectionLimits(10) {
		burst := tickets(100, 5)
		burst.At = 10 * sec
		campaign := group{Name: "offer", Type: contract.Marketing, Emails: 1000, Domains: 5}
		s := schedule{Processes: 1, Policy: delivery.AtLeastOnce, Behaviours: []behaviour{limit, slowDot(200 * ms)}, Customers: []group{campaign, burst}}
		w := newSimulation(t).judge(s).world
		require.Less(t, w.longestWait(contract.TicketConfirmation), 6*sec, "%s: 2 s of it are their own\n%s", way, w.timeline(nil))
	}
}

func TestALaneGrowsOnlyWhereConnectionsHelp(t *testing.T) {
	steady := func(perSecond int) []group {
		g := tickets(4*perSecond, 1000)
		g.Every = sec / time.Duration(perSecond)
		return []group{g}
	}
	for name, c := range map[string]struct {
		schedule
		atOnce  int // in notifyd, whose lane begins with 8
		longest time.Duration
	}{
		"a burst at a distant server": {schedule{Customers: steady(400), Behaviours: []behaviour{slowDot(200 * ms)}}, 128, 800 * ms},
		"no email waits":              {schedule{Customers: steady(35), Behaviours: []behaviour{slowDot(200 * ms)}}, 8, 250 * ms},
		"the rate is the limit":       {schedule{Customers: steady(50), StatedRate: [2]float64{14}, Behaviours: []behaviour{slowDot(200 * ms)}}, 8, 13 * sec},
	} {
		inBothPrograms(t, name, c.schedule, func(t *testing.T, w *world) {
			require.LessOrEqual(t, w.mostAtOnce(), c.atOnce)
			require.Less(t, w.longestWait(contract.TicketConfirmation), c.longest)
		})
	}
}

func TestASlowGreetingIsNoConnectionLimit(t *testing.T) {
	slowGreeting := behaviour{From: 100 * ms, Until: forever, Action: delays, Stage: atGreeting, Delay: 3 * sec}
	s := schedule{Customers: []group{loginCodes("first", 0, 0, 1), tickets(2000, 5)}, Behaviours: []behaviour{slowGreeting, slowDot(200 * ms)}}
	s.Customers[1].At = sec
	inBothPrograms(t, "a burst", s, func(t *testing.T, w *world) {
		require.Less(t, w.longestWait(contract.TicketConfirmation), 30*sec, "8 connections would need 50 s")
	})
}

// RabbitMQ closes a channel that has not acked a delivery for 30 minutes.
func TestNoDeliveryStaysUnackedInAnOutageOfAnHour(t *testing.T) {
	s := schedule{
		Processes: 1, Policy: delivery.AtLeastOnce, Customers: []group{tickets(120, 5)},
		Behaviours: []behaviour{{Until: time.Hour, Action: resets, Stage: atGreeting}},
	}
	w := newSimulation(t).judge(s).world
	require.Greater(t, w.longestUnacked, 5*time.Minute, "the backlog stays where it is")
	require.Less(t, w.longestUnacked, 10*time.Minute)
	for _, e := range w.emails {
		require.Equal(t, delivery.Sent, e.status())
		require.EqualValues(t, 1, e.row.Attempts)
	}
}
