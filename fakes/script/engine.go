package script

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Event is what a server knows when it asks the engine.
type Event struct {
	Stage      Stage
	Transport  string // the provider of an HTTP API; "" for SMTP
	Connection int64
	Message    int // n-th email of its connection
	Client     string
	ClientIP   string
	Sender     string
	// Recipients of the email so far; at a recipient's own stage only that one.
	Recipients  []string
	RecipientNo int
	// Known once the headers were read.
	Key       string
	MessageID string
	Header    func(name string) []string
	// Subject and Nth as [Engine.Try] gave them; empty before any was counted.
	Subject string
	Nth     int
	// BeginsEmail marks the first event of an email: see [Parallel].
	BeginsEmail bool
}

// Fault is the action of a rule that matches an event.
type Fault struct {
	Rule   string
	Action Action
}

// Engine holds the rules of one server. It is safe for concurrent use.
type Engine struct {
	*ruleSet
	vocab     Vocabulary
	transport string // of an engine from Share
	// OnAdvance is called after the clock was moved. Set it before use.
	OnAdvance func()
	// Magic lets an address ask for a fault: see [ParseMagic]. Set it before use.
	Magic bool
}

// ruleSet is what engines can share.
type ruleSet struct {
	seed  uint64
	start time.Time

	offset atomic.Int64 // how far the clock was moved, ns
	active atomic.Int64 // number of rules; without any, Decide takes no lock

	mu        sync.Mutex
	rules     []*entry
	nextID    int
	members   []*Engine // from Share
	attempts  attemptCounts
	greylist  greylist
	decisions decisionLog
}

type entry struct {
	Rule
	unable   []*Engine // members that cannot carry it out
	injected int
	usage
}

// NewEngine returns an engine without rules.
func NewEngine(seed uint64, vocab Vocabulary) *Engine {
	return &Engine{vocab: vocab, ruleSet: &ruleSet{seed: seed, start: time.Now(), greylist: greylist{}}}
}

// Seed is the number that all draws come from.
func (e *Engine) Seed() uint64 { return e.seed }

// Now is the time since the start, on the movable clock.
func (e *Engine) Now() time.Duration {
	return time.Since(e.start) + time.Duration(e.offset.Load())
}

// Advance moves the clock: time windows, greylisting and rates see it, the
// ledger's times do not.
func (e *Engine) Advance(d time.Duration) {
	e.offset.Add(int64(d))
	engines := e.members
	if len(engines) == 0 {
		engines = []*Engine{e}
	}
	for _, each := range engines {
		if each.OnAdvance != nil {
			each.OnAdvance()
		}
	}
}

// Add checks a rule and puts it behind the ones that are there. It returns the
// rule's id.
func (e *Engine) Add(r Rule) (string, error) {
	ids, err := e.AddAll([]Rule{r})
	if err != nil {
		return "", err
	}
	return ids[0], nil
}

// RuleError says which rule of a list is wrong.
type RuleError struct {
	N   int // from 1
	Err error
}

func (e *RuleError) Error() string { return fmt.Sprintf("rule %d: %v", e.N, e.Err) }

func (e *RuleError) Unwrap() error { return e.Err }

// AddAll adds all rules, or none when one of them is wrong; then the error is a *[RuleError].
func (e *Engine) AddAll(rules []Rule) ([]string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	taken := map[string]bool{}
	for _, r := range e.rules {
		taken[r.ID] = true
	}
	next := e.nextID
	added := make([]*entry, 0, len(rules))
	ids := make([]string, 0, len(rules))
	for i, r := range rules {
		unable, err := e.check(r)
		if err != nil {
			return nil, &RuleError{i + 1, err}
		}
		for r.ID == "" || (taken[r.ID] && rules[i].ID == "") {
			next++
			r.ID = "r" + strconv.Itoa(next)
		}
		if taken[r.ID] {
			return nil, &RuleError{i + 1, fmt.Errorf("id %q is taken", r.ID)}
		}
		taken[r.ID] = true
		added = append(added, &entry{Rule: r, unable: unable})
		ids = append(ids, r.ID)
	}
	e.nextID = next
	e.rules = append(e.rules, added...)
	e.active.Store(int64(len(e.rules)))
	return ids, nil
}

// Remove takes a rule out; false when there is none of that id.
func (e *Engine) Remove(id string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := len(e.rules)
	e.rules = slices.DeleteFunc(e.rules, func(r *entry) bool { return r.ID == id })
	e.active.Store(int64(len(e.rules)))
	return len(e.rules) < before
}

func (e *Engine) Clear() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rules = nil
	e.active.Store(0)
}

// Forget resets the counts of attempts, faults and rates, the greylist and the decisions. Rule ids restart if there are no rules.
func (e *Engine) Forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.attempts.reset()
	clear(e.greylist)
	e.decisions = decisionLog{}
	for _, r := range e.rules {
		r.injected, r.usage = 0, usage{}
	}
	if len(e.rules) == 0 {
		e.nextID = 0
	}
}

// State is a rule and how often it injected.
type State struct {
	Rule
	Injected  int  `json:"injected"`
	Exhausted bool `json:"healed"`
	// Warning says so if some of the inbox's transports cannot carry the rule out.
	Warning string `json:"warning,omitempty"`
}

// Rules lists the rules in their order.
func (e *Engine) Rules() []State {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]State, 0, len(e.rules))
	for _, r := range e.rules {
		out = append(out, State{Rule: r.Rule, Injected: r.injected, Exhausted: r.exhausted(), Warning: e.warning(r)})
	}
	return out
}

// Quiet reports whether there are no rules, so that a server need not describe
// each event for nothing.
func (e *Engine) Quiet() bool { return e.active.Load() == 0 }

// CountAttempt counts one more attempt of a subject and returns how many there were. The
// count starts with the server, whatever the rules.
func (e *Engine) CountAttempt(subject string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.attempts.add(subject)
}

// Decide returns the faults for an event, in the order of the rules: those
// that let it go on (hold, delay, changes of the answer) up to and including
// the first that ends it. Rules come before what an address asks for.
func (e *Engine) Decide(ev Event) []Fault {
	if e.QuietFor(ev.Recipients...) {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.Now()
	ev.Transport = cmp.Or(ev.Transport, e.transport)
	if ev.BeginsEmail {
		e.beginEmail(ev, now)
	}
	out := e.decideRules(ev, now)
	if !e.Magic || (len(out) > 0 && out[len(out)-1].Action.Kind.Ends()) {
		return out
	}
	return append(out, e.decideMagic(ev, now)...)
}

func (e *Engine) decideRules(ev Event, now time.Duration) []Fault {
	var out []Fault
	for _, r := range e.rules {
		atStage := r.Action.Stage == ev.Stage || r.Action.Also == ev.Stage
		if !atStage || !e.applies(r) || r.exhausted() || !r.Match.fits(ev, now) || !e.draw(r, ev, now) {
			continue
		}
		r.injected++
		if r.Action.Kind == Accept {
			return out
		}
		out = append(out, Fault{Rule: r.ID, Action: r.Action})
		if r.Action.Kind.Ends() {
			return out
		}
	}
	return out
}

// draw decides what the match leaves open: the probability, the greylist and the limits. It logs the
// decision.
func (e *Engine) draw(r *entry, ev Event, now time.Duration) bool {
	d := Decision{T: int64(now), Rule: r.ID, Stage: ev.Stage, Subject: ev.Subject, Nth: ev.Nth, Struck: true, Action: r.Action.Name()}
	if p := r.Match.Probability; p != nil {
		v := Draw(e.seed, r.ID, ev.Stage, ev.Subject, ev.Nth)
		d.Draw, d.Struck = &v, v < *p
	}
	switch {
	case d.Struck && r.Action.Kind == Greylist:
		d.Struck = e.greylist.refuses(r.Rule, ev, now)
	case d.Struck && (r.Action.Kind == Rate || r.Action.Kind == Quota || r.Action.Kind == Parallel):
		d.Struck = r.exceeds(ev, now)
	}
	e.decisions.add(d)
	return d.Struck
}

func (r *entry) exhausted() bool { return r.Count > 0 && r.injected >= r.Count }

// Ends reports whether nothing regular follows the action at its stage.
func (k Kind) Ends() bool {
	switch k {
	case HoldUntilReleased, Delay, Drip, Swallow, Cut, Garbage, Duplicate, Reorder:
		return false
	}
	return !strings.HasPrefix(string(k), "alter-")
}

// Draw is the number in [0,1) that a rule draws for a subject's n-th attempt.
func Draw(seed uint64, rule string, stage Stage, subject string, nth int) float64 {
	h := sha256.New()
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], seed)
	binary.BigEndian.PutUint64(b[8:], uint64(nth))
	h.Write(b[:])
	h.Write([]byte(rule + "\x00" + string(stage) + "\x00" + subject))
	// 53 bits are what a float64 holds exactly.
	return float64(binary.BigEndian.Uint64(h.Sum(nil))>>11) / (1 << 53)
}

func (m *Match) fits(ev Event, now time.Duration) bool {
	switch {
	case m.After != 0 && now < m.After.D(), m.Before != 0 && now >= m.Before.D():
		return false
	case !m.Nth.Contains(ev.Nth), !m.Connection.Contains(int(ev.Connection)):
		return false
	case !m.Message.Contains(ev.Message), !m.RecipientNo.Contains(ev.RecipientNo):
		return false
	case !Glob(m.Sender, ev.Sender), !Glob(m.Client, ev.Client), !Glob(m.Transport, cmp.Or(ev.Transport, "smtp")):
		return false
	case !Glob(m.Key, ev.Key), !Glob(m.MessageID, ev.MessageID):
		return false
	}
	return globAny(m.Recipient, ev.Recipients) && m.fitsHeaders(ev)
}

func (m *Match) fitsHeaders(ev Event) bool {
	for name, pattern := range m.Header {
		if ev.Header == nil || !globAny(pattern, ev.Header(name)) {
			return false
		}
	}
	return true
}

func globAny(pattern string, values []string) bool {
	return pattern == "" || slices.ContainsFunc(values, func(v string) bool { return Glob(pattern, v) })
}

// Glob reports whether s fits the pattern, without regard to case; an empty
// pattern fits everything.
func Glob(pattern, s string) bool {
	if pattern == "" || pattern == "*" {
		return true
	}
	if !strings.ContainsAny(pattern, `*?[\`) {
		return strings.EqualFold(pattern, s)
	}
	// path.Match lets * stop at a slash, which addresses and keys may hold.
	ok, err := path.Match(unslash(pattern), unslash(s))
	return err == nil && ok
}

func unslash(s string) string { return strings.ReplaceAll(strings.ToLower(s), "/", "\x01") }
