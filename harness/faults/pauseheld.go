package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

const (
	// takenWait limits the wait until another process has delivered the email. It covers the lease,
	// and wake-up messages that went to the paused process.
	takenWait = time.Minute
	// endWait bounds the wait until a resumed process has ended its session.
	endWait = 30 * time.Second
	// finWait is how long the end of a connection over loopback may take to be
	// seen.
	finWait = 100 * time.Millisecond
	// tooLate limits the repeats per planned pause. A pause is repeated if it came after the sender's deadline.
	tooLate = 3
)

// WatchedMailServer is a fake mail server whose ledger can be followed;
// both fakes are one.
type WatchedMailServer interface {
	MailServer
	// Subscribe sends each row as it finishes, from now on, until ctx ends.
	Subscribe(ctx context.Context) <-chan ledger.Attempt
}

// Pausable is a process that can be paused and resumed, such as a targets.Process.
type Pausable interface {
	Process
	Pause(ctx context.Context) error  // SIGSTOP; returns when no thread of it runs
	Resume(ctx context.Context) error // SIGCONT
}

// PauseWhileHeld pauses a process while one of its sessions waits for the 354. The mail server
// then writes the 354, and another process delivers the email. After the first process is
// resumed, only its lease check keeps it from sending the final dot.
//
// A client must send its process's name in EHLO, followed by a dot and the worker: "notifyd-1.ticket-3".
type PauseWhileHeld struct {
	*series[resumption]
	server WatchedMailServer
	victim Pausable
	least  time.Duration
	gap    func() time.Duration
}

// resumption is one worker that was resumed after its email had been delivered by
// another.
type resumption struct {
	pid       int
	key       string // of the email, as the other's copy carries it
	pausedFor time.Duration
	dotted    bool // it sent the email all the same
}

// NewPauseWhileHeld prepares the pauses, with a gap after each. A pause lasts until another
// process has delivered the email, and no shorter than least. least must be well above the
// lease.
func NewPauseWhileHeld(server WatchedMailServer, victim Pausable, pauses int, least time.Duration, gap func() time.Duration) *PauseWhileHeld {
	p := &PauseWhileHeld{server: server, victim: victim, least: least, gap: gap}
	p.series = newSeries[resumption]("pause-while-held", victim.Name(), pauses, p.run)
	return p
}

// Processes is the one that is paused.
func (p *PauseWhileHeld) Processes() []string { return []string{p.victim.Name()} }

func (p *PauseWhileHeld) run(ctx context.Context) error {
	late := 0
	for made := 0; made < p.steps; {
		ok, err := p.pauseOnce(ctx)
		if err != nil {
			return err
		}
		if ok {
			made++
		} else if late++; late > tooLate*p.steps {
			return fmt.Errorf("%d times a sender of %s had given up before the process was paused", late, p.target)
		}
		if !sleep.For(ctx, p.gap()) {
			return ctx.Err()
		}
	}
	return nil
}

// pauseOnce pauses and resumes the process. It returns false if the sender had already closed
// its session, so that nothing was tested.
func (p *PauseWhileHeld) pauseOnce(ctx context.Context) (ok bool, err error) {
	hold, err := holdSession(ctx, p.server, p.victim.Name(), smtp.StageData, holdWait)
	if err != nil {
		return false, err
	}
	defer p.server.Release(hold.ID) // in case it is still held
	watch, stop := context.WithCancel(ctx)
	defer stop()
	finished := p.server.Subscribe(watch)
	w, ok, err := p.pauseUntilDelivered(ctx, hold, finished)
	if err != nil || !ok {
		return false, err
	}
	wait := overdue.Begin(overdue.Response)
	end, err := awaitRow(ctx, finished, endWait, func(a ledger.Attempt) bool { return a.ID == hold.Attempt })
	if err != nil {
		return false, wait.Ended(ctx, fmt.Errorf("the session in which %s was resumed has not ended: %w", p.victim.Name(), err))
	}
	w.dotted = end.DotAt > 0
	p.add(w)
	return true, nil
}

// pauseUntilDelivered pauses the process and releases the 354. It resumes the process after another one
// has delivered the email, or after an error.
func (p *PauseWhileHeld) pauseUntilDelivered(ctx context.Context, hold script.Hold, finished <-chan ledger.Attempt) (w resumption, ok bool, err error) {
	pid, began := p.victim.PID(), time.Now()
	defer func() {
		if resumeErr := p.victim.Resume(context.WithoutCancel(ctx)); resumeErr != nil {
			ok, err = false, errors.Join(err, fmt.Errorf("%w: resuming %s: %w", errNotRestored, p.victim.Name(), resumeErr))
		}
	}()
	if err := p.victim.Pause(ctx); err != nil {
		return w, false, fmt.Errorf("stopping %s: %w", p.victim.Name(), err)
	}
	if !p.stillHeld(ctx, hold) {
		return w, false, nil
	}
	p.server.Release(hold.ID)
	wait := overdue.Begin(overdue.Progress)
	copied, err := awaitRow(ctx, finished, takenWait, func(a ledger.Attempt) bool {
		return a.Stored && a.Recipient == hold.Recipient && !p.ours(a.Client)
	})
	if err != nil {
		return w, false, wait.Ended(ctx, fmt.Errorf("no other process delivered the email for %s, which the paused %s had claimed: %w", hold.Recipient, p.victim.Name(), err))
	}
	if !sleep.For(ctx, p.least-time.Since(began)) {
		return w, false, ctx.Err()
	}
	return resumption{pid: pid, key: copied.Key, pausedFor: time.Since(began)}, true, nil
}

func (p *PauseWhileHeld) ours(client string) bool {
	return strings.HasPrefix(client, p.victim.Name()+".")
}

// stillHeld reports whether the session was still open when the process was paused. An earlier
// FIN or RST arrives within finWait.
func (p *PauseWhileHeld) stillHeld(ctx context.Context, hold script.Hold) bool {
	ctx, cancel := context.WithTimeout(ctx, finWait)
	defer cancel()
	gone := false
	_, err := p.server.AwaitHold(ctx, func(h script.Hold) bool {
		gone = h.ID == hold.ID && h.PeerGone
		return gone
	})
	return err != nil && !gone
}

// awaitRow returns the next finished row that fits.
func awaitRow(ctx context.Context, finished <-chan ledger.Attempt, bound time.Duration, fits func(ledger.Attempt) bool) (ledger.Attempt, error) {
	timeout := time.NewTimer(bound)
	defer timeout.Stop()
	for {
		select {
		case a, open := <-finished:
			if !open {
				return ledger.Attempt{}, errors.Join(errors.New("the ledger ended"), ctx.Err())
			}
			if fits(a) {
				return a, nil
			}
		case <-timeout.C:
			return ledger.Attempt{}, fmt.Errorf("not within %s: %w", bound, context.DeadlineExceeded)
		case <-ctx.Done():
			return ledger.Attempt{}, ctx.Err()
		}
	}
}

// Witness counts the pauses after which a worker went on although another process
// had delivered its email.
func (p *PauseWhileHeld) Witness(context.Context) (Witness, error) {
	seen, err := p.results("pauses")
	if len(seen) == 0 {
		return Witness{}, err
	}
	pids, keys := map[int]bool{}, map[string]bool{}
	dotted, longest := 0, time.Duration(0)
	for _, w := range seen {
		pids[w.pid] = true
		keys[w.key] = true
		longest = max(longest, w.pausedFor)
		if w.dotted {
			dotted++
		}
	}
	return Witness{
		Text: fmt.Sprintf("%d times a worker of %s (process ids %v) was resumed with the 354 still unread, after up to %.1f s, when another process had delivered its email; %d of them sent it all the same",
			len(seen), p.target, slices.Sorted(maps.Keys(pids)), longest.Seconds(), dotted),
		Count: len(seen), Keys: sortedKeys(keys),
	}, nil
}
