package budget

import (
	"context"
	"time"

	"mailproof/system/internal/connlimit"
	"mailproof/system/retry"
)

// refusalsToLimit is how many dials in a row must fail without a reason before a limit is learned.
// A network loses single connections too, and a busy server greets some of them late.
const refusalsToLimit = 3

// account is the budget as the sender of one request sees it.
type account struct {
	*Budget
	place *Place
}

// diagnosis is the state of one call of Diagnose. Times are by the process's clock.
type diagnosis struct {
	connlimit.Refusal
	account
	began   time.Duration
	since   time.Duration // from when an accepted email shows a limit
	working int           // the most connections that were open meanwhile
}

// Diagnose implements [connlimit.Account]. If the other connections carry no email, it closes them.
func (a account) Diagnose(ctx context.Context, r connlimit.Refusal) connlimit.Cause {
	d := diagnosis{Refusal: r, account: a, began: a.clock()}
	if r.Silent {
		a.addOverdue(1)
		defer a.addOverdue(-1)
	}
	cause, final := d.look()
	for !final && a.clock() < max(d.began, d.since)+sessionWait && retry.Sleep(ctx, sessionPoll) == nil {
		if r.HasSpare != nil && r.HasSpare() {
			return connlimit.Vacated
		}
		cause, final = d.look()
	}
	if !final && cause == connlimit.Undecided && ctx.Err() == nil {
		a.closeIdle(nil)
		cause, _ = d.look()
	}
	if cause == connlimit.Limit {
		_ = retry.Sleep(ctx, sessionPoll) // until the limit is in the view
	}
	return cause
}

func (b *Budget) addOverdue(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sessions.overdue += n
}

// look returns the likely cause, and whether waiting cannot change it.
func (d *diagnosis) look() (cause connlimit.Cause, final bool) {
	b := d.Budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refreshView()
	s, now := &b.sessions, b.clock()
	others, _ := b.others()
	open := s.open + others.Open
	d.working = max(d.working, open)
	if d.since = d.Since.Sub(b.began); d.Silent {
		d.since += s.greetings.allowance(others.Greeting, !d.place.urgent || d.place.refused)
	}
	acceptedAt := max(s.acceptedAt, others.AcceptedAt-b.offset)
	switch {
	case d.working == 0 && acceptedAt > d.Dialled.Sub(b.began): // the connection ended before the first look
		return connlimit.Vacated, true
	case d.working == 0:
		// Another process may have connected at the same moment, so the view must be newer than that.
		return connlimit.Outage, s.dialing == 0 && b.readAt >= d.began+sessionPoll
	case acceptedAt > d.since:
		d.learn()
		return connlimit.Limit, true
	case open == 0, d.Silent && now >= d.since && s.closedAt > d.Dialled.Sub(b.began):
		return connlimit.Vacated, true
	case now >= d.since:
		s.blockedUntil = now + sessionWait
	}
	return connlimit.Undecided, false
}

// learn records a refusal beside connections that work. It needs b.mu.
func (d *diagnosis) learn() {
	b := d.Budget
	s, dialled := &b.sessions, d.Dialled.Sub(b.began)
	known := b.view.Connections
	withinLimit := known.Limit > 0 && dialled+b.offset > known.RefusedAt
	d.place.refused = true
	var certain bool
	switch {
	case d.Reply != "":
		certain, b.throttles, b.lastReply = true, b.throttles+1, d.Reply
	case !d.Silent:
		certain = s.failed >= refusalsToLimit
	case s.greetings.missed(b.clock(), dialled, s.open, withinLimit):
		// Each further silence takes a second, in which an urgent email waits or a known limit rises.
		cannotWait := d.place.urgent || known.Limit > 0
		s.silent++
		certain = s.silent >= refusalsToLimit || cannotWait
	}
	if certain {
		b.limited = true
		b.events = append(b.events, event{Reply: Reply{Kind: TooManyConnections}, began: dialled, at: b.clock(), working: d.working})
		b.kick()
	}
}
