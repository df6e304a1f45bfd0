package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/provider"
)

// TestAnyOrderOfEvents replays exactly with the seed that a failure prints.
func TestAnyOrderOfEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		names := []string{primary, backup}[:rapid.IntRange(1, 2).Draw(t, "providers")]
		mixed, campaigns := laneConfig(names...), laneConfig(primary)
		campaigns.Campaigns = true
		mixed.LoginProbes = rapid.Bool().Draw(t, "probes")
		campaigns.LoginProbes = mixed.LoginProbes
		lanes := []*Lane{w.addLane(mixed), w.addLane(mixed), w.addLane(campaigns)}
		if rapid.Bool().Draw(t, "saturated") { // so that emails are claimed ahead
			w.offerMany(lanes[0], "early#@0", 40)
			w.run(time.Duration(rapid.IntRange(5, 12).Draw(t, "rounds"))*10*ms, allWork)
		}
		for range rapid.IntRange(1, 400).Draw(t, "events") {
			w.happen(t, lanes)
			w.requireNoEntryCouldStart()
			w.requireFewFollowers()
			w.requireTimers(t)
		}

		w.step(func() { w.s.Provider(primary).PeersChanged(Peers{}) })
		for _, l := range lanes {
			w.step(func() { l.SetWithdrawn(false) })
		}
		w.run(time.Minute, allWork)
		require.Empty(t, w.entries, "all providers have worked for a minute")
		w.run(failureMemory+tidyEvery, allWork)
		require.False(t, w.failed[primary] || w.failed[backup], "a breaker has not forgotten its failures")
	})
}

var (
	dialResults  = []provider.Result{provider.Accepted, provider.Accepted, provider.Accepted, provider.NoConnection, provider.Crowded, provider.Unavailable, provider.TLSRejected, provider.LoginRejected, provider.Throttled}
	emailResults = []provider.Result{provider.Accepted, provider.Permanent, provider.Deferred, provider.Throttled, provider.Rejected, provider.Silent, provider.Lost, provider.Crowded, provider.Unavailable, provider.TLSRejected, provider.LoginRejected, provider.NoSession}
)

// happen draws one of the events that are possible now.
func (w *world) happen(t *rapid.T, lanes []*Lane) {
	possible := []func(){
		func() { w.sleep(rapid.SampledFrom([]time.Duration{ms, 100 * ms, sec, 6 * sec}).Draw(t, "sleep")) },
		func() { w.offerAny(t, rapid.SampledFrom(lanes).Draw(t, "lane")) },
		func() { w.changeSurroundings(t) },
	}
	for i := range w.asks {
		possible = append(possible, func() { w.grant(i) })
	}
	for _, c := range w.dials {
		possible = append(possible, func() { w.endDial(c, rapid.SampledFrom(dialResults).Draw(t, "dial")) })
	}
	for _, assignment := range w.assignments {
		possible = append(possible, func() { w.advanceAnyhow(t, assignment) })
	}
	possible[len(possible)-1-rapid.IntRange(0, len(possible)-1).Draw(t, "event")]()
}

func (w *world) offerAny(t *rapid.T, l *Lane) {
	for range rapid.IntRange(1, 6).Draw(t, "emails") {
		facts := Facts{
			Recipient: fmt.Sprint(rapid.IntRange(0, 9).Draw(t, "name"), "@", rapid.IntRange(0, 3).Draw(t, "domain")),
			Rank:      rapid.SampledFrom([]Rank{Ticket, Urgent}).Draw(t, "rank"),
			Age:       rapid.SampledFrom([]time.Duration{0, time.Hour}).Draw(t, "age"),
		}
		if l.Campaigns {
			facts.Rank = Marketing
		}
		w.offer(l, facts)
	}
}

func (w *world) changeSurroundings(t *rapid.T) {
	switch rapid.IntRange(0, 3).Draw(t, "change") {
	case 0:
		if len(w.open) > 0 {
			w.step(rapid.SampledFrom(w.open).Draw(t, "connection").Ended)
		}
	case 1:
		order := rapid.SampledFrom([][]string{{primary, backup}, {primary}, {backup}, {backup, primary}}).Draw(t, "order")
		w.step(func() { w.s.Order(order, 5*time.Minute) })
	case 2:
		l := rapid.SampledFrom(w.s.lanes).Draw(t, "lane")
		w.step(func() { l.SetWithdrawn(l.isCutOff() && !l.withdrawn) })
	default:
		open, need := rapid.IntRange(0, 2).Draw(t, "open"), rapid.IntRange(0, 6).Draw(t, "need")
		w.step(func() { w.s.Provider(primary).PeersChanged(Peers{Open: open, OpenInNeed: open, Need: need}) })
	}
}

func (w *world) advanceAnyhow(t *rapid.T, assignment *assignment) {
	switch {
	case assignment.Connection == nil, assignment.record != nil:
		w.advance(assignment, allWork)
	case !assignment.claimed:
		facts := assignment.Facts
		switch rapid.IntRange(0, 9).Draw(t, "row") {
		case 7:
			facts.BoundTo = new(rapid.SampledFrom(assignment.lane.Providers).Draw(t, "bound"))
		case 8:
			facts.BackupRejected = true
		case 9: // the claim is refused
			w.endAssignment(assignment)
			return
		}
		w.claim(assignment, facts)
	case assignment.awaitsTurn(), assignment.isRecalled():
		w.advance(assignment, allWork)
	case !assignment.committed && !assignment.aborted && rapid.Bool().Draw(t, "commits"):
		assignment.committed = true
		w.step(assignment.Committed)
	default:
		w.reply(assignment, rapid.SampledFrom(emailResults).Draw(t, "reply"))
	}
}

// requireNoEntryCouldStart: an entry that may use an upstream with capacity waits only for a permit or a connection.
// These must have been requested, unless the upstream is at its limit of connections. Then the upstream has a timer, or
// an attempt that probes that limit.
func (w *world) requireNoEntryCouldStart() {
	for _, l := range w.s.lanes {
		for _, u := range l.upstreams {
			mayStart := func(e *Entry) bool {
				return slices.Contains(u.probeEntries, e) || (!u.health.isTrippedFor(e) && e.isDue(u))
			}
			if u.freeCapacity() <= 0 || !slices.ContainsFunc(l.waiting, mayStart) {
				continue
			}
			asked := slices.ContainsFunc(w.asks, func(a RequestPermit) bool { return a.Upstream == u })
			dialled := slices.ContainsFunc(w.dials, func(c *Connection) bool { return c.Upstream == u })
			isLimited := u.limit.state == limited
			redials := (isLimited && w.wakeAt <= u.limit.redialAt) || (u.share.state == yielding && u.open > 0)
			testsLimit := isLimited && slices.ContainsFunc(w.assignments, func(t *assignment) bool {
				if t.Upstream != u || t.Connection == nil {
					return false
				}
				isAboveLimit := !t.Connection.session.isProven() && t.Connection.number > u.limit.proven
				return isAboveLimit || t.Connection.session.hasEnded()
			})
			require.True(w.t, asked || (len(u.idle) == 0 && (dialled || redials || testsLimit || u.isFull())), "an entry could start")
		}
	}
}

// requireFewFollowers: no follower waits for a second, and a lane holds at most twice the claims of its connections.
func (w *world) requireFewFollowers() {
	claims := map[*Upstream]int{}
	for _, t := range w.assignments {
		require.False(w.t, t.awaitsTurn() && w.now >= t.assignedAt+slowAfter, "a follower still waits")
		if t.Connection != nil {
			claims[t.Upstream]++
		}
	}
	for u, n := range claims {
		require.LessOrEqual(w.t, n-len(u.attempts), u.Lane.MaxSize+u.Lane.SlowSends)
	}
}

// requireTimers: a tripped breaker ages, and nothing is overslept, because a step before the timer has nothing to do.
func (w *world) requireTimers(t *rapid.T) {
	require.LessOrEqual(t, w.wakeAt, w.now+tidyEvery)
	if rapid.IntRange(0, 9).Draw(t, "sleeps") == 9 {
		w.now = w.wakeAt - 1
		for _, c := range w.step(func() {}) {
			_, isReport := c.(UsageChanged)
			require.True(t, isReport, "%T was due before the timer", c)
		}
	}
}
