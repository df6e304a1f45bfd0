package scheduler

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

// saturate returns a lane whose four connections have each had an email accepted, and now send the next one.
func saturate(t *testing.T, change func(*LaneConfig)) (*world, *Lane) {
	w := newWorld(t)
	cfg := laneConfig(primary)
	cfg.MinSize, cfg.MaxSize = 4, 4
	change(&cfg)
	l := w.addLane(cfg)
	w.offerMany(l, "first#@example.test", 4)
	w.run(100*ms, allWork)
	w.offerMany(l, "c#@#.test", 20)
	w.claimAll()
	return w, l
}

func asItIs(*LaneConfig) {}

// claimAll grants and claims what it can, and no server replies.
func (w *world) claimAll() {
	for {
		unclaimed := slices.IndexFunc(w.assignments, func(t *assignment) bool { return !t.claimed })
		switch {
		case len(w.asks) > 0:
			w.grant(0)
		case unclaimed >= 0:
			w.claim(w.assignments[unclaimed], w.assignments[unclaimed].Facts)
		default:
			return
		}
	}
}

func (w *world) followers() []*assignment {
	return slices.DeleteFunc(slices.Clone(w.assignments), func(t *assignment) bool { return !t.awaitsTurn() })
}

func (w *world) recalls() (reasons []Reason) {
	for _, t := range w.assignments {
		if t.isRecalled() {
			reasons = append(reasons, t.turn.Recall)
		}
	}
	return reasons
}

// firstPair returns the holder and the follower of one connection.
func (w *world) firstPair() (holder, follower *assignment) {
	users := w.usersOf(w.followers()[0].Connection)
	return users[0], users[1]
}

func TestASaturatedLaneClaimsItsShareAhead(t *testing.T) {
	for share, want := range map[float64]int{0: 0, 0.25: 1, 1: 4} {
		w, _ := saturate(t, func(cfg *LaneConfig) { cfg.AheadShare = share })
		require.Len(t, w.followers(), want)
		require.Len(t, w.assignments, 4+want)
	}
}

func TestNothingIsClaimedAheadWhileTheLaneCanOpenAConnection(t *testing.T) {
	w, _ := saturate(t, func(cfg *LaneConfig) { cfg.MinSize, cfg.MaxSize = 6, 6 })
	require.Empty(t, w.followers())
	for _, dial := range slices.Clone(w.dials) {
		w.endDial(dial, provider.Crowded)
	}
	w.claimAll()
	require.Len(t, w.followers(), 4, "the provider allows no more")
}

func TestNothingIsClaimedAheadWhileTheLaneGrows(t *testing.T) {
	w, _ := saturate(t, func(cfg *LaneConfig) { cfg.Campaigns, cfg.MaxSize = true, 8 })
	w.endDial(w.dials[0], provider.Accepted)
	w.claimAll()
	require.Len(t, w.assignments, 5)
	require.Empty(t, w.followers())
}

func TestNothingIsClaimedAheadWhileAnAttemptIsSlow(t *testing.T) {
	w, l := saturate(t, asItIs)
	slow := w.assignments[0].Recipient
	w.offerMany(l, "more#@example.test", 600)
	w.run(slowAfter+100*ms, func(_, recipient string) provider.Result {
		if recipient == slow {
			return provider.NoSession
		}
		return provider.Accepted
	})
	w.claimAll()
	require.NotEmpty(t, l.waiting)
	require.Empty(t, w.followers())
}

func TestNothingIsClaimedAheadWithoutAPermit(t *testing.T) {
	w, _ := saturate(t, asItIs)
	holder, follower := w.firstPair()
	w.reply(holder, provider.Accepted)
	w.endAssignment(holder)
	require.Len(t, w.asks, 1)
	require.Equal(t, []*assignment{follower}, w.usersOf(follower.Connection))
}

func TestAFollowerBeginsWithTheReplyAndTheNextOneWaitsForTheOutcome(t *testing.T) {
	w, _ := saturate(t, asItIs)
	holder, follower := w.firstPair()
	w.reply(holder, provider.Accepted)
	require.Equal(t, &Turn{Entry: follower.Entry}, follower.turn)
	w.claimAll()
	require.Len(t, w.assignments, 8, "a kill would leave more than twice the connections unresolved")
	w.endAssignment(holder)
	w.claimAll()
	require.Len(t, w.usersOf(follower.Connection), 2)
}

func TestOnlyAQuickConnectionGetsAFollower(t *testing.T) {
	w, _ := saturate(t, asItIs)
	holder, follower := w.firstPair()
	w.sleep(quickWithin)
	w.reply(holder, provider.Accepted)
	w.endAssignment(holder)
	w.claimAll()
	require.Equal(t, []*assignment{follower}, w.usersOf(follower.Connection))
}

func TestWhatAReplyMeansForTheFollower(t *testing.T) {
	for _, c := range []struct {
		result               provider.Result
		afterDot, isRecalled bool
	}{
		{provider.Accepted, true, false},
		{provider.Permanent, false, false},
		{provider.Permanent, true, true},
		{provider.Deferred, false, true},
		{provider.Deferred, true, true},
		{provider.Throttled, false, true},
		{provider.Lost, true, true},
		{provider.NoSession, true, true},
	} {
		w, _ := saturate(t, asItIs)
		holder, follower := w.firstPair()
		if c.afterDot {
			w.step(holder.Committed)
		}
		w.reply(holder, c.result)
		require.Equal(t, c.isRecalled, follower.isRecalled(), "%+v", c)
		require.Len(t, w.followers(), 3, "the other connections go on: %+v", c)
		w.endAssignment(holder)
		w.claimAll()
		require.Equal(t, c.result == provider.Accepted, len(w.usersOf(follower.Connection)) == 2, "only a 250 lets another email follow: %+v", c)
	}
}

func TestNothingIsClaimedAheadUntilASuccessFollowsAFailure(t *testing.T) {
	w, _ := saturate(t, asItIs)
	quick, next := w.firstPair()
	w.reply(quick, provider.Accepted)
	w.sleep(ms)
	failing, recalled := w.firstPair()
	w.reply(failing, provider.Accepted)
	w.endAssignment(failing)
	recalled.attempt.began = w.now // later than each success
	w.reply(recalled, provider.Throttled)
	w.endAssignment(quick)
	w.claimAll()
	require.Equal(t, []*assignment{next}, w.usersOf(next.Connection))
}

func TestAllFollowersAreRecalled(t *testing.T) {
	for _, c := range []struct {
		name   string
		reason Reason
		event  func(*world, *Lane)
	}{
		{"at a stop", LaneStopped, func(w *world, l *Lane) { w.step(l.Stop) }},
		{"after a second", HolderSlow, func(w *world, _ *Lane) { w.sleep(slowAfter) }},
		{"at a suspension", LanePaused, func(w *world, _ *Lane) {
			for _, f := range w.followers() {
				w.step(f.Recall)
			}
		}},
	} {
		w, l := saturate(t, asItIs)
		w.sleep(slowAfter / 2)
		require.Empty(t, w.recalls())
		c.event(w, l)
		require.Equal(t, slices.Repeat([]Reason{c.reason}, 4), w.recalls(), c.name)
	}
}

func TestAPauseOfTheProviderRecallsTheFollowersOfOtherConnections(t *testing.T) {
	for name, c := range map[string]struct {
		isSMTP bool
		result provider.Result
	}{"a rejected login": {true, provider.LoginRejected}, "the throttle of an API": {false, provider.Throttled}} {
		w, _ := saturate(t, func(cfg *LaneConfig) { cfg.LoginProbes = c.isSMTP })
		holder, _ := w.firstPair()
		w.reply(holder, c.result)
		require.Equal(t, []Reason{HolderFailed, LanePaused, LanePaused, LanePaused}, w.recalls(), name)
	}
}

func TestAProcessThatWasPausedRecallsAlthoughTheReplyIsThere(t *testing.T) {
	w, _ := saturate(t, asItIs)
	holder, follower := w.firstPair()
	w.now += slowAfter
	w.reply(holder, provider.Accepted)
	require.Equal(t, HolderSlow, follower.turn.Recall)
}

func TestNothingIsClaimedAheadWhileAMoreUrgentProcessNeedsAConnection(t *testing.T) {
	w, _ := saturate(t, asItIs)
	w.step(func() { w.s.Provider(primary).PeersChanged(Peers{Need: needOf(Urgent, 0)}) })
	holder, follower := w.firstPair()
	w.reply(holder, provider.Accepted)
	w.endAssignment(holder)
	w.claimAll()
	w.reply(follower, provider.Accepted)
	w.endAssignment(follower)
	require.NotContains(t, w.open, follower.Connection)
}
