package scheduler

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

const (
	primary, backup = "primary", "backup"
	ms, sec         = time.Millisecond, time.Second
	retryDelay      = 10 * sec
)

var errFailed = errors.New("it has failed")

// world carries out a scheduler's commands one at a time, and checks them.
type world struct {
	t           require.TestingT
	s           Scheduler
	now, wakeAt time.Duration

	asks        []RequestPermit
	dials, open []*Connection
	assignments []*assignment
	entries     []*Entry
	log         []outcome
	failed      map[string]bool // as HealthChanged has reported
	paused      map[*Lane]bool
}

// assignment is an [Assignment] that has not ended.
type assignment struct {
	Assignment
	claimed, committed, aborted bool
	hasReplied                  bool
	record                      *Record
	turn                        *Turn // of one that is Ahead
	assignedAt                  time.Duration
}

// outcome is the end of an assignment.
type outcome struct {
	at        time.Duration
	recipient string
	provider  string // "": it was postponed
	result    provider.Result
	costs     bool
}

func newWorld(t require.TestingT) *world {
	w := &world{t: t, now: time.Hour, failed: map[string]bool{}, paused: map[*Lane]bool{}}
	w.step(func() { w.s.Order([]string{primary, backup}, 5*time.Minute) })
	return w
}

func laneConfig(providers ...string) LaneConfig {
	return LaneConfig{
		Providers: providers, LoginProbes: true, MinSize: 2, MaxSize: 8, SlowSends: 4, AheadShare: 1, Keep: 2, RetryDelay: retryDelay, MaxWait: 9 * time.Minute,
	}
}

func (w *world) addLane(cfg LaneConfig) (l *Lane) {
	w.step(func() { l = w.s.AddLane(cfg, nil) })
	return l
}

func (w *world) step(event func()) []Command {
	commands, wakeAt := w.s.Step(w.now, event)
	require.Greater(w.t, wakeAt, w.now)
	w.wakeAt = wakeAt
	for _, c := range commands {
		w.carryOut(c)
	}
	return commands
}

func (w *world) carryOut(command Command) {
	switch c := command.(type) {
	case Dial:
		w.dials = append(w.dials, c.Connection)
		own := slices.DeleteFunc(slices.Concat(w.dials, w.open), func(other *Connection) bool { return other.Upstream != c.Upstream })
		require.LessOrEqual(w.t, len(own), c.Upstream.Lane.MaxSize+c.Upstream.Lane.SlowSends, "the sender has no more connections")
	case Close:
		require.True(w.t, slices.Contains(slices.Concat(w.dials, w.open), c.Connection), "it is closed twice")
		require.False(w.t, w.isInUse(c.Connection), "it carries an email")
		w.dials = remove(w.dials, c.Connection)
		w.open = remove(w.open, c.Connection)
	case RequestPermit:
		w.asks = append(w.asks, c)
	case Assignment:
		require.Nil(w.t, w.assignmentOf(c.Entry), "an entry has one assignment at a time")
		if c.Connection != nil {
			require.GreaterOrEqual(w.t, w.now, c.dueAt, "its row is not due")
			require.Contains(w.t, w.open, c.Connection)
			require.Len(w.t, w.usersOf(c.Connection), map[bool]int{true: 1}[c.Ahead], "it needs an idle connection, or one without a follower")
			require.True(w.t, c.Upstream.allows(c.Entry))
		}
		w.assignments = append(w.assignments, &assignment{Assignment: c, assignedAt: w.now})
	case Turn:
		t := w.assignmentOf(c.Entry)
		require.True(w.t, t.awaitsTurn(), "only a follower gets a turn, and only one")
		if c.Recall == "" {
			require.Equal(w.t, []*assignment{t}, w.usersOf(t.Connection), "the holder must have had its reply")
		}
		t.turn = &c
	case Abort:
		require.False(w.t, w.assignmentOf(c.Entry).committed, "the provider may have it")
		w.assignmentOf(c.Entry).aborted = true
	case HealthChanged:
		w.failed[c.Name] = c.Failure != nil
	case LaneChanged:
		w.paused[c.Lane] = c.Paused
	}
}

func (w *world) isInUse(c *Connection) bool { return len(w.usersOf(c)) > 0 }

// usersOf leaves out an email that has had its reply.
func (w *world) usersOf(c *Connection) []*assignment {
	return slices.DeleteFunc(slices.Clone(w.assignments), func(t *assignment) bool { return t.Connection != c || t.hasReplied })
}

func (t *assignment) awaitsTurn() bool { return t.Ahead && t.turn == nil }

func (t *assignment) isRecalled() bool { return t.turn != nil && t.turn.Recall != "" }

func (w *world) assignmentOf(e *Entry) *assignment {
	if i := slices.IndexFunc(w.assignments, func(t *assignment) bool { return t.Entry == e }); i >= 0 {
		return w.assignments[i]
	}
	return nil
}

func (w *world) offer(l *Lane, facts Facts) {
	_, facts.Domain, _ = strings.Cut(facts.Recipient, "@")
	w.step(func() { w.entries = append(w.entries, l.Offer(facts, 0, nil)) })
}

// offerMany replaces each # of the pattern by a number.
func (w *world) offerMany(l *Lane, pattern string, n int) {
	for i := range n {
		w.offer(l, Facts{Recipient: strings.ReplaceAll(pattern, "#", fmt.Sprint(i)), Rank: Ticket})
	}
}

func (w *world) grant(i int) {
	ask := w.asks[i]
	w.asks = slices.Delete(w.asks, i, i+1)
	w.step(func() { ask.Granted(ask.Urgent) })
}

// endDial connects if the result is Accepted.
func (w *world) endDial(c *Connection, result provider.Result) {
	w.dials = remove(w.dials, c)
	if result != provider.Accepted {
		w.step(func() { c.DialFailed(result, errFailed) })
		return
	}
	w.open = append(w.open, c)
	w.step(c.Connected)
}

func (w *world) claim(t *assignment, facts Facts) {
	t.claimed = true
	var reason Reason
	w.step(func() { reason = t.Claimed(facts) })
	if reason != "" {
		t.record = &Record{Stays: true}
	}
}

func (w *world) reply(t *assignment, result provider.Result) {
	reply := Reply{
		Result: result, Cause: errFailed, ServerTime: w.now - t.attempt.began,
		Refused: !slices.Contains([]provider.Result{provider.Accepted, provider.Permanent, provider.Lost}, result), Costs: result == provider.Deferred || (result == provider.Silent && !t.aborted),
	}
	t.hasReplied = true
	w.step(func() { t.record = new(t.Replied(reply)) })
	w.log = append(w.log, outcome{w.now, t.Recipient, t.Upstream.Provider.Name, result, t.record.Costs})
}

func (w *world) endAssignment(t *assignment) {
	w.assignments = remove(w.assignments, t)
	if t.Upstream == nil {
		w.log = append(w.log, outcome{at: w.now, recipient: t.Recipient})
	}
	if t.record != nil && t.record.Stays {
		w.step(func() { t.Recorded(t.record.Wait) })
		return
	}
	w.entries = remove(w.entries, t.Entry)
	w.step(t.Gone)
}

// sleep keeps the timer.
func (w *world) sleep(d time.Duration) {
	for until := w.now + d; w.now < until; {
		w.now = min(until, w.wakeAt)
		if w.now == w.wakeAt {
			w.step(func() {})
		}
	}
}

// providers says what becomes of a dial, whose recipient is "", or of an email. NoSession leaves it without an answer.
type providers func(name, recipient string) provider.Result

func allWork(string, string) provider.Result { return provider.Accepted }

// run answers everything within 10 ms.
func (w *world) run(d time.Duration, answer providers) {
	for until := w.now + d; w.now < until; w.sleep(10 * ms) {
		for len(w.asks) > 0 {
			w.grant(0)
		}
		for _, c := range slices.Clone(w.dials) {
			if result := answer(c.Upstream.Provider.Name, ""); result.ConcernsProvider() && slices.Contains(w.dials, c) {
				w.endDial(c, result)
			}
		}
		for _, t := range slices.Clone(w.assignments) {
			w.advance(t, answer)
		}
	}
}

func (w *world) advance(t *assignment, answer providers) {
	switch {
	case t.Upstream == nil, t.record != nil:
		w.endAssignment(t)
	case t.Connection == nil:
		w.reply(t, provider.NoConnection)
	case !t.claimed:
		w.claim(t, t.Facts)
	case t.awaitsTurn():
	case t.isRecalled():
		t.record = &Record{Stays: true}
	case t.aborted:
		w.reply(t, provider.Silent)
	default:
		if result := answer(t.Upstream.Provider.Name, t.Recipient); result.ConcernsProvider() {
			w.reply(t, result)
		}
	}
}

func (w *world) count(matches func(outcome) bool) (n int) {
	for _, o := range w.log {
		if matches(o) {
			n++
		}
	}
	return n
}

func (w *world) acceptedBy(name string) int {
	return w.count(func(o outcome) bool { return o.provider == name && o.result == provider.Accepted })
}

func (w *world) lostAttempts() int { return w.count(func(o outcome) bool { return o.costs }) }

func (w *world) postponed() int { return w.count(func(o outcome) bool { return o.provider == "" }) }
