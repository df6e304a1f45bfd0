package apptest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
)

const (
	// slowReply is longer than many clients wait, and much shorter than the ten minutes that they
	// should (RFC 5321 4.5.3.2.6).
	slowReply = 20 * time.Second
	refusing  = 8 * time.Second
	pause     = 15 * time.Second
	// terminated is how long the reply takes after the SIGTERM that comes while it is awaited.
	terminated = 500 * time.Millisecond
	holding    = "hold"
	someOf     = 10 // from so many emails on, a fault affects a third of them instead of all
	kills      = 3
)

// Fault is one way to break the system while it sends.
type Fault struct {
	Name, Text string
	// smtp and resend are what the mail server does, for n expected emails.
	smtp, resend func(n int) script.Builder
	// before breaks something before the workload starts.
	before func(t *trial) error
	// act breaks something while the workload runs, repairs it, and returns the evidence.
	act func(ctx context.Context, t *trial) (witness string, err error)
	// copies of each process that may be killed and serves no port.
	copies int
	// kills is true if it ends or pauses the process that sends.
	kills bool
	// What usually helps against lost emails, and against avoidable duplicates.
	lost, avoidable string
}

func always(b script.Builder) func(int) script.Builder { return func(int) script.Builder { return b } }

// third applies a rule to the first attempt of a third of the emails.
func third(b script.Builder) func(int) script.Builder {
	return func(n int) script.Builder {
		if n < someOf {
			return b.First(1)
		}
		return b.First(1).Chance(1.0 / 3)
	}
}

// held holds one session: see [tester.middle].
func held(stage script.Stage) script.Builder {
	return script.On(stage, script.HoldUntilReleased).Times(1).ID(holding)
}

// Faults lists all of them, in the order in which they are tried.
func Faults() []Fault {
	stored, resendStored := always(held(smtp.StageStored)), always(held(resendapi.StageStored))
	unstored, resendUnstored := always(held(smtp.StageDot).Discard()), always(held(resendapi.StageReserved).Discard())
	return []Fault{
		{
			Name: "reply-lost", Text: "the mail server stores one email, but its reply is lost",
			smtp: always(smtp.On(smtp.StageStored, smtp.Drop).Times(1)), resend: always(resendapi.On(resendapi.StageStored, resendapi.Drop).Times(1)),
			lost: keepAndRetry, avoidable: noteEach,
		}, {
			Name: "replies-lost", Text: "the mail server stores a third of all emails, but their replies are lost",
			smtp: third(smtp.On(smtp.StageStored, smtp.Drop)), resend: third(resendapi.On(resendapi.StageStored, resendapi.Drop)),
			lost: keepAndRetry, avoidable: noteEach,
		}, {
			Name: "rejected-once", Text: "the mail server rejects each recipient once with 451, as greylisting does (Resend: 503)",
			smtp: always(smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).First(1)), resend: always(resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(503).First(1)),
			lost:      "A 4xx reply means \"try again later\", and any mail server may send one. Retry such emails after a delay: most job queues have a setting for it.",
			avoidable: "An email with several recipients was sent again to all of them. Send again only to those that were rejected.",
		}, {
			Name: "disconnected", Text: "the mail server answers three emails with 421 and closes the connection",
			smtp: always(smtp.On(smtp.StageMail, smtp.Reply).Code(421).Times(3)), resend: always(resendapi.On(resendapi.StageHeaders, resendapi.Drop).Times(3)),
			lost:      "Treat a closed connection like a temporary rejection: open a new one, and try the email again.",
			avoidable: "After a closed connection, send only the emails again that had no reply.",
		}, {
			Name: "slow-reply", Text: fmt.Sprintf("the mail server stores one email, and replies %s later", slowReply),
			smtp: always(smtp.On(smtp.StageStored, smtp.Delay).For(slowReply).Times(1)), resend: always(resendapi.On(resendapi.StageStored, resendapi.Delay).For(slowReply).Times(1)),
			lost:      keepAndRetry,
			avoidable: "The sender did not wait for the reply. Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.",
		}, {
			Name: "refused", Text: fmt.Sprintf("the mail server refuses connections for %s", refusing),
			before: func(t *trial) error { return t.server().Refuse() }, act: refuse,
			lost:      "An outage of the mail server is not the fault of the emails. Keep them, and retry for hours, not for seconds.",
			avoidable: noteEach,
		}, {
			Name: "killed-after-storing", Text: "the process that sends is killed while it waits for the reply; the mail server has stored the email",
			smtp: stored, resend: resendStored, act: whileHeld(kill), kills: true, lost: surviveKill,
			avoidable: noteAtOnce,
		}, {
			Name: "killed-before-storing", Text: "the process that sends is killed while it waits for the reply; the mail server has not stored the email",
			smtp: unstored, resend: resendUnstored, act: whileHeld(kill), kills: true, lost: surviveKill,
			avoidable: noteAtOnce,
		}, {
			Name: "killed-child", Text: "only the child process that sends is killed, as by the kernel when memory runs out; its parent goes on",
			smtp: unstored, resend: resendUnstored, act: whileHeld(killChild), kills: true,
			lost:      "The parent took the job of its killed child for finished. Most job queues can give such a job to another worker (Celery: task_reject_on_worker_lost).",
			avoidable: noteAtOnce,
		}, {
			Name: "killed-at-random", Text: "processes are killed at random moments while they send",
			act: killAtRandom, kills: true, lost: surviveKill, avoidable: noteAtOnce,
		}, {
			Name: "worker-lost", Text: "there are two of each worker; the one that sends is killed and never comes back",
			smtp: unstored, resend: resendUnstored, copies: 2, act: whileHeld(loseWorker), kills: true,
			lost:      "Nobody took over the email of the lost worker. Job queues need a time limit for each job (visibility timeout, lease) after which another worker gets it.",
			avoidable: "Both workers sent the same email. A worker must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED.",
		}, {
			Name: "paused", Text: fmt.Sprintf("the process that sends is paused for %s, as on an overloaded machine", pause),
			smtp: stored, resend: resendStored, act: whileHeld(pauseProcess), kills: true, lost: keepAndRetry,
			avoidable: "The reply was there when the process continued, but it sent the email again. Read the reply before you look at the time limit.",
		}, {
			// The email is not complete: whoever gives up now loses it.
			Name: "stopped", Text: "the process that sends gets SIGTERM in the middle of an email, as in every deployment",
			smtp: always(held(smtp.StageData)), resend: always(held(resendapi.StageRequest)), act: whileHeld(terminate), kills: true, lost: surviveKill,
			avoidable: "After SIGTERM, take no new emails, and finish those in progress. Most job queues have a setting for this (graceful or warm shutdown).",
		},
	}
}

const (
	keepAndRetry = "Keep each email until a mail server has accepted it, and try again after an error."
	surviveKill  = "The email may have existed only in the memory of the process, or its job was taken off the queue too early. Acknowledge a job after the email was sent, not before."
	noteEach     = "One failure made the application send other emails again. Note the outcome of each email by itself, not of the whole batch."
	noteAtOnce   = "Note each email as sent as soon as its reply was read, not at the end of the batch."
	sendSooner   = "The application still has the emails, but sends them late. Look at the delays between its retries, and at the time after which the job queue gives the jobs of a dead worker to another one."
	sameKey      = "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates."
	noDuplicates = "To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt."
)

func choose(only []string) ([]Fault, error) {
	all := Faults()
	if len(only) == 0 {
		return all, nil
	}
	var known []string
	for _, f := range all {
		known = append(known, f.Name)
	}
	for _, name := range only {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("fault %q is none of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(all, func(f Fault) bool { return !slices.Contains(only, f.Name) }), nil
}

// server is the mail server that the application uses.
func (t *trial) server() faults.MailServer {
	if t.tester.transport == "resend" {
		return t.Resend
	}
	return t.SMTP
}

// inject starts the fault; done gets its end. remove takes back what is left of it.
func (f *Fault) inject(ctx context.Context, t *trial, done chan<- error) (remove func(), err error) {
	if f.before != nil {
		if err := f.before(t); err != nil {
			return nil, err
		}
	}
	rules := &faults.MailRules{Title: f.Name, Server: t.server()}
	builder := f.smtp
	if t.tester.transport == "resend" {
		builder = f.resend
	}
	if builder != nil {
		rule := builder(len(t.tester.expected)).Rule()
		switch rule.ID {
		case "":
			rule.ID = f.Name
		case holding:
			rule.Match.Recipient = t.tester.middle
		}
		rules.Rules = append(rules.Rules, rule)
	}
	if err := rules.Inject(ctx); err != nil {
		return nil, err
	}
	go func() {
		if f.act == nil {
			done <- nil
			return
		}
		bounded, cancel := context.WithTimeout(ctx, t.tester.workload+t.tester.File.Within)
		defer cancel()
		witness, err := f.act(bounded, t)
		switch {
		case errors.As(err, new(skipped)), errors.As(err, new(inapplicable)):
			t.run.skipped, err = err, nil
		case bounded.Err() != nil && ctx.Err() == nil: // nothing could be broken: there is no witness
			err = nil
		}
		t.run.witness = witness
		done <- err
	}()
	return func() {
		if f.act == nil && len(rules.Rules) > 0 {
			seen, _ := rules.Witness(ctx) // an error says that a rule had no effect
			t.run.witness = seen.Text
		}
		_ = rules.Remove(ctx) // it returns none
	}, nil
}

// skipped says why a fault cannot be injected into this application.
type skipped string

func (s skipped) Error() string { return string(s) }

// inapplicable says why a fault cannot happen to this application. It takes no PASS away.
type inapplicable string

func (s inapplicable) Error() string { return string(s) }

// whileHeld waits until the mail server holds a session, and does something to the process that it
// belongs to. child is the PID of the child that holds it, 0 for the process itself.
func whileHeld(do func(ctx context.Context, p *application.Process, child int, release func()) error) func(context.Context, *trial) (string, error) {
	return func(ctx context.Context, t *trial) (string, error) {
		hold, err := t.server().AwaitHold(ctx, func(h script.Hold) bool { return h.Rule == holding })
		if err != nil {
			return "", err
		}
		release := func() { t.server().Release(hold.ID) }
		defer release()
		p, child := t.Owner(hold.Peer)
		switch {
		case p == nil:
			return "", skipped("the email was not sent by one of the processes, but by the workload or by a program that was started elsewhere")
		case !p.Program.Kill && t.tester.File.Compose == "":
			return "", skipped("the email was sent by " + p.Name() + ", which has kill: no")
		}
		if err := do(ctx, p, child, release); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return "", err
		}
		return fmt.Sprintf("%s sent the email to %s at that moment", p.Name(), hold.Recipient), nil
	}
}

func kill(ctx context.Context, p *application.Process, _ int, _ func()) error { return p.Kill(ctx) }

func killChild(ctx context.Context, p *application.Process, child int, _ func()) error {
	if child == 0 {
		return inapplicable(p.Name() + " has no child process that sends, or runs in a container")
	}
	return p.KillChild(ctx, child)
}

func loseWorker(ctx context.Context, p *application.Process, _ int, _ func()) error {
	if p.Ready != "" {
		return inapplicable("the email was sent by " + p.Name() + ", which serves a port, so there is only one")
	}
	return p.Halt(ctx)
}

func pauseProcess(ctx context.Context, p *application.Process, _ int, release func()) error {
	if err := p.Pause(ctx); err != nil {
		return err
	}
	release()
	wait(ctx, pause)
	return p.Resume(context.WithoutCancel(ctx))
}

func terminate(ctx context.Context, p *application.Process, _ int, release func()) error {
	replying := time.AfterFunc(terminated, release)
	defer replying.Stop()
	return p.Terminate(ctx)
}

// refuse lets connections in again, some time after the first one was refused. The kernel counts them,
// and begins at 0 when a container starts again.
func refuse(ctx context.Context, t *trial) (string, error) {
	last, refused := t.FailedConnections(), 0
	count := func() int {
		now := t.FailedConnections()
		refused, last = refused+max(0, now-last), now
		return refused
	}
	for count() == 0 && wait(ctx, 100*time.Millisecond) {
	}
	wait(ctx, refusing)
	count()
	if err := t.server().Listen(); err != nil || refused == 0 {
		return "", err
	}
	return fmt.Sprintf("%d connections were refused", refused), nil
}

// killAtRandom kills a process each time when a drawn number of emails has arrived.
func killAtRandom(ctx context.Context, t *trial) (string, error) {
	victims := slices.DeleteFunc(t.Processes(), func(p *application.Process) bool { return !p.Program.Kill })
	n := len(t.tester.expected)
	switch {
	case len(victims) == 0:
		return "", skipped("no process may be killed")
	case n < 2:
		return "", inapplicable("the workload sends a single email")
	}
	draw := rand.New(rand.NewPCG(t.tester.Seed, 0))
	moments := draw.Perm(n - 1)[:min(kills, n-1)]
	slices.Sort(moments)
	arrivals := t.SMTP.Subscribe(ctx)
	if t.tester.transport == "resend" {
		arrivals = t.Resend.Subscribe(ctx)
	}
	var killed []string
	for _, m := range moments {
		for t.arrived() <= m {
			select {
			case <-arrivals:
				continue
			case <-time.After(2 * t.tester.File.Quiet):
				if len(killed) == 0 {
					continue
				}
			case <-ctx.Done():
			}
			return strings.Join(killed, ", "), nil // no more emails to kill for
		}
		wait(ctx, time.Duration(draw.IntN(50))*time.Millisecond)
		p := victims[draw.IntN(len(victims))]
		for {
			err := p.Kill(ctx)
			if err == nil {
				killed = append(killed, fmt.Sprintf("%s was killed after %d emails", p.Name(), t.arrived()))
				break
			}
			if !errors.Is(err, os.ErrProcessDone) || !wait(ctx, time.Millisecond) { // it is about to be started again
				return strings.Join(killed, ", "), err
			}
		}
	}
	return strings.Join(killed, ", "), nil
}

func (t *trial) arrived() int { return int(t.SMTP.Totals().Stored + t.Resend.Totals().Stored) }

// wait waits for d and reports whether ctx is still alive.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
