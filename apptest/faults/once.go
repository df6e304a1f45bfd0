package faults

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Once is how a fault meets a single order, as a [Link] of a [Chain].
type Once struct {
	Aim Aim
	// Lasts is the longest [Link.Lasts] that the search draws, 0 for a fault that takes no time.
	Lasts time.Duration
	arm   func(*strike)
}

// Aim is what a fault of a [Chain] breaks.
type Aim uint8

const (
	AtEmail   Aim = iota // the next attempt of the email
	AtSender             // the process that makes this attempt
	AtStep               // the next change in a service
	AtProcess            // [Link.Target], at a time
	AtService            // the same
	AtTime               // it has no target
)

// atEmail holds the customer's next attempt, and calls do. then are the rules for what follows the hold.
func (s *strike) atEmail(hold script.Builder, do func(h script.Hold, release func()), then ...script.Builder) {
	aimed := func(b script.Builder) script.Builder {
		if stage := b.Rule().Action.Stage; s.aim == "" || stage == smtp.StageMail || s.HTTP && stage == resendapi.StageHeaders {
			return b.Times(1)
		}
		return b.Times(1).To(literal(s.aim))
	}
	rules := after(s.Skip, aimed(hold))
	for _, b := range then {
		rules = append(rules, aimed(b).Rule())
	}
	s.failed(s.rules.add(rules...))
	s.working.Go(func() {
		h, err := s.server().AwaitHold(s.open, func(h script.Hold) bool { return s.rules.ids[h.Rule] })
		if s.rules.holdNoMore(s.ctx, h.ID); err != nil {
			return
		}
		s.count(1)
		defer s.count(-1)
		defer s.server().Release(h.ID)
		do(h, func() { s.server().Release(h.ID) })
	})
}

// answered applies a rule to one attempt. A delay lasts for [Link.Lasts].
func answered(text string, lasts time.Duration, smtp, http script.Builder) *Once {
	return &Once{Aim: AtEmail, Lasts: lasts, arm: func(s *strike) {
		b := s.over(smtp, http)
		if lasts > 0 {
			b = b.For(s.Lasts.D())
		}
		s.atEmail(script.On(b.Rule().Action.Stage, script.HoldUntilReleased), func(_ script.Hold, release func()) {
			s.begins("%s", text)
			release()
			sleep.For(s.ctx, s.Lasts.D())
		}, b)
	}}
}

// atSender does something to the process that sends, if the file allows it. do calls begun when the process cannot go on as before.
func atSender(text string, m moment, lasts time.Duration, do func(s *strike, from sender, begun func()) error) *Once {
	return &Once{Aim: AtSender, Lasts: lasts, arm: func(s *strike) {
		s.atEmail(s.hold(m), func(h script.Hold, release func()) {
			from, begun := sender{release: release}, false
			from.Process, from.child = s.Supervisor.Owner(h.Peer)
			if from.Process != nil && (from.Program.Kill || s.Compose) {
				s.ended(do(s, from, func() {
					begun = true
					s.locked(func() { s.Target = from.Name() })
					s.begins("%s %s", from.Name(), text)
				}))
			}
			if !begun {
				s.passOn()
			}
		})
	}}
}

// ended is failed for what is done to a process, which another fault may have ended.
func (s *strike) ended(err error) {
	if !errors.Is(err, os.ErrProcessDone) && !errors.As(err, new(Inapplicable)) {
		s.failed(err)
	}
}

func killOnce(kill func(context.Context, sender) error) func(*strike, sender, func()) error {
	return func(s *strike, from sender, begun func()) error {
		err := kill(s.ctx, from)
		if err == nil {
			begun()
		}
		return err
	}
}

func pauseOnce(s *strike, from sender, begun func()) error {
	if err := from.Pause(s.ctx); err != nil {
		return err
	}
	begun()
	from.release()
	sleep.For(s.ctx, s.Lasts.D())
	return from.Resume(context.WithoutCancel(s.ctx))
}

// stoppedOnce sends the signal before the mail server has stored the email, or with [Link.WhenStored] after that.
func stoppedOnce() *Once {
	before := atSender("gets SIGTERM in the middle of the email", incomplete, 0, terminateOnce)
	after := atSender("gets SIGTERM after the mail server has stored the email", afterStoring, 0, terminateOnce)
	return &Once{Aim: AtSender, arm: func(s *strike) {
		if s.WhenStored {
			after.arm(s)
		} else {
			before.arm(s)
		}
	}}
}

func terminateOnce(s *strike, from sender, begun func()) error {
	return from.TerminateAnd(s.ctx, func() { begun(); time.AfterFunc(terminated, from.release) })
}

// atTime is a fault that needs no step or attempt. start returns what ends it, or nil.
func atTime(aim Aim, lasts time.Duration, start func(*strike) (end func())) *Once {
	return &Once{Aim: aim, Lasts: lasts, arm: func(s *strike) {
		now := func() {
			s.locked(func() { s.From = evidence.Now() })
			end := start(s)
			s.beside(func() {
				if end != nil {
					sleep.For(s.ctx, s.Lasts.D())
					end()
				}
			})
		}
		switch {
		case s.WhenStored:
			s.atEmail(s.hold(afterStoring), func(script.Hold, func()) { now() })
		case s.After == 0:
			now()
		default:
			s.beside(func() {
				if sleep.For(s.ctx, s.After.D()) {
					now()
				}
			})
		}
	}}
}

func killTarget(s *strike) func() {
	all := s.Supervisor.Processes()
	err := os.ErrProcessDone
	if i := slices.IndexFunc(all, func(p *application.Process) bool { return p.Name() == s.Target && p.Program.Kill }); i >= 0 {
		err = all[i].Kill(s.ctx)
	}
	if s.ended(err); err == nil {
		s.begins("%s is killed", s.Target)
	} else {
		s.passOn()
	}
	return nil
}

func serviceGone(way string) func(*strike) func() {
	return func(s *strike) func() {
		i := slices.IndexFunc(s.Proxies.Services(), func(service application.Service) bool { return service.Name == s.Target })
		if i < 0 || whyNotAway(s.Proxies.Services()[i], way) != "" {
			s.passOn()
			return nil
		}
		free, ok := s.take(s.Target)
		if !ok {
			s.passOn()
			return nil
		}
		back, err := s.sendAway(s.ctx, s.Proxies.Services()[i], way)
		s.failed(err)
		s.begins("%s %s", s.Target, ServiceIs(way))
		return func() {
			defer free()
			_, err := back()
			s.failed(err)
		}
	}
}

func refuseOnce(s *strike) func() {
	free, ok := s.take(TheMailServer)
	if !ok {
		s.passOn()
		return nil
	}
	refusals, kept := s.countRefusals(), &armed{Application: s.Application, Params: s.rules.Params, ids: map[string]bool{}}
	kept.ID += "-kept"
	s.failed(kept.add(s.over(script.On(smtp.StageMail, script.Drop), script.On(resendapi.StageHeaders, script.Drop)).Rule()))
	s.failed(s.server().Refuse())
	s.begins("the mail server refuses connections for a while")
	return func() {
		defer free()
		if refusals()+kept.witness().Count == 0 {
			s.locked(func() { s.Text = "" })
		}
		kept.remove()
		s.failed(s.server().Listen())
	}
}

// cancel lets the customer cancel, if the order succeeds and was not cancelled before. It returns when the
// application has answered, or seems to wait for what is held. graceOver is closed when no attempt may begin any more.
func (s *strike) cancel(when, step string) (graceOver <-chan struct{}) {
	over, answered, may := make(chan struct{}), make(chan struct{}), false
	s.within(s.ctx, slowStep, func() (ended bool) { ended, may = s.Customers.Order(s.aim); return ended })
	s.locked(func() {
		if may = may && !slices.Contains(s.cancelled, s.aim); may {
			s.cancelled = append(s.cancelled, s.aim)
		}
	})
	if !may {
		close(over)
		s.passOn()
		return over
	}
	s.begins("%s", strings.TrimSpace("the customer cancels "+when))
	s.beside(func() {
		defer close(over)
		s.rules.cancelAnd(s.ctx, s.aim, step, answered)
	})
	select {
	case <-answered:
	case <-time.After(blocked):
	}
	return over
}

func cancelOnce(s *strike) func() {
	s.beside(func() { s.cancel("", "") })
	return nil
}

func cancelInAttemptOnce() *Once {
	return &Once{Aim: AtEmail, arm: func(s *strike) {
		reject := s.over(script.On(smtp.StageDot, script.Reply).Code(451), script.On(resendapi.StageReserved, script.Reply).Code(500))
		s.atEmail(s.hold(beforeStoring), func(script.Hold, func()) {
			select {
			case <-s.cancel("while the mail server holds the email, which it then rejects", ""):
			case <-time.After(s.Customers.Grace() + blocked): // another fault keeps the grace from passing
			}
			s.locked(func() {
				if s.Text == "" {
					s.Text = "the mail server rejects the email after its end"
				}
			})
		}, reject)
	}}
}
