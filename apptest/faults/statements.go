package faults

import (
	"context"
	"slices"

	"mailproof/apptest/wire"
	"mailproof/harness/evidence"
)

// statement notes a request that is no step while the steps are learned, and later makes it fail if the trap waits for it.
func (w *stepWatch) statement(_ context.Context, s wire.Step) wire.Action {
	own, foreign := w.whose(s)
	c := call{service: string(s.Protocol), name: s.Name, shape: s.Shape, addressed: own}
	var t *trap
	var words vocabulary
	w.locked(func() { t, words = w.trap, w.words })
	learning := words == nil
	if foreign || !learning && (t == nil || t.call.shape != s.Shape) {
		return wire.Pass
	}
	p := w.owner(s.Conn)
	c.process = w.Equal.nameOf(p)
	c.target = words.pattern(s.Target)
	w.mu.Lock()
	defer w.mu.Unlock()
	if learning && len(w.statements) < mostKept {
		w.statements = append(w.statements, sighting{call: c, step: wire.Step{SQL: s.SQL}, at: evidence.Now(), own: own})
	}
	if learning || w.trap != t || t.taken || c != t.call {
		return wire.Pass
	}
	if t.passed++; t.passed <= t.nth {
		return wire.Pass
	}
	t.taken, t.from, t.to = true, evidence.Now(), evidence.Now()
	t.by = p
	close(t.sprung)
	return wire.Reject
}

// rejections are the errors after which the connection lives on: that of each statement, of each step in a
// database, and of each message that a broker confirms. Those with which a sender builds an email come first.
// A step in Redis fails in no other way.
func (w *stepWatch) rejections() (all []target) {
	for i, s := range w.breaks.Steps {
		if s.InDatabase() || s.refusable {
			all = append(all, target{Step: s, index: i, rejects: true})
		}
	}
	for _, s := range w.breaks.Statements {
		all = append(all, target{Step: s, index: s.After, rejects: true})
	}
	for _, s := range w.breaks.Idle {
		if s.InDatabase() {
			all = append(all, target{Step: s, rejects: true})
		}
	}
	return ranked(all, func(t target) int {
		sends := func(s Step) bool { return s.Service == TheMailServer && s.Process == t.Process }
		if t.isStatement() && slices.ContainsFunc(w.breaks.Steps[t.index:], sends) {
			return -1
		}
		return t.rank()
	})
}
