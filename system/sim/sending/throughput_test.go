package sending

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// sharedLimit is a provider that answers 421 above a number of connections, over which it accepts ten emails a second.
type sharedLimit struct {
	connections, processes int
	login                  time.Duration
}

// limitUse is what one run has made of a [sharedLimit].
type limitUse struct {
	share           float64       // of the emails that the limit allows
	ticketWait      time.Duration // the p95 of the tickets' wait for a connection
	loginsEachEmail float64
}

// measure lets tickets need a third of the limit, while a campaign wants more than all of it. The first 20 s are for
// finding the limit.
func (l sharedLimit) measure(t *testing.T) limitUse {
	const (
		perSecond   = 10
		from, until = 20 * sec, 2 * time.Minute
	)
	steady := tickets(int(until/(300*ms)), 5)
	steady.Every = 300 * ms
	campaign := group{Name: "offer", Type: contract.Marketing, Emails: 1500, Domains: 5}
	w := run(t, loadDefaults(t), schedule{
		Processes: l.processes, Policy: delivery.AtLeastOnce, Customers: []group{campaign, steady},
		Behaviours: []behaviour{
			connectionLimits(l.connections)["421"],
			slowDot(time.Duration(l.connections) * sec / perSecond),
			{Until: forever, Action: delays, Stage: atAuth, Delay: l.login},
		},
	})
	var waits []time.Duration
	for _, e := range w.emails {
		if e.requested >= from {
			require.NotEmpty(t, e.attempts, e.recipient)
			waits = append(waits, e.attempts[0].from-e.requested)
		}
	}
	slices.Sort(waits)
	return limitUse{
		share:           float64(w.arrivedBy(until)-w.arrivedBy(from)) / (perSecond * (until - from).Seconds()),
		ticketWait:      waits[len(waits)*95/100],
		loginsEachEmail: float64(w.servers[primary].greeted) / float64(len(w.emails)),
	}
}

func median[T cmp.Ordered](runs []limitUse, of func(limitUse) T) T {
	var values []T
	for _, use := range runs {
		values = append(values, of(use))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// The Go scheduler orders the goroutines of one instant, so runs differ, and the test judges their median. With -v it
// prints the figures of "A backlog" in docs/system/delays.md.
func TestLongTheUseOfAConnectionLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	const (
		runs        = 5
		hostedLogin = 200 * ms
	)
	for _, c := range []struct {
		sharedLimit
		minShare float64
	}{
		{sharedLimit{connections: 3, processes: 1, login: hostedLogin}, 0.9},
		{sharedLimit{connections: 10, processes: 1, login: hostedLogin}, 0.9},
		// Processes pass connections back and forth, and each time costs a login.
		{sharedLimit{connections: 3, processes: 2, login: hostedLogin}, 0.5},
		{sharedLimit{connections: 10, processes: 2, login: hostedLogin}, 0.8},
		{sharedLimit{connections: 3, processes: 3}, 0.7},
		{sharedLimit{connections: 10, processes: 3}, 0.8},
	} {
		t.Run(fmt.Sprintf("%d connections/%d processes/login of %s", c.connections, c.processes, c.login), func(t *testing.T) {
			var uses []limitUse
			for range runs {
				uses = append(uses, c.measure(t))
			}
			share := median(uses, func(u limitUse) float64 { return u.share })
			t.Logf("the median run uses %.0f %% of the limit", 100*share)
			require.GreaterOrEqual(t, share, c.minShare)
			require.LessOrEqual(t, median(uses, func(u limitUse) time.Duration { return u.ticketWait }), 2500*ms, "tickets go first")
			require.Less(t, median(uses, func(u limitUse) float64 { return u.loginsEachEmail }), 0.25, "sessions are reused")
		})
	}
}
