package faults

import (
	"context"
	"errors"
	"fmt"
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

// PausedWhileHeld pauses a process while one of its sessions waits for the 354. The mail server
// then writes the 354, and another process delivers the email. After the first process is
// resumed, only its lease check keeps it from sending the final dot.
//
// A pause lasts until the email is delivered, and no shorter than least, which must be well above the lease.
// A client must send its process's name in EHLO, followed by a dot and the worker: "notifyd-1.ticket-3".
func PausedWhileHeld(server WatchedMailServer, victim Pausable, times int, least time.Duration, gap func() time.Duration) Outage {
	p := &heldPauses{server: server, victim: victim, least: least, gap: gap, maxLate: tooLate * times}
	return Outage{
		Title: PausedName, Target: victim.Name(), Processes: []string{victim.Name()}, Times: times, Pause: gap, Inject: p.pause,
		Summarize: func(each []Witness) string {
			return fmt.Sprintf("%d times a worker of %s (process id %d) was resumed with the 354 still unread, after up to %.1f s, when another process had delivered its email; %d of them sent it all the same",
				len(each), victim.Name(), p.pid, p.longest.Seconds(), p.dotted)
		},
	}
}

type heldPauses struct {
	server  WatchedMailServer
	victim  Pausable
	least   time.Duration
	gap     func() time.Duration
	maxLate int

	pid     int
	late    int // pauses that came after the sender had given up
	dotted  int // resumed workers that sent their email all the same
	longest time.Duration
}

// pause tries until one pause has met a sender that still waited.
func (p *heldPauses) pause(ctx context.Context) (Witness, error) {
	for {
		key, ok, err := p.pauseOnce(ctx)
		if err != nil {
			return Witness{}, err
		}
		if ok {
			return Witness{Count: 1, Keys: []string{key}}, nil
		}
		p.late++
		if p.late > p.maxLate {
			return Witness{}, fmt.Errorf("%d times a sender of %s had given up before the process was paused", p.late, p.victim.Name())
		}
		if !sleep.For(ctx, p.gap()) {
			return Witness{}, ctx.Err()
		}
	}
}

// pauseOnce pauses and resumes the process, and returns the key of the email. ok is false if the sender had already
// closed its session, so that nothing was tested.
func (p *heldPauses) pauseOnce(ctx context.Context) (key string, ok bool, err error) {
	hold, err := holdSession(ctx, p.server, p.victim.Name(), smtp.StageData, holdWait)
	if err != nil {
		return "", false, err
	}
	defer p.server.Release(hold.ID) // in case it is still held
	watch, stop := context.WithCancel(ctx)
	defer stop()
	finished := p.server.Subscribe(watch)
	key, ok, err = p.pauseUntilDelivered(ctx, hold, finished)
	if err != nil || !ok {
		return "", false, err
	}
	wait := overdue.Begin(overdue.Response)
	end, err := awaitRow(ctx, finished, endWait, func(a ledger.Attempt) bool { return a.ID == hold.Attempt })
	if err != nil {
		return "", false, wait.Ended(ctx, fmt.Errorf("the session in which %s was resumed has not ended: %w", p.victim.Name(), err))
	}
	if end.DotAt > 0 {
		p.dotted++
	}
	return key, true, nil
}

// pauseUntilDelivered pauses the process and releases the 354. It resumes the process after another one
// has delivered the email, or after an error.
func (p *heldPauses) pauseUntilDelivered(ctx context.Context, hold script.Hold, finished <-chan ledger.Attempt) (key string, ok bool, err error) {
	p.pid = p.victim.PID()
	began := time.Now()
	defer func() {
		if resumeErr := p.victim.Resume(context.WithoutCancel(ctx)); resumeErr != nil {
			ok, err = false, errors.Join(err, fmt.Errorf("%w: resuming %s: %w", errNotRestored, p.victim.Name(), resumeErr))
		}
	}()
	if err := p.victim.Pause(ctx); err != nil {
		return "", false, fmt.Errorf("stopping %s: %w", p.victim.Name(), err)
	}
	if !p.stillHeld(ctx, hold) {
		return "", false, nil
	}
	p.server.Release(hold.ID)
	wait := overdue.Begin(overdue.Progress)
	copied, err := awaitRow(ctx, finished, takenWait, func(a ledger.Attempt) bool {
		return a.Stored && a.Recipient == hold.Recipient && !p.ours(a.Client)
	})
	if err != nil {
		return "", false, wait.Ended(ctx, fmt.Errorf("no other process delivered the email for %s, which the paused %s had claimed: %w", hold.Recipient, p.victim.Name(), err))
	}
	if !sleep.For(ctx, p.least-time.Since(began)) {
		return "", false, ctx.Err()
	}
	p.longest = max(p.longest, time.Since(began))
	return copied.Key, true, nil
}

func (p *heldPauses) ours(client string) bool {
	return strings.HasPrefix(client, p.victim.Name()+".")
}

// stillHeld reports whether the session was still open when the process was paused. An earlier
// FIN or RST arrives within finWait.
func (p *heldPauses) stillHeld(ctx context.Context, hold script.Hold) bool {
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
