package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/sleep"
)

const (
	pausedFor = 15 * time.Second
	// terminated is how long the reply takes after the SIGTERM that comes while it is awaited.
	terminated  = 500 * time.Millisecond
	randomKills = 3
	// notingTime lets a sender that acknowledges in the background note the emails before the one that is held.
	notingTime = 500 * time.Millisecond
	// overdueTime is more than the judge allows a sender for noting a reply (RecordingTime). Only that time shows that
	// a sender with threads notes its emails too late: the order of their attempts proves nothing.
	overdueTime = 2200 * time.Millisecond

	notAProcess = Skipped("the email was not sent by one of the processes, but by the workload or by a program that was started elsewhere")
)

// moment is where the mail server holds a session, for SMTP and for the API.
type moment struct {
	smtp, http script.Stage
	discard    bool // the email, if its sender is gone afterwards
}

var (
	afterStoring  = moment{smtp: smtp.StageStored, http: resendapi.StageStored}
	beforeStoring = moment{smtp: smtp.StageDot, http: resendapi.StageReserved, discard: true}
	// incomplete is a moment at which whoever gives up loses the email.
	incomplete = moment{smtp: smtp.StageData, http: resendapi.StageRequest, discard: true}
)

func (a *Application) hold(m moment) script.Builder {
	b := a.over(script.On(m.smtp, script.HoldUntilReleased), script.On(m.http, script.HoldUntilReleased))
	if m.discard {
		return b.Discard()
	}
	return b
}

// sender is the process whose session the mail server holds.
type sender struct {
	*application.Process
	child   int // the PID of its child that has the connection, 0 for the process itself
	release func()
}

// whileHeld holds the email in the middle of the run, and does something to the process that sends it.
func whileHeld(m moment, do func(context.Context, sender) error) maker {
	return func(a *Application, p Params) Outage {
		return arm(a, p, a.inTheMiddle(a.hold(m)), func(ctx context.Context, r *armed) (Witness, error) {
			hold, err := r.nextHold(ctx, r.Wait, map[int64]bool{})
			if err != nil {
				return Witness{}, err
			}
			return r.doToSender(ctx, hold, func() {}, do)
		})
	}
}

// inLine is [whileHeld] for a fault that may place the orders: the email is in the middle of a backlog, or is the last
// one. In a backlog, the sender has timeToNote for the email ahead.
func inLine(m moment, timeToNote time.Duration, do func(context.Context, sender) error) maker {
	return func(a *Application, p Params) Outage {
		if a.Order == nil {
			return whileHeld(m, do)(a, p)
		}
		return arm(a, p, nil, func(ctx context.Context, r *armed) (Witness, error) {
			if r.LastEmail {
				return r.hitNext(ctx, m, do)
			}
			return r.hitInLine(ctx, m, timeToNote, do)
		})
	}
}

// hitNext hits the email of one further order.
func (r *armed) hitNext(ctx context.Context, m moment, do func(context.Context, sender) error) (Witness, error) {
	l, err := r.orderInLine(ctx, m, lineUp{})
	defer l.release()
	if err != nil {
		return Witness{}, err
	}
	hold, err := r.nextHold(ctx, r.Wait, map[int64]bool{})
	if err != nil {
		return Witness{}, err
	}
	sleep.For(ctx, notingTime)
	return r.doToSender(ctx, hold, l.release, do)
}

func (r *armed) hitInLine(ctx context.Context, m moment, timeToNote time.Duration, do func(context.Context, sender) error) (Witness, error) {
	before, plan := aroundKill(len(r.Customers.Addresses()))
	for range before {
		order := r.Order(ctx)
		if err := r.until(ctx, r.Wait, func() bool { return closed(order.Done) }); err != nil {
			return Witness{}, err
		}
	}
	l, err := r.orderInLine(ctx, m, plan)
	defer l.release()
	defer l.hit.remove()
	if err != nil {
		return Witness{}, err
	}
	hold, err := l.hit.nextHold(ctx, r.Wait, map[int64]bool{})
	if err != nil {
		return Witness{}, err
	}
	// Another thread may still be sending the email ahead.
	accepted := r.until(ctx, 2*notingTime, func() bool { return r.hasAccepted(l) }) == nil
	if accepted {
		sleep.For(ctx, timeToNote)
	}
	hasBacklog := r.hasBacklog(l)
	w, err := r.doToSender(ctx, hold, l.release, do)
	switch {
	case errors.Is(err, ErrNoMoment) && r.NextCustomer() != "":
		w, err = r.hitNext(ctx, m, do)
		w.Note = "No backlog was made (the sender hung up while its email was held, so a later one was hit)."
	case err != nil:
	case !hasBacklog:
		w.Note = "No backlog was made (" + backlogNotWaiting + ")."
	default:
		w.Text += ", with a backlog behind it"
		w.Note = noteOnBatch(l, accepted)
	}
	return w, err
}

// noteOnBatch says why the sender may have had no accepted email in its batch, "" if nothing suggests that.
func noteOnBatch(l line, accepted bool) string {
	const note = "The email may have been the first of its batch (%s)."
	switch {
	case l.late:
		return fmt.Sprintf(note, fmt.Sprintf("the orders took more than %s", maxLineUpHold))
	case !accepted:
		return fmt.Sprintf(note, "the email of the order before it had not been accepted")
	}
	return ""
}

// doToSender does something to the process whose session is held. Then it releases that session, and the others.
func (r *armed) doToSender(ctx context.Context, hold script.Hold, releaseOthers func(), do func(context.Context, sender) error) (Witness, error) {
	from := sender{release: func() {
		r.server().Release(hold.ID)
		releaseOthers()
	}}
	defer from.release()
	from.Process, from.child = r.Supervisor.Owner(hold.Peer)
	switch {
	case from.Process == nil && r.Supervisor.HungUp(hold.Peer): // on a machine that is slower than the sender's time limit
		return Witness{}, ErrNoMoment
	case from.Process == nil:
		return Witness{}, notAProcess
	case !from.Program.Kill && !r.Compose:
		return Witness{}, Skipped("the email was sent by " + from.Name() + ", which has kill: no")
	}
	if err := do(ctx, from); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return Witness{}, err
	}
	return Witness{Text: fmt.Sprintf("%s sent the email to %s at that moment", from.Name(), hold.Recipient), Count: 1}, nil
}

func killSender(ctx context.Context, s sender) error { return s.Kill(ctx) }

func killChild(ctx context.Context, s sender) error {
	if s.child == 0 {
		return Inapplicable(s.Name() + " has no child process that sends, or runs in a container")
	}
	return s.KillChild(ctx, s.child)
}

func loseWorker(ctx context.Context, s sender) error {
	if err := onlyOne(s.Process); err != nil {
		return err
	}
	return s.Halt(ctx)
}

// onlyOne says why there is never a second copy of the process that sends, or returns nil.
func onlyOne(p *application.Process) error {
	switch {
	case p.Ready != "":
		return Inapplicable("the email was sent by " + p.Name() + ", which serves a port, so there is only one")
	case p.Single:
		return Inapplicable("the email was sent by " + p.Name() + ", which has single: yes or kill: no, so there is only one")
	}
	return nil
}

func pauseSender(ctx context.Context, s sender) error {
	if err := s.Pause(ctx); err != nil {
		return err
	}
	s.release()
	sleep.For(ctx, pausedFor)
	return s.Resume(context.WithoutCancel(ctx))
}

func terminateSender(ctx context.Context, s sender) error {
	return s.TerminateAnd(ctx, func() { time.AfterFunc(terminated, s.release) })
}

// killedAtRandom holds drawn emails after their end; the mail server discards every other one. At
// each, the sender is killed. Every other process that may be killed is killed at one of them. So the
// seed decides when, but not whom.
func killedAtRandom(a *Application, p Params) Outage {
	victims := slices.DeleteFunc(a.Supervisor.Processes(), func(p *application.Process) bool { return !p.Program.Kill })
	switch {
	case len(victims) == 0:
		return Outage{Unavailable: Skipped("no process may be killed")}
	case len(a.Usual) < 2:
		return Outage{Unavailable: Inapplicable("the workload sends a single email")}
	}
	before := []int{0} // how many messages come before each kill
	if n := len(a.Usual); a.singly() {
		before = rand.New(rand.NewPCG(a.Seed, 0)).Perm(n - 1)[:min(randomKills, n-1)]
		slices.Sort(before)
		for i := range before {
			before[i]++
		}
	}
	var rules []script.Rule
	for i, passed := 0, 0; i < len(before); i++ {
		at := beforeStoring
		at.discard = i%2 == 0
		rules, passed = append(rules, after(before[i]-passed, a.hold(at).First(1).Times(1))...), before[i]+1
	}
	return arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) { return r.killInTurn(ctx, victims, len(before)) })
}

func (r *armed) killInTurn(ctx context.Context, victims []*application.Process, moments int) (Witness, error) {
	defer r.holdNoMore(ctx, 0)
	var killed []string
	seen, idle := map[int64]bool{}, r.Wait
	for i := range moments {
		hold, err := r.nextHold(ctx, idle, seen)
		if errors.Is(err, ErrNoMoment) && i > 0 {
			break // no more emails to kill for
		} else if err != nil {
			return Witness{}, err
		}
		from, _ := r.Supervisor.Owner(hold.Peer)
		for j, p := range victims {
			if p != from && j%moments != i {
				continue
			}
			if err := p.Kill(ctx); err == nil {
				killed = append(killed, fmt.Sprintf("%s was killed after %d emails", p.Name(), r.stored()))
			} else if !errors.Is(err, os.ErrProcessDone) { // such as a cron job between two runs
				return Witness{}, err
			}
			idle = min(r.Wait, p.Again+2*r.Quiet)
		}
		r.server().Release(hold.ID)
	}
	if len(killed) == 0 {
		return Witness{}, Skipped("no process that may be killed ran while emails were sent")
	}
	return Witness{Text: strings.Join(killed, ", "), Count: len(killed)}, nil
}
