package runner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/internal/sleep"
)

// PhaseQuiesce is the last phase: all faults are removed, and the system finishes its work.
const PhaseQuiesce = "quiesce"

type waitState string

const (
	idle    waitState = "idle"
	moving  waitState = "moving"
	stalled waitState = "stalled"
)

const (
	// PollEvery is the period at which the system is asked what is pending.
	PollEvery = 250 * time.Millisecond
	// IdlePolls in a row must find nothing pending: a message on its way from
	// one hop to the next may be in neither for an instant.
	IdlePolls = 2
	// brokerPolls are needed in addition, because the broker's figures are up to a second old.
	brokerPolls = 4
	// maxStalled bounds the findings of one stall; the rest is counted.
	maxStalled = 20
)

type waitResult struct {
	state   waitState
	pending map[string]string // what each email waits for
	between map[string]string // what topics and queues hold
	still   time.Duration     // for how long nothing had changed
	polls   int               // that must find nothing, beyond IdlePolls
}

func (r waitResult) describe() string {
	all := merged(r.pending, r.between)
	if len(all) == 0 {
		return "nothing is pending"
	}
	first := firstKeys(all, 3)
	for i, key := range first {
		first[i] = key + ": " + all[key]
	}
	return fmt.Sprintf("%d emails pending (%s)", len(r.pending), strings.Join(first, "; "))
}

// awaitIdle polls until ask finds nothing pending, or bound has passed.
func (x *variantRun) awaitIdle(ctx context.Context, bound time.Duration, ask func(context.Context) waitResult) waitResult {
	start := x.clock()
	moved, last, empty := start, "", 0
	for {
		asked := x.clock()
		r := ask(ctx)
		all := merged(r.pending, r.between)
		x.showPending(all)
		now := x.clock()
		if sign := x.signOfLife(all); sign != last {
			moved, last = now, sign
		}
		if empty++; len(all) > 0 {
			empty = 0
		}
		r.still = time.Duration(now - moved)
		x.showStill(r.still)
		isStalled := x.runner.EndStalled && r.still >= x.stallAfter()+x.setup.System.SweepGrace+x.setup.relayWait
		over := time.Duration(now-start) >= bound || isStalled
		switch {
		case empty >= IdlePolls+r.polls:
			r.state = idle
			return r
		case over && r.still >= x.stallAfter():
			r.state = stalled
			return r
		case over || !sleep.For(ctx, pollPause(len(all), time.Duration(now-asked), r.still)):
			r.state = moving
			return r
		}
	}
}

// pollPause keeps the questions from slowing a system that has much left, because counting 50,000 rows takes its time. It
// also saves their CPU time while a system only waits for a timer.
func pollPause(pending int, took, still time.Duration) time.Duration {
	if pending == 0 {
		return PollEvery
	}
	return min(max(PollEvery, 10*took, still/4), 4*PollEvery)
}

// mails returns what the emails wait for. A database that does not answer counts as not idle.
func (x *variantRun) mails(ctx context.Context) waitResult {
	pending, err := x.env.Target.Pending(ctx)
	if err != nil {
		return waitResult{between: map[string]string{"pending emails": "cannot be read: " + err.Error()}}
	}
	return waitResult{pending: pending}
}

// everything returns what mails returns, and what topics and queues hold. It asks the brokers
// only once no email is pending.
func (x *variantRun) everything(ctx context.Context) waitResult {
	r := x.mails(ctx)
	if x.env.InTransit == nil || len(r.pending)+len(r.between) > 0 {
		return r
	}
	var err error
	r.polls = brokerPolls
	if r.between, err = x.env.InTransit(ctx); err != nil {
		r.between = map[string]string{"queues and topics": "cannot be read: " + err.Error()}
	}
	return r
}

func merged(a, b map[string]string) map[string]string {
	all := make(map[string]string, len(a)+len(b))
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}

// signOfLife changes whenever the system makes progress: other pending emails, another reason,
// or another attempt. It ignores digits in the reasons, because a countdown is no progress.
func (x *variantRun) signOfLife(pending map[string]string) string {
	var b strings.Builder
	if x.env.Attempts != nil {
		fmt.Fprintf(&b, "%d\n", x.env.Attempts())
	}
	for _, key := range slices.Sorted(maps.Keys(pending)) {
		b.WriteString(key)
		b.WriteString(strings.Map(func(r rune) rune {
			if r >= '0' && r <= '9' {
				return -1
			}
			return r
		}, pending[key]))
		b.WriteByte('\n')
	}
	return b.String()
}

// stallAfter is how long a working system may show no sign of life: an email may
// be waiting for its longest delay, or for a lease to run out.
func (x *variantRun) stallAfter() time.Duration {
	wait := x.setup.System.Lease
	for _, d := range x.setup.System.RetryDelays {
		wait = max(wait, d)
	}
	return wait + 10*time.Second
}

func (x *variantRun) showPending(pending map[string]string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pending = pending
}

func (x *variantRun) showStill(still time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.still = still
}

func firstKeys(m map[string]string, n int) []string {
	keys := slices.Sorted(maps.Keys(m))
	return keys[:min(n, len(keys))]
}
