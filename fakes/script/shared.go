package script

import (
	"cmp"
	"fmt"
	"slices"
)

// Share returns an engine for one of several servers that have the rules, the counts and the clock of e in
// common. e then accepts a rule that any of them can carry out, and the others pass it over. Call it
// before any rule is added.
//
// Such servers run for long, so the attempts of a subject are forgotten once about 50,000 others were tried.
func (e *Engine) Share(transport string, vocab Vocabulary) *Engine {
	e.mu.Lock()
	defer e.mu.Unlock()
	member := &Engine{ruleSet: e.ruleSet, vocab: vocab, transport: transport}
	e.members, e.attempts.maxBytes = append(e.members, member), 8<<20
	return member
}

// check returns the members that cannot carry out a rule, or an error if nobody can. The caller holds e.mu.
func (e *Engine) check(r Rule) (unable []*Engine, err error) {
	if len(e.members) == 0 {
		return nil, e.vocab.Validate(r)
	}
	if err := r.Match.validate(); err != nil {
		return nil, err
	}
	var transports []string
	var stages []Stage
	var cause error
	for _, m := range e.members {
		transports = append(transports, m.transport)
		if !Glob(r.Match.Transport, m.transport) {
			unable = append(unable, m)
			continue
		}
		stages = appendNew(stages, m.vocab.Stages)
		if err := m.validateShared(r); err != nil {
			unable = append(unable, m)
			if slices.Contains(m.vocab.Stages, r.Action.Stage) {
				cause = cmp.Or(cause, fmt.Errorf("%s: %w", m.transport, err))
			}
		}
	}
	switch {
	case len(unable) < len(e.members):
		return unable, nil
	case len(stages) == 0:
		return nil, fmt.Errorf("match.transport %q is not one of %s", r.Match.Transport, join(transports))
	}
	return nil, cmp.Or(cause, fmt.Errorf("action.stage %q is not one of %s", r.Action.Stage, join(stages)))
}

func (e *Engine) validateShared(r Rule) error {
	r.Match.Transport = "" // a member knows its own at every stage
	if err := e.vocab.Validate(r); err != nil {
		return err
	}
	if at := e.vocab.recipientStages(); r.Match.Recipient != "" && !slices.Contains(at, r.Action.Stage) {
		return fmt.Errorf("match.recipient is not known at stage %q, only at %s", r.Action.Stage, join(at))
	}
	return nil
}

func appendNew(list, more []Stage) []Stage {
	for _, s := range more {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// warning is "" for a rule that applies to every transport that it matches. The caller holds e.mu.
func (e *Engine) warning(r *entry) string {
	var able []string
	passedOver := false
	for _, m := range e.members {
		if m.applies(r) {
			able = append(able, m.transport)
		} else if Glob(r.Match.Transport, m.transport) {
			passedOver = true
		}
	}
	switch {
	case !passedOver:
		return ""
	case slices.Equal(able, []string{"smtp"}):
		return `applies only to SMTP; the providers' APIs take an action such as {"stage":"request","kind":"reply","code":503}`
	}
	return "applies only to " + join(able)
}

// applies reports whether this engine's server can carry out the rule.
func (e *Engine) applies(r *entry) bool { return !slices.Contains(r.unable, e) }

// attemptCounts counts the attempts of each subject.
type attemptCounts struct {
	maxBytes    int // of recent; 0 for no limit
	bytes       int
	recent, old map[string]int
}

func (c *attemptCounts) add(subject string) int {
	n, seen := c.recent[subject]
	if !seen {
		n = c.old[subject]
		if c.recent == nil || c.maxBytes > 0 && c.bytes > c.maxBytes {
			c.old, c.recent, c.bytes = c.recent, map[string]int{}, 0
		}
		c.bytes += len(subject) + 64
	}
	c.recent[subject] = n + 1
	return n + 1
}

func (c *attemptCounts) reset() { *c = attemptCounts{maxBytes: c.maxBytes} }
