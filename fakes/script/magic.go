package script

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// magicMark begins the part of an address that asks for a fault.
const magicMark = "+fault-"

// ParseMagic reads a fault from an address, so that a test needs no rule:
//
//	ann+fault-rcpt-451@example.com        451 at RCPT
//	ann+fault-stored-drop@example.com     stored, then no reply
//	ann+fault-dot-delay-2s@example.com    the reply is two seconds late
//	ann+fault-stored-drop-x2@example.com  only the first two attempts
//
// ok is false when the address asks for nothing that the vocabulary knows.
func ParseMagic(address string, vocab Vocabulary) (r Rule, ok bool) {
	_, spec, _ := strings.Cut(address, magicMark)
	spec, _, _ = strings.Cut(strings.ToLower(spec), "@")
	parts := strings.Split(spec, "-")
	if len(parts) < 2 {
		return Rule{}, false
	}
	r = Rule{ID: "magic:" + spec, Match: Match{Recipient: "*"}, Action: Action{Stage: Stage(parts[0]), Kind: Kind(parts[1])}}
	if code, err := strconv.Atoi(parts[1]); err == nil {
		r.Action.Kind, r.Action.Code = Reply, code
	}
	for _, p := range parts[2:] {
		times, counted := strings.CutPrefix(p, "x")
		if n, err := strconv.Atoi(times); counted && err == nil && n > 0 {
			r.Match.Nth = First(n)
			continue
		}
		d, err := time.ParseDuration(p)
		if err != nil {
			return Rule{}, false
		}
		r.Action.For = Duration(d)
	}
	return r, vocab.Validate(r) == nil
}

func isMagic(address string) bool { return strings.Contains(address, magicMark) }

// QuietFor is [Engine.Quiet] for an event whose recipients are known: none of them asks for a
// fault either.
func (e *Engine) QuietFor(recipients ...string) bool {
	return e.Quiet() && (!e.Magic || !slices.ContainsFunc(recipients, isMagic))
}

// decideMagic returns the fault of the first recipient that asks for one at this event.
func (e *Engine) decideMagic(ev Event, now time.Duration) []Fault {
	for _, to := range ev.Recipients {
		if !isMagic(to) {
			continue
		}
		r, ok := ParseMagic(to, e.vocab)
		if ok && r.Action.Stage == ev.Stage && r.Match.Nth.Contains(ev.Nth) && e.draw(&entry{Rule: r}, ev, now) {
			return []Fault{{Rule: r.ID, Action: r.Action}}
		}
	}
	return nil
}
