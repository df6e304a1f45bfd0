package script

import (
	"fmt"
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
// ok is false when the address asks for nothing that the vocabulary can do; [Engine.CheckAddress] says why.
func ParseMagic(address string, vocab Vocabulary) (r Rule, ok bool) {
	r, err := parseMagic(magicSpec(address), vocab)
	return r, err == nil
}

// magicSpec is what follows the mark in the local part of an address, in lower case.
func magicSpec(address string) string {
	_, spec, _ := strings.Cut(strings.ToLower(address), magicMark)
	spec, _, _ = strings.Cut(spec, "@")
	return spec
}

func parseMagic(spec string, vocab Vocabulary) (Rule, error) {
	name, rest, _ := strings.Cut(spec, "-")
	stage, usable := Stage(name), vocab.recipientStages()
	switch {
	case !slices.Contains(vocab.Stages, stage):
		return Rule{}, fmt.Errorf("%+q is not a stage of this server; want +fault-STAGE-KIND with one of %s", name, join(usable))
	case !slices.Contains(usable, stage):
		return Rule{}, fmt.Errorf("the recipient is not known at stage %s; add a rule, or use one of %s", stage, join(usable))
	}
	action, options, err := magicAction(stage, strings.Split(rest, "-"), vocab)
	if err != nil {
		return Rule{}, err
	}
	r := Rule{ID: "magic:" + spec, Match: Match{Recipient: "*"}, Action: action}
	for _, p := range options {
		times, counted := strings.CutPrefix(p, "x")
		if n, err := strconv.Atoi(times); counted && err == nil && n > 0 {
			r.Match.Nth = First(n)
			continue
		}
		d, err := time.ParseDuration(p)
		if err != nil {
			return Rule{}, fmt.Errorf("%+q is neither a count such as x2 nor a duration such as 2s", p)
		}
		r.Action.For = Duration(d)
	}
	if needsDuration := action.Kind == Delay || action.Kind == Greylist; needsDuration && r.Action.For == 0 {
		return Rule{}, fmt.Errorf("%s needs a duration, as in %[1]s-2s", action.Kind)
	}
	return r, vocab.Validate(r)
}

// magicAction reads a reply code or a kind, whose name may have hyphens, and returns the words after it.
func magicAction(stage Stage, words []string, vocab Vocabulary) (a Action, rest []string, err error) {
	if code, err := strconv.Atoi(words[0]); err == nil {
		return Action{Stage: stage, Kind: Reply, Code: code}, words[1:], nil
	}
	var possible []Kind
	for kind, stages := range vocab.Actions {
		name := strings.Split(string(kind), "-")
		if len(name) <= len(words) && slices.Equal(name, words[:len(name)]) {
			return Action{Stage: stage, Kind: kind}, words[len(name):], nil
		}
		if slices.Contains(stages, stage) && !slices.Contains([]Kind{Accept, Reply, Rate, Quota, Parallel}, kind) {
			possible = append(possible, kind)
		}
	}
	slices.Sort(possible)
	if slices.Contains(vocab.Actions[Reply], stage) {
		possible = slices.Insert(possible, 0, "a reply code")
	}
	return Action{}, nil, fmt.Errorf("%+q is not a kind of fault; stage %s has %s", words[0], stage, join(possible))
}

// magicWords are the stages and kinds of all servers, so that each one recognises a fault that was meant for another.
var magicWords = strings.Fields(`
	connect ehlo starttls auth mail rcpt data body dot stored replied rset noop quit
	headers request entry reserved other lifecycle webhook
	accept reply drop reset hang hold delay swallow drip cut garbage rate duplicate reorder greylist quota parallel
	alter tls refuse deliver bounce complain suppress fail defer`)

// namesFault reports whether one of the first two words is a stage, a kind or the code of an error.
func namesFault(spec string) bool {
	words := strings.SplitN(spec, "-", 3)
	return slices.ContainsFunc(words[:min(2, len(words))], func(word string) bool {
		code, _ := strconv.Atoi(word)
		return slices.Contains(magicWords, word) || 400 <= code && code < 600
	})
}

// CheckAddress returns the cause if an address names a fault that is misspelt or cannot apply. The server
// must refuse it, or a test would pass without its fault. a+fault-tolerant@example.com names none.
func (e *Engine) CheckAddress(address string) error {
	if !e.Magic || !isMagic(address) {
		return nil
	}
	spec := magicSpec(address)
	if _, err := parseMagic(spec, e.vocab); err != nil && namesFault(spec) {
		return fmt.Errorf("cannot inject %+.60q: %.380s", magicMark+spec, err)
	}
	return nil
}

func isMagic(address string) bool {
	return strings.Contains(address, "+") && strings.Contains(strings.ToLower(address), magicMark)
}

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
