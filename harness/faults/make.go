package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults/proxy"
	"mailproof/internal/sleep"
)

// maker is a [Kind.Make].
type maker = func(Site, Params) Outage

func byTarget(pipeline, monolith maker) maker {
	return func(s Site, p Params) Outage {
		if s.Monolith {
			return monolith(s, p)
		}
		return pipeline(s, p)
	}
}

// senderKilled leaves the sender time to start and to send between two kills.
func senderKilled(s Site, p Params) Outage {
	o := Killed(s.Sender)
	if p.Times > 1 {
		o.Times = p.Times
		o.Pause = Gaps(s.Rand(p.ID), 2*time.Second, 7*time.Second)
	}
	return o
}

// shortGaps draws the pauses of a fault that waits for a session anyway.
func shortGaps(s Site, p Params) func() time.Duration {
	return Gaps(s.Rand(p.ID), 200*time.Millisecond, time.Second)
}

func killedWhileHeld(s Site, p Params) Outage {
	return KilledWhileHeld(s.Mail, s.Sender, slices.Repeat(p.Stages, max(1, p.Times)), shortGaps(s, p))
}

func pausedWhileHeld(s Site, p Params) Outage {
	return PausedWhileHeld(s.Mail, s.Sender, max(1, p.Times), p.Lasts, shortGaps(s, p))
}

func startedBeforeServers(s Site, _ Params) Outage {
	var all []Stoppable
	for _, p := range s.Processes {
		stoppable, ok := p.(Stoppable)
		if !ok {
			return Outage{Unavailable: errNotStoppable}
		}
		all = append(all, stoppable)
	}
	return StartedBefore(s.Stack, all, s.Unready, func(process string) []string {
		if strings.HasPrefix(process, "notifyd") {
			return []string{"database", "RabbitMQ", "Kafka"}
		}
		return []string{"database"} // the outbox waits for the rest
	})
}

var errNotStoppable = errors.New("the target's processes cannot be asked to end")

func killedAt(stage script.Stage) maker {
	return func(s Site, p Params) Outage {
		return AtStage(s.Mail, stage, p.Wait, s.Sender, func(held Pausable) Outage { return Killed(held) })
	}
}

func pausedBeforeDot(s Site, p Params) Outage {
	return AtStage(s.Mail, smtp.StageData, p.Wait, s.Sender, func(held Pausable) Outage { return Paused(held, p.Lasts) })
}

// stopping returns the outage of a process that can be asked to end.
func stopping(p Process, outage func(Stoppable) Outage) Outage {
	stoppable, ok := p.(Stoppable)
	if !ok {
		return Outage{Unavailable: errNotStoppable}
	}
	return outage(stoppable)
}

func ends(p Stoppable) Outage { return Ended("", p) }

// ruled lets the mail server apply a rule to a share of the emails.
func ruled(b script.Builder) maker {
	return func(s Site, p Params) Outage {
		rule := b.ID(p.ID)
		if p.Share > 0 {
			rule = rule.Chance(p.Share)
		}
		o := (&MailRules{Server: s.Mail, Rules: []script.Rule{rule.Rule()}}).until(p.meanwhile())
		return aimed(o, s.Mail, p, b)
	}
}

// DomainStall is how long one-domain-stalls lasts in a schedule, and how late its replies are. The
// sender's limit for a reply must be longer.
const DomainStall = 10 * time.Second

// The addresses whose emails one-domain-stalls is about. Those that begin with StallsAtRcpt get no reply to RCPT.
const (
	StalledDomain = "stalled.test"
	StallsAtRcpt  = "rcpt"
)

func domainStalls(s Site, p Params) Outage {
	const everybody = "*@" + StalledDomain
	rules := []script.Rule{script.On(smtp.StageDot, script.Delay).For(DomainStall).To(everybody).ID(p.ID).Rule()}
	stallsAtRcpt := func(to string) bool {
		return strings.HasPrefix(to, StallsAtRcpt) && strings.HasSuffix(to, "@"+StalledDomain)
	}
	if slices.ContainsFunc(s.Recipients(), stallsAtRcpt) {
		rules = append(rules, script.On(smtp.StageRcpt, script.Hang).To(StallsAtRcpt+everybody).ID(p.ID+".rcpt").Rule())
	}
	o := (&MailRules{Server: s.Mail, Rules: rules, Only: []string{everybody}}).During(DomainStall)
	o.Inject = beside(o.Inject, func(ctx context.Context) { s.Users.Book(ctx, p.ID, 40, StalledDomain) })
	return o
}

func stalls(server evidence.Server, cut bool) maker {
	return func(s Site, p Params) Outage {
		if p.Delay > 0 {
			return slowed(string(server), s.Proxies.To(server), p.Lasts, p.Delay)
		}
		return Stalled(string(server), s.Proxies.To(server), p.Lasts, cut)
	}
}

func resets(server evidence.Server, rounds int, pause time.Duration) maker {
	return func(s Site, _ Params) Outage {
		return ConnectionsReset(string(server), s.Proxies.To(server), rounds, pause)
	}
}

// usualLosses is how many answers a fault loses without [Params.Times].
const usualLosses = 2

// loses loses the answers to a statement or request, given as it goes over the wire.
func loses(server evidence.Server, usual proxy.Order) maker {
	return func(s Site, p Params) Outage {
		order := usual
		order.Count = cmp.Or(p.Times, usualLosses)
		order.Every = p.Every
		return AnswerLost("", string(server), s.Proxies.To(server), order, p.Wait)
	}
}

func bindingRemoved(s Site, p Params) Outage {
	o := repeated(TopologyRemoved(s.cluster(), "", exchange, ticketBinding))
	// The system notices it with the next new email, so there must be one.
	o.Restore = func(ctx context.Context) (string, error) {
		s.Users.Book(ctx, p.ID, 1, "customers.test")
		return "", nil
	}
	return o
}

func campaignExpires(s Site, p Params) Outage {
	return Outage{Target: "campaign", Inject: func(ctx context.Context) (Witness, error) { return s.Users.ExpiringCampaign(ctx, p.ID) }}
}

func submittedTwice(s Site, p Params) Outage {
	return Outage{Target: "campaign", Inject: func(ctx context.Context) (Witness, error) { return s.SubmitTwice(ctx, p.ID) }}
}

func cancellationsRepeated(s Site, p Params) Outage {
	return Outage{Target: "topic " + s.Topic, Inject: func(ctx context.Context) (Witness, error) { return s.RepeatCancellations(ctx, p.ID) }}
}

// inputGap lies between the inputs of a fault with [Params.Times], so that the customers' events stand between them.
const inputGap = 100 * time.Millisecond

// produces hands events or messages to the brokers: one of each kind at once, or [Params.Times] of them one by one.
func produces(inputs func(u Users, id string) (kinds int, put func(ctx context.Context, n int) error)) maker {
	return func(s Site, p Params) Outage {
		kinds, put := inputs(s.Users, p.ID)
		count := cmp.Or(p.Times, kinds)
		n := 0
		return repeated(Outage{Target: "inputs", Inject: func(ctx context.Context) (Witness, error) {
			for ; n < count; n++ {
				if p.Times > 0 && !sleep.For(ctx, inputGap) {
					return Witness{}, ctx.Err()
				}
				if err := put(ctx, n); err != nil {
					return Witness{}, err
				}
			}
			return Witness{Text: fmt.Sprintf("the broker accepted %d inputs", count), Count: count}, nil
		}})
	}
}

// repeated injects a fault again until that works, because another fault may have stopped what it needs.
func repeated(o Outage) Outage {
	const pause = 200 * time.Millisecond
	inject := o.Inject
	o.Inject = func(ctx context.Context) (Witness, error) {
		for {
			if w, err := inject(ctx); err == nil || !sleep.For(ctx, pause) {
				return w, err
			}
		}
	}
	return o
}
