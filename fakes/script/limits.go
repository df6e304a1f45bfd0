package script

import (
	"slices"
	"time"
)

// Limits of an account, beside [Rate]. A server that offers them calls [Engine.Stored] and
// [Engine.EndEmail].
const (
	// Quota refuses an email whose recipients, with those that were stored within the last For and
	// those of the emails in progress, would be more than Limit. An email that is not stored uses none of it.
	Quota Kind = "quota"
	// Parallel refuses an email while Limit others are in progress. An email has its place from its
	// first event, or from the rule's stage if none was free before, until its end.
	Parallel Kind = "parallel"
)

// NoEnhancedCode as [Action.Enhanced] leaves the enhanced code out of an SMTP reply.
const NoEnhancedCode = "none"

// usage is what a rule with a limit has counted.
type usage struct {
	window []time.Duration // when each recent event of a Rate began, or each recipient of a Quota was stored
	places map[int64]int   // what the email in progress on each connection has taken
}

// slide forgets the events that have left the window.
func (r *entry) slide(now time.Duration) {
	for len(r.window) > 0 && r.window[0] <= now-r.Action.For.D() {
		r.window = r.window[1:]
	}
}

// exceeds counts one event and reports whether it is one too many. Refused events do not count:
// a client that keeps asking is let in as soon as the limit allows.
func (r *entry) exceeds(ev Event, now time.Duration) bool {
	r.slide(now)
	switch {
	case r.Action.Kind == Parallel:
		return !r.take(ev.Connection, 1)
	case r.Action.Kind == Quota:
		return !r.take(ev.Connection, max(1, len(ev.Recipients)))
	case len(r.window) >= r.Action.Limit:
		return true
	}
	r.window = append(r.window, now)
	return false
}

// take gives the connection's email n places, if they are free.
func (r *entry) take(connection int64, n int) bool {
	used := len(r.window) - r.places[connection]
	for _, taken := range r.places {
		used += taken
	}
	if used+n > r.Action.Limit {
		return false
	}
	if r.places == nil {
		r.places = map[int64]int{}
	}
	r.places[connection] = n
	return true
}

// beginEmail gives a new email a place in each [Parallel] rule that has one free.
func (e *Engine) beginEmail(ev Event, now time.Duration) {
	for _, r := range e.rules {
		if r.Action.Kind == Parallel && e.applies(r) && r.Match.fits(ev, now) {
			r.take(ev.Connection, 1)
		}
	}
}

// Stored counts the email in progress on a connection in each [Quota] that let it pass.
func (e *Engine) Stored(connection int64) {
	e.eachRule(func(r *entry) {
		if r.Action.Kind == Quota {
			r.window = append(r.window, slices.Repeat([]time.Duration{e.Now()}, r.places[connection])...)
			delete(r.places, connection)
		}
	})
}

// EndEmail frees the places of the email in progress on a connection, if there is one. Call it
// before the client can know that the email has ended.
func (e *Engine) EndEmail(connection int64) {
	e.eachRule(func(r *entry) { delete(r.places, connection) })
}

func (e *Engine) eachRule(do func(*entry)) {
	if e.Quiet() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.rules {
		if e.applies(r) {
			do(r)
		}
	}
}

// Remaining returns how many more events the rule of kind Rate with this id lets through now; false
// if there is no such rule.
func (e *Engine) Remaining(id string) (int, bool) {
	w, ok := e.Window(func(r Rule) bool { return r.ID == id })
	return w.Remaining, ok
}

// Window is the state of a rule of kind [Rate].
type Window struct {
	Limit, Remaining int
	// Length of the window. After Reset, all events that count now have left it.
	Length, Reset time.Duration
}

// Window returns the state of the first rule of kind [Rate] that fits; false if there is none.
func (e *Engine) Window(fits func(Rule) bool) (w Window, ok bool) {
	e.eachRule(func(r *entry) {
		if ok || r.Action.Kind != Rate || r.exhausted() || !fits(r.Rule) {
			return
		}
		now := e.Now()
		r.slide(now)
		w, ok = Window{Limit: r.Action.Limit, Remaining: r.Action.Limit - len(r.window), Length: r.Action.For.D()}, true
		if n := len(r.window); n > 0 {
			w.Reset = r.window[n-1] + w.Length - now
		}
	})
	return w, ok
}
