package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults/proxy"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

const (
	// drains is how long emails stay held after SIGTERM. A process that does not wait for them ends
	// within this time.
	drains = 500 * time.Millisecond
	// endBound is how long a process may take to end once nothing holds it up.
	endBound = 20 * time.Second
	// atOnce is how long it may take after a second signal.
	atOnce = 5 * time.Second
)

// Stoppable is a process that can be asked to end; a program of
// targets.Pipeline is one.
type Stoppable interface {
	Process
	Running() bool
	// Terminate sends SIGTERM; AwaitEnd returns how the process ended.
	Terminate(ctx context.Context) error
	AwaitEnd(ctx context.Context) (how string, err error)
	// Begin starts it without waiting, AwaitReady waits until it is ready.
	Begin(ctx context.Context) error
	AwaitReady(ctx context.Context) error
}

const cleanEnd = "exit status 0"

// Drained sends SIGTERM while some emails wait for the reply to their final dot. The process
// must wait for the replies, record the outcomes, and exit.
func Drained(server MailServer, p Stoppable, mails int) Outage {
	return Outage{
		Title: "terminated-while-sending", Target: p.Name(), Processes: []string{p.Name()}, Cleanup: revive(p),
		Inject: func(ctx context.Context) (Witness, error) {
			holds, release, err := terminateWhileSending(ctx, server, p, mails)
			defer release()
			if err != nil {
				return Witness{}, err
			}
			if !p.Running() {
				return Witness{}, fmt.Errorf("%s ended with %d emails between dot and reply", p.Name(), mails)
			}
			release()
			how, took, err := ended(ctx, p, endBound)
			if err != nil {
				return Witness{}, err
			}
			if how != cleanEnd {
				return Witness{}, fmt.Errorf("%s ended with %s", p.Name(), how)
			}
			if err := p.Restart(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text: fmt.Sprintf("%d sessions were held after their dot when %s got SIGTERM; it ran on until they got their replies and ended with %s %.1f s later",
					mails, p.Name(), how, took.Seconds()),
				Count: mails, Keys: keysOf(holds),
			}, nil
		},
	}
}

// StoppedAtOnce sends a second SIGTERM while an email delays the shutdown. The process must
// exit immediately and leave the email to the next worker.
func StoppedAtOnce(server MailServer, p Stoppable) Outage {
	return Outage{
		Title: "terminated-twice", Target: p.Name(), Processes: []string{p.Name()}, Cleanup: revive(p),
		Inject: func(ctx context.Context) (Witness, error) {
			holds, release, err := terminateWhileSending(ctx, server, p, 1)
			defer release()
			if err != nil {
				return Witness{}, err
			}
			if err := p.Terminate(ctx); err != nil {
				return Witness{}, fmt.Errorf("it did not wait for its email: %w", err)
			}
			how, took, err := ended(ctx, p, atOnce)
			if err != nil {
				return Witness{}, fmt.Errorf("after a second signal: %w", err)
			}
			release()
			if err := p.Restart(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{
				Text: fmt.Sprintf("a session was held after its dot when %s got SIGTERM twice; it was gone %.1f s after the second (%s), with the session still held",
					p.Name(), took.Seconds(), how),
				Count: 1, Keys: keysOf(holds),
			}, nil
		},
	}
}

// Ended sends SIGTERM to a process under load, and restarts it.
func Ended(title string, p Stoppable) Outage { return endedFor(title, p, 0) }

// endedFor is [Ended] with a pause before the restart.
func endedFor(title string, p Stoppable, pause time.Duration) Outage {
	return Outage{
		Title: title, Target: p.Name(), Processes: []string{p.Name()}, Cleanup: revive(p),
		Inject: func(ctx context.Context) (Witness, error) {
			if err := p.Terminate(ctx); err != nil {
				return Witness{}, err
			}
			how, took, err := ended(ctx, p, endBound)
			if err != nil {
				return Witness{}, err
			}
			if how != cleanEnd {
				return Witness{}, fmt.Errorf("%s ended with %s", p.Name(), how)
			}
			if err := For(pause)(ctx); err != nil {
				return Witness{}, err
			}
			if err := p.Restart(ctx); err != nil {
				return Witness{}, err
			}
			return Witness{Text: fmt.Sprintf("%s got SIGTERM and ended with %s after %.1f s", p.Name(), how, took.Seconds()), Count: 1}, nil
		},
	}
}

// terminatedInStall sends SIGTERM to a mail service that has read events, and cannot store them yet.
func terminatedInStall(postgres, kafka *proxy.Proxy, p Stoppable) Outage {
	o := Ended("", p)
	terminate := o.Inject
	o.Inject = func(ctx context.Context) (Witness, error) {
		// Kafka pauses first, so that the stall meets a new batch, and not one that is already queued.
		if kafka != nil {
			kafka.Stall(true)
			sleep.For(ctx, drains)
		}
		before := postgres.Stalled()
		postgres.StallDatabase(mailDatabase)
		if kafka != nil {
			kafka.Stall(false)
		}
		resume := func() { postgres.Stall(false) }
		defer resume()
		if !sleep.For(ctx, time.Second) || postgres.Stalled() == before {
			return Witness{}, ctx.Err()
		}
		defer time.AfterFunc(drains, resume).Stop()
		return terminate(ctx)
	}
	return o
}

func revive(p Stoppable) func(context.Context) error {
	return func(ctx context.Context) error {
		if p.Running() {
			return nil
		}
		return p.Restart(ctx)
	}
}

func ended(ctx context.Context, p Stoppable, bound time.Duration) (how string, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	began := time.Now()
	how, err = p.AwaitEnd(ctx)
	return how, time.Since(began), err
}

// terminateWhileSending sends SIGTERM while n sessions are held after their dot, and
// gives the process time to end too early. release works as for holdAtDot.
func terminateWhileSending(ctx context.Context, server MailServer, p Stoppable, n int) (holds []script.Hold, release func(), err error) {
	holds, release, err = holdAtDot(ctx, server, p.Name(), n)
	if err != nil {
		return holds, release, err
	}
	if err := p.Terminate(ctx); err != nil {
		return holds, release, err
	}
	if !sleep.For(ctx, drains) {
		return holds, release, ctx.Err()
	}
	return holds, release, nil
}

// holdAtDot makes the server hold n sessions of a process whose dots it has
// read. release lets all of them go; it may be called twice.
func holdAtDot(ctx context.Context, server MailServer, process string, n int) (holds []script.Hold, release func(), err error) {
	rule, err := server.AddRule(script.Rule{
		Action: script.Action{Kind: script.HoldUntilReleased, Stage: smtp.StageDot, For: script.Duration(holdBound)}, Count: n,
	})
	if err != nil {
		return nil, func() {}, fmt.Errorf("holding at the dot: %w", err)
	}
	release = func() {
		server.RemoveRule(rule)
		for _, h := range holds {
			server.Release(h.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, holdWait)
	defer cancel()
	wait := overdue.Begin(overdue.NextSend)
	for len(holds) < n {
		h, err := server.AwaitHold(ctx, func(h script.Hold) bool {
			return h.Rule == rule && !slices.ContainsFunc(holds, func(seen script.Hold) bool { return seen.ID == h.ID })
		})
		if err != nil {
			return holds, release, wait.Ended(ctx, fmt.Errorf("%d of %d sessions of %s were held after the dot: %w", len(holds), n, process, err))
		}
		holds = append(holds, h)
	}
	return holds, release, nil
}

func keysOf(holds []script.Hold) []string {
	keys := map[string]bool{}
	for _, h := range holds {
		if h.Key != "" {
			keys[h.Key] = true
		}
	}
	return sortedKeys(keys)
}

// StartedBefore starts processes while all infrastructure is unavailable. They must report what
// they wait for, and become ready without a restart. unready returns their reports. said
// returns the words that a process's report must contain.
func StartedBefore(stack infra.Stack, all []Stoppable, unready func() map[string]string, said func(process string) []string) Outage {
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.Name()
	}
	return Outage{
		Title: "started-before-parts", Target: "Postgres, RabbitMQ, Kafka, and the start of " + strings.Join(names, ", "), Processes: names,
		Cleanup: func(ctx context.Context) error {
			err := stack.Restore(ctx)
			for _, p := range all {
				err = errors.Join(err, revive(p)(ctx))
			}
			return err
		},
		Inject: func(ctx context.Context) (Witness, error) {
			for _, p := range all {
				if err := p.Terminate(ctx); err != nil {
					return Witness{}, err
				}
			}
			for _, p := range all {
				if _, _, err := ended(ctx, p, endBound); err != nil {
					return Witness{}, err
				}
			}
			if err := each(stack.Nodes(), func(n infra.Node) error { return n.Kill(ctx) }); err != nil {
				return Witness{}, err
			}
			for _, p := range all {
				if err := p.Begin(ctx); err != nil {
					return Witness{}, err
				}
			}
			wait := overdue.Begin(overdue.Response)
			waiting, err := awaited(ctx, func(context.Context) (map[string]string, error) { return named(all, unready(), said) })
			if err != nil {
				return Witness{}, wait.Ended(ctx, err)
			}
			if err := stack.Restore(ctx); err != nil {
				return Witness{}, err
			}
			for _, p := range all {
				if err := ready(ctx, p); err != nil {
					return Witness{}, err
				}
			}
			return Witness{Text: "started without any infrastructure: " + listed(waiting) + "; then it was started, and each process became ready", Count: len(all)}, nil
		},
	}
}

func ready(ctx context.Context, p Stoppable) error {
	ctx, cancel := context.WithTimeout(ctx, nodeBound)
	defer cancel()
	return p.AwaitReady(ctx)
}

// named returns an error unless each process runs and names what it waits for.
func named(all []Stoppable, unready map[string]string, said func(string) []string) (map[string]string, error) {
	for _, p := range all {
		why := unready[p.Name()]
		for _, word := range said(p.Name()) {
			if !p.Running() || !strings.Contains(why, word) {
				return nil, fmt.Errorf("%s runs: %t, and says %q, which does not name %s", p.Name(), p.Running(), why, word)
			}
		}
	}
	return unready, nil
}

func listed(said map[string]string) string {
	lines := make([]string, 0, len(said))
	for _, name := range slices.Sorted(maps.Keys(said)) {
		lines = append(lines, fmt.Sprintf("%s said %q", name, said[name]))
	}
	return strings.Join(lines, ", ")
}
