package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

// sendRound grants all permits together after a wait. The server then replies at once, and the database takes 20 ms.
func (w *world) sendRound(permitWait time.Duration) (atOnce int) {
	w.sleep(permitWait)
	for len(w.dials)+len(w.asks) > 0 {
		if len(w.dials) > 0 {
			w.endDial(w.dials[0], provider.Accepted)
		} else {
			w.grant(0)
		}
	}
	assignments := slices.Clone(w.assignments)
	for _, t := range assignments {
		facts := t.Facts
		facts.Age = w.now - t.offeredAt
		w.claim(t, facts)
		w.reply(t, provider.Accepted)
	}
	w.sleep(20 * ms)
	for _, t := range assignments {
		w.endAssignment(t)
	}
	return len(assignments)
}

func TestALastingBacklogOfTicketsGrowsTheLaneAtAFastServer(t *testing.T) {
	for name, c := range map[string]struct {
		rank                  Rank
		emails, maxSize, want int
		permitWait            time.Duration
	}{
		"a lasting backlog":   {rank: Ticket, emails: 500, maxSize: 128, want: 32},
		"a short backlog":     {rank: Ticket, emails: 150, maxSize: 128, want: 8},
		"a lower maximum":     {rank: Ticket, emails: 500, maxSize: 12, want: 12},
		"it waits for tokens": {rank: Ticket, emails: 500, maxSize: 128, permitWait: 50 * ms, want: 8},
		"urgent emails":       {rank: Urgent, emails: 500, maxSize: 128, want: 8},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			cfg := laneConfig(primary)
			cfg.MinSize = 8
			cfg.MaxSize = c.maxSize
			cfg.AheadShare = 0 // a round has no followers
			l := w.addLane(cfg)
			for i := range c.emails {
				w.offer(l, Facts{Recipient: fmt.Sprintf("guest%d@example.test", i), Rank: c.rank})
			}
			peak := 0
			for len(w.entries) > 0 {
				peak = max(peak, w.sendRound(c.permitWait))
			}
			require.Equal(t, c.want, peak)
			w.sleep(2 * tidyEvery)
			require.Len(t, w.open, cfg.MinSize, "it shrinks afterwards")
		})
	}
}

// sendFor lets each claim take claimTime, and each reply serverTime. It returns the most connections that were open.
func (w *world) sendFor(d, claimTime, serverTime time.Duration) (peak int) {
	for until := w.now + d; w.now < until; w.sleep(ms) {
		for len(w.dials) > 0 {
			w.endDial(w.dials[0], provider.Accepted)
		}
		for len(w.asks) > 0 {
			w.grant(0)
		}
		for _, t := range slices.Clone(w.assignments) {
			switch {
			case !t.claimed && w.now >= t.assignedAt+claimTime:
				facts := t.Facts
				facts.Age = w.now - t.offeredAt
				w.claim(t, facts)
			case t.claimed && !t.awaitsTurn() && w.now >= t.attempt.claimedAt+serverTime:
				t.hasReplied = true
				w.step(func() { t.Replied(Reply{Result: provider.Accepted, ServerTime: serverTime}) })
				w.endAssignment(t)
			}
		}
		peak = max(peak, len(w.open))
	}
	return peak
}

func TestClaimsAheadChangeNoReasonToGrow(t *testing.T) {
	for name, c := range map[string]struct {
		rank                  Rank
		claimTime, serverTime time.Duration
		want                  int
	}{
		"a slow server":        {Urgent, 2 * ms, 20 * ms, 48},
		"a slow database":      {Urgent, 20 * ms, 20 * ms, 8},
		"a backlog of tickets": {Ticket, 20 * ms, 20 * ms, backlogSize},
	} {
		w := newWorld(t)
		cfg := laneConfig(primary)
		cfg.MinSize, cfg.MaxSize = 8, 48
		l := w.addLane(cfg)
		for i := range 600 {
			w.offer(l, Facts{Recipient: fmt.Sprintf("guest%d@example.test", i), Rank: c.rank})
		}
		w.sendFor(200*ms, 20*ms, 20*ms) // the lane has no reason to grow yet, and so has followers
		require.Equal(t, c.want, w.sendFor(sec, c.claimTime, c.serverTime), name)
	}
}
