package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

// failing lets some providers give one result to the recipients that begin with "bad".
func failing(result provider.Result, at ...string) providers {
	return func(name, recipient string) provider.Result {
		if strings.HasPrefix(recipient, "bad") && strings.Contains(strings.Join(at, " "), name) {
			return result
		}
		return provider.Accepted
	}
}

func TestWithoutABackupADeferralTripsNoBreakerAndMovesNobody(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	w.offerMany(l, "bad#@#.test", 20)
	w.offerMany(l, "bad#@one.test", 20)
	w.run(sec, failing(provider.Deferred, primary))
	require.Len(t, w.log, 40)
	require.Equal(t, 40, w.lostAttempts())
	require.False(t, w.failed[primary])
}

func TestWhatBothProvidersDeferSaysNothingAboutEither(t *testing.T) {
	for _, typos := range []string{"bad#@mial.test", "bad@#.test"} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary, backup))
		w.offerMany(l, typos, 10)
		w.run(time.Minute, failing(provider.Deferred, primary, backup))
		require.Equal(t, 10, w.lostAttempts(), "one for each, although both were asked")
		require.Len(t, w.log, 20)
		require.Empty(t, w.failed)
	}
}

func TestDeferralsThatTheBackupAcceptsFailThePrimaryUntilItAcceptsOrTheFailuresExpire(t *testing.T) {
	for name, recovers := range map[string]func(*world, *Lane){
		"an email": func(w *world, l *Lane) {
			w.offerMany(l, "good@example.test", 1)
			w.run(sec, allWork)
			require.Equal(t, 1, w.acceptedBy(primary))
		},
		"time": func(w *world, _ *Lane) { w.run(failureMemory, allWork) },
	} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary, backup))
		w.offerMany(l, "bad@#.test", 20)
		w.run(10*sec, failing(provider.Deferred, primary))
		require.Equal(t, 20, w.acceptedBy(backup))
		require.Zero(t, w.lostAttempts())
		require.True(t, w.failed[primary])
		recovers(w, l)
		require.False(t, w.failed[primary], name)
	}
}

func TestAnOutageCostsNoAttemptAndKeepsNoEntryForTenMinutes(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	w.offerMany(l, "c#@example.test", 30)
	down := func(string, string) provider.Result { return provider.NoConnection }
	w.run(8*time.Minute, down)
	require.True(t, w.paused[l])
	require.Len(t, w.entries, 30)
	require.Less(t, len(w.log), 8*60/3, "about one dial in 4 s")
	w.run(2*time.Minute, down)
	require.Empty(t, w.entries)
	require.Zero(t, w.lostAttempts())
	w.run(maxShortPause+sec, allWork)
	require.False(t, w.paused[l], "a login has ended the pause, without any email")
}

func TestOnlyARejectedLoginIsProbedRarely(t *testing.T) {
	for result, most := range map[provider.Result]int{provider.LoginRejected: 10, provider.Unavailable: 60} {
		w := newWorld(t)
		w.offerMany(w.addLane(laneConfig(primary)), "c#@example.test", 1)
		logins := 0
		w.run(2*time.Minute, func(string, string) provider.Result {
			logins++
			return result
		})
		require.InDelta(t, most*3/4, logins, float64(most/4+1))
	}
}

func TestAHangingDialHoldsNoEmail(t *testing.T) {
	w := newWorld(t)
	w.offerMany(w.addLane(laneConfig(primary, backup)), "c#@example.test", 5)
	silent := func(name, _ string) provider.Result {
		if name == primary {
			return provider.NoSession
		}
		return provider.Accepted
	}
	w.run(stallTimeout-10*ms, silent)
	require.Empty(t, w.assignments)
	require.Empty(t, w.log)
	w.run(sec, silent)
	require.Equal(t, 5, w.acceptedBy(backup))
}

func TestATroubledDomainHoldsUpNoOther(t *testing.T) {
	for _, result := range []provider.Result{provider.Throttled, provider.Rejected, provider.Silent, provider.Lost, provider.NoSession} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		w.offerMany(l, "bad#@one.test", 40)
		w.run(7*sec, failing(result, primary))
		require.LessOrEqual(t, len(l.waiting), l.Keep+1, "result %d: the rest is postponed", result)
		w.offerMany(l, "good@other.test", 1)
		w.run(100*ms, failing(result, primary))
		require.Equal(t, 1, w.acceptedBy(primary), "result %d", result)
	}
}

func TestATrippedDomainIsProbedWithItsNewestEmail(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	w.offerMany(l, "bad#@one.test", 40)
	w.run(time.Minute, failing(provider.Rejected, primary))
	w.offerMany(l, "good@one.test", 1)
	w.run(maxShortPause+100*ms, failing(provider.Rejected, primary))
	require.Equal(t, 1, w.acceptedBy(primary))
}

func TestABriefTroublePostponesNothing(t *testing.T) {
	w := newWorld(t)
	w.offerMany(w.addLane(laneConfig(primary)), "bad#@one.test", 40)
	w.run(2*sec, failing(provider.Throttled, primary))
	w.run(4*sec, allWork)
	require.Equal(t, 40, w.acceptedBy(primary))
	require.Zero(t, w.postponed())
}

func TestOnlyAnEmailThatIsRefusedWhileOthersPassLosesAttempts(t *testing.T) {
	for name, c := range map[string]struct {
		result     provider.Result
		othersPass bool
		refusals   int // until it costs an attempt; 0: it never does
	}{
		"throttled while others pass": {provider.Throttled, true, strikesToBlame + 1},
		"rejected while others pass":  {provider.Rejected, true, 2},
		"throttled while none passes": {provider.Throttled, false, 0},
		"rejected while none passes":  {provider.Rejected, false, 0},
	} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		refusals := 0
		for w.lostAttempts() == 0 && refusals < 20 {
			if len(w.entries) == 0 {
				w.offerMany(l, "bad@example.test", 1)
			}
			for refusals == w.count(func(o outcome) bool { return o.result == c.result }) {
				w.run(10*ms, failing(c.result, primary))
			}
			refusals++
			if c.othersPass {
				w.offerMany(l, "good@example.test", 1)
			}
			w.run(40*ms, failing(c.result, primary))
		}
		require.Equal(t, c.refusals, refusals%20, name)
	}
}

func TestACampaignThatPassesCountsAgainstARefusedTicketButNotTheReverse(t *testing.T) {
	for _, refusal := range []provider.Result{provider.Throttled, provider.Rejected} {
		for _, campaignIsRefused := range []bool{false, true} {
			w := newWorld(t)
			refused := laneConfig(primary)
			refused.Campaigns = campaignIsRefused
			passing := laneConfig(primary)
			passing.Campaigns = !campaignIsRefused
			refusedLane := w.addLane(refused)
			passingLane := w.addLane(passing)
			for range 600 {
				if len(w.entries) == 0 {
					w.offerMany(refusedLane, "bad@example.test", 1)
				}
				w.offerMany(passingLane, "good@example.test", 1)
				w.run(100*ms, failing(refusal, primary))
			}
			require.Equal(t, 600, w.acceptedBy(primary))
			require.Equal(t, !campaignIsRefused, w.lostAttempts() > 0, "result %d, of a campaign: %t", refusal, campaignIsRefused)
		}
	}
}

func TestACampaignsFailuresDoNotHoldTickets(t *testing.T) {
	w := newWorld(t)
	campaigns := laneConfig(primary)
	campaigns.Campaigns = true
	offers, tickets := w.addLane(campaigns), w.addLane(laneConfig(primary))
	w.offerMany(offers, "bad@#.test", 40)
	w.run(time.Minute, failing(provider.Rejected, primary))
	require.True(t, w.paused[offers])
	require.Less(t, len(w.log), 12, "it is probed rarely, and not postponed")
	w.offerMany(tickets, "good@example.test", 1)
	w.run(100*ms, failing(provider.Rejected, primary))
	require.Equal(t, 1, w.acceptedBy(primary))
}

func TestEntriesStartByRankAndThenByArrival(t *testing.T) {
	w := newWorld(t)
	cfg := laneConfig(primary)
	cfg.MinSize = 1
	cfg.MaxSize = 1
	l := w.addLane(cfg)
	for _, facts := range []Facts{{Recipient: "4@x", Rank: Transactional}, {Recipient: "2@x", Rank: Ticket}, {Recipient: "3@x", Rank: Ticket}, {Recipient: "1@x"}} {
		w.offer(l, facts)
	}
	w.run(sec, allWork)
	var order []string
	for _, o := range w.log {
		order = append(order, o.recipient)
	}
	require.Equal(t, []string{"1@x", "2@x", "3@x", "4@x"}, order)
}

func TestAMessageThatIsOfferedAgainKeepsItsTimeLimit(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	w.step(func() { w.entries = append(w.entries, l.Offer(Facts{}, l.MaxWait-time.Minute, nil)) })
	w.run(time.Minute+tidyEvery, func(string, string) provider.Result { return provider.NoSession })
	require.Equal(t, 1, w.postponed())
}

func TestAnIdleConnectionIsUsedBeforeADial(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	for range 5 {
		w.offerMany(l, "c#@example.test", 1)
		w.run(100*ms, allWork)
	}
	require.Equal(t, 5, w.acceptedBy(primary))
	require.Len(t, w.open, 1)
}

func TestACampaignStartsSlowly(t *testing.T) {
	w := newWorld(t)
	cfg := laneConfig(primary)
	cfg.Campaigns = true
	l := w.addLane(cfg)
	w.offerMany(l, "c#@example.test", 100)
	for w.acceptedBy(primary) < 50 {
		w.run(10*ms, allWork)
		require.LessOrEqual(t, len(w.assignments)-l.upstreams[0].extra, cfg.MinSize+w.acceptedBy(primary)/4)
	}
	require.Len(t, w.open, cfg.MaxSize)
}

func TestOnlyWhatExceedsTheWindowIsPostponed(t *testing.T) {
	for offered, postponed := range map[int]int{30: 0, 30 + 2*maxPostponing: 2 * maxPostponing} {
		w := newWorld(t)
		cfg := laneConfig(primary)
		cfg.Window = 30
		l := w.addLane(cfg)
		w.offerMany(l, "bad#@one.test", offered)
		w.run(8*sec, failing(provider.Throttled, primary))
		require.InDelta(t, postponed, w.postponed(), float64(postponed/4))
	}
}

func TestAnEntryOfATrippedDomainDoesNotLookLostToTheSweeper(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	l.Keep = 100
	w.offerMany(l, "bad#@one.test", 60)
	w.run(time.Minute-sec, failing(provider.Rejected, primary))
	require.Zero(t, w.postponed())
	w.run(2*sec, failing(provider.Rejected, primary))
	require.Empty(t, w.entries)
}

func TestAClaimIsGivenBackOnlyAfterThreeRecipientsOfItsDomainHaveFailed(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	for i := range 4 {
		w.offer(l, Facts{}) // a chunk names no recipient
		for len(w.assignments) == 0 {
			if len(w.dials) > 0 {
				w.endDial(w.dials[0], provider.Accepted)
			}
			w.grant(0)
		}
		assignment := w.assignments[0]
		w.sleep(ms)
		w.claim(assignment, Facts{Recipient: fmt.Sprint(i, "@one.test"), Domain: "one.test"})
		require.Equal(t, i == 3, assignment.record != nil, "email %d", i)
		if assignment.record == nil {
			w.reply(assignment, provider.Rejected)
		}
		w.endAssignment(assignment)
	}
}

// Office 365 greets every connection, and refuses the emails above its limit.
func TestALaneAtItsLimitTriesOneMoreConnectionAtATime(t *testing.T) {
	w := newWorld(t)
	cfg := laneConfig(primary)
	cfg.MinSize = cfg.MaxSize
	w.offerMany(w.addLane(cfg), "c#@#.test", 40)
	w.run(20*ms, func(_, recipient string) provider.Result {
		if recipient == "" {
			return provider.Accepted
		}
		return provider.NoSession
	})
	for _, assignment := range slices.Clone(w.assignments[3:]) {
		w.reply(assignment, provider.Crowded)
		w.endAssignment(assignment)
	}
	w.run(500*ms, func(_, recipient string) provider.Result {
		if recipient == "" {
			return provider.Accepted
		}
		return provider.NoSession
	})
	require.Len(t, w.open, 4)
}

func TestASessionFromBeforeARejectedLoginDoesNotEndThePause(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	w.offerMany(l, "slow@example.test", 1)
	w.run(100*ms, func(_, recipient string) provider.Result {
		if recipient == "" {
			return provider.Accepted
		}
		return provider.NoSession
	})
	w.offerMany(l, "c#@example.test", 1)
	w.endDial(w.dials[0], provider.LoginRejected)
	w.run(100*ms, allWork)
	require.Equal(t, 1, w.acceptedBy(primary))
	require.True(t, w.paused[l])
	w.run(2*sec, allWork)
	require.False(t, w.paused[l], "a login has ended it")
}

func TestOneDomainThatBothProvidersRefuseFailsNeither(t *testing.T) {
	for _, result := range []provider.Result{provider.Throttled, provider.Rejected} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary, backup))
		for i := range 40 {
			w.offerMany(l, fmt.Sprint("bad", i, "@one.test"), 1)
			w.offerMany(l, "good@other.test", 1)
			w.run(2*sec, failing(result, primary, backup))
		}
		require.Positive(t, w.count(func(o outcome) bool { return o.provider == backup }))
		require.Empty(t, w.failed, "result %d", result)
	}
}

func TestALaneWithAWorkingConnectionTakesAnotherOnesOnlyAfterASecond(t *testing.T) {
	w := newWorld(t)
	tickets := w.addLane(laneConfig(primary))
	w.offerMany(tickets, "c#@example.test", 2)
	w.endDial(w.dials[0], provider.Accepted)
	w.grant(0)
	w.endDial(w.dials[0], provider.Crowded)
	require.Zero(t, w.s.Provider(primary).need(nil))
	w.sleep(lateAfter)
	require.Equal(t, needs[Ticket]+1, w.s.Provider(primary).need(nil))
}

func TestAProcessYieldsConnectionsOnlyWhileThatHelps(t *testing.T) {
	for _, helps := range []bool{true, false} {
		w := newWorld(t)
		cfg := laneConfig(primary)
		cfg.MaxSize = cfg.MinSize
		l := w.addLane(cfg)
		peers := Peers{Open: 1, OpenInNeed: 1, Need: needOf(Urgent, 1)}
		for range 10 {
			w.offerMany(l, "c#@example.test", 20)
			if helps {
				peers.Open++
				peers.OpenInNeed++
			}
			w.step(func() { w.s.Provider(primary).PeersChanged(peers) })
			w.run(sec, allWork)
		}
		require.Equal(t, helps, len(w.entries) > 0, "its own tickets wait")
	}
}

func TestThrottlesAndFailuresOfADomainCutNoLaneOff(t *testing.T) {
	for recipients, result := range map[string]provider.Result{"bad@#.test": provider.Throttled, "bad#@one.test": provider.Rejected, "bad#@#.test": provider.Deferred} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		w.offerMany(l, recipients, 20)
		w.run(20*sec, failing(result, primary))
		require.False(t, l.Reachability().CutOff, "result %d", result)
	}
}

// An HTTP provider has no login.
func TestAWithdrawnLaneWithoutLoginsProbesWithOneEmail(t *testing.T) {
	w := newWorld(t)
	cfg := laneConfig(primary)
	cfg.LoginProbes = false
	l := w.addLane(cfg)
	wrongKey := failing(provider.LoginRejected, primary)
	w.offerMany(l, "bad#@example.test", 10)
	w.run(5*sec, wrongKey)
	w.step(func() { l.SetWithdrawn(true) })
	for _, answer := range []providers{wrongKey, allWork} {
		w.run(100*ms, wrongKey)
		require.Empty(t, w.entries)
		require.False(t, l.Reachability().WantsEmail, "its backoff is not over")
		w.run(40*sec, wrongKey)
		require.True(t, l.Reachability().WantsEmail)
		w.log = nil
		w.offerMany(l, "bad#@example.test", 3)
		w.run(sec, answer)
		require.Equal(t, 1, w.count(func(o outcome) bool { return o.provider == primary }))
		require.Zero(t, w.lostAttempts())
	}
	require.False(t, l.Reachability().CutOff)
}

func TestARejectedSenderIsNotBlamedOnAProcessBecauseOthersAreConnected(t *testing.T) {
	for _, peers := range []Peers{{}, {Open: 1}} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		w.step(func() { w.s.Provider(primary).PeersChanged(peers) })
		w.offerMany(l, "bad@#.test", 20)
		w.run(5*sec, failing(provider.Rejected, primary))
		require.Equal(t, Reachability{CutOff: true}, l.Reachability())
	}
}

// An HTTP provider breaks off its requests when it goes down, and then refuses connections.
func TestAnOutageThatBeginsWithLostRepliesEndsWithTheNextProbe(t *testing.T) {
	for outage := 3 * sec; outage < 6*sec; outage += 300 * ms {
		w := newWorld(t)
		cfg := laneConfig(primary)
		cfg.LoginProbes = false
		l := w.addLane(cfg)
		w.offerMany(l, "bad#@one.test", 3)
		w.run(100*ms, failing(provider.Lost, primary))
		w.offerMany(l, "guest#@one.test", 10)
		w.run(outage, func(_, recipient string) provider.Result {
			if recipient == "" {
				return provider.Accepted // it connects only with a request
			}
			return provider.NoConnection
		})
		w.run(2*sec, allWork)
		require.Equal(t, 10, w.acceptedBy(primary), "after an outage of %s", outage)
		require.Zero(t, w.postponed())
	}
}

func TestAProbeThatIsNotGreetedBesideAConnectedPeerEndsThePause(t *testing.T) {
	for peersOpen, staysPaused := range map[int]bool{0: true, 3: false} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		w.offerMany(l, "c#@#.test", 3)
		w.run(20*sec, func(string, string) provider.Result { return provider.Unavailable })
		require.True(t, w.paused[l])
		w.step(func() { w.s.Provider(primary).PeersChanged(Peers{Open: peersOpen}) })
		w.run(maxShortPause+2*lateAfter, func(string, string) provider.Result { return provider.NoSession })
		require.Equal(t, staysPaused, w.paused[l], "the peers have %d connections", peersOpen)
		require.Equal(t, staysPaused, w.s.Provider(primary).need(nil) == 0, "the peers have %d connections", peersOpen)
	}
}

func TestAConnectionIsKeptForASlowGreetingButNotForItsTimeInAQueue(t *testing.T) {
	for wasFreed, wantOpen := range map[bool]int{false: 1, true: 0} {
		w := newWorld(t)
		l := w.addLane(laneConfig(primary))
		w.offerMany(l, "a#@#.test", 1)
		w.sleep(10 * ms) // the fastest dial
		w.run(sec, allWork)
		shared := w.s.Provider(primary)
		w.step(func() { shared.PeersChanged(Peers{Open: 2, Need: 1}) })
		require.Empty(t, w.open)
		w.step(func() { shared.PeersChanged(Peers{Open: 3}) })

		w.offerMany(l, "b#@#.test", 1)
		w.sleep(8 * sec)
		w.endDial(w.dials[0], provider.Accepted)
		w.run(100*ms, func(_, recipient string) provider.Result {
			if recipient == "" {
				return provider.NoSession
			}
			return provider.Accepted
		})
		require.Len(t, w.open, 1)
		peers := Peers{Open: 3, Need: 1}
		if wasFreed {
			peers.Open--
		}
		w.step(func() { shared.PeersChanged(peers) })
		w.sleep(100 * ms)
		require.Len(t, w.open, wantOpen, "a peer has freed a connection: %v", wasFreed)
	}
}

func TestAFullLinkThatYieldsProbesOnlyAfterAPause(t *testing.T) {
	w := newWorld(t)
	u := w.addLane(laneConfig(primary)).upstreams[0]
	w.step(func() {
		for !u.isFull() {
			u.beginDial(forProbe)
		}
	})
	w.endDial(w.dials[0], provider.Accepted)
	w.sleep(ms)
	w.step(func() {
		u.health.breaker.fail(w.now, failure{result: provider.Unavailable, cause: errFailed, began: w.now}, "")
	})
	w.sleep(2 * sec)

	w.step(func() { u.Provider.PeersChanged(Peers{Need: needs[Urgent]}) })
	w.step(func() {})
	require.Empty(t, u.dials, "the connection is for the other process")
	w.sleep(sec)
	require.NotEmpty(t, u.dials)
}

func TestTheProbesOfAThrottledDomainLeavePermitsToOtherEmails(t *testing.T) {
	w := newWorld(t)
	l := w.addLane(laneConfig(primary))
	throttlesOneDomain := failing(provider.Throttled, primary)
	w.offerMany(l, "bad#@one.test", 100)
	w.run(6*sec, throttlesOneDomain)
	w.offerMany(l, "guest@#.test", 5)
	// A permit comes as rarely as a probe. One comes while the first failed probe has closed the old connections.
	for range 2*5 + 1 {
		w.sleep(3 * sec)
		for _, c := range slices.Clone(w.dials) {
			w.endDial(c, provider.Accepted)
		}
		w.grant(0)
		for len(w.assignments) > 0 {
			w.advance(w.assignments[0], throttlesOneDomain)
		}
	}
	require.Equal(t, 5, w.acceptedBy(primary))
}
