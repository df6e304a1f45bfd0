package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/targets"
)

const (
	ticketKeys = "ticket:*"
	// ticketTimeout is how long such a fault waits.
	ticketTimeout = time.Minute
)

var errNoTicket = errors.New("no ticket was sent within a minute")

// atTicket builds one of [faults.TicketFaults] so that it hits the send of a ticket.
func (env *Env) atTicket(name, id string) faults.Outage {
	if name == faults.CustomersCancelName {
		return cancelInSend{env: env, id: id, awaitStored: env.awaitCancelRequested}.outage()
	}
	o := faults.Outage{Title: name, Harm: scheduledKind(name).Harm}
	rule := script.Rule{ID: id, Count: 1, Match: script.Match{Key: ticketKeys}, Action: script.Action{Kind: script.Drop, Stage: smtp.StageStored}}
	if name == faults.ReplyLostName {
		o.Target = "mail server"
		o.Inject = func(ctx context.Context) (faults.Witness, error) { return env.loseReply(ctx, rule) }
		return o
	}
	rule.Action.Kind = script.HoldUntilReleased
	if name == faults.KilledBeforeStoringName {
		rule.Action.OnRelease = script.DiscardOnRelease
		rule.Action.Stage = env.stageBeforeStoring()
	}
	o.Target, _, _ = strings.Cut(env.Sender().Name(), "-")
	for _, p := range env.Target.Processes() {
		if strings.HasPrefix(p.Name(), o.Target) {
			o.Processes = append(o.Processes, p.Name())
		}
	}
	o.Inject = func(ctx context.Context) (faults.Witness, error) { return env.killSender(ctx, rule) }
	return o
}

// stageBeforeStoring is where the mail server has read a whole email, and has not stored it yet.
func (env *Env) stageBeforeStoring() script.Stage {
	if env.Variant.HTTP {
		return resendapi.StageReserved
	}
	return smtp.StageDot
}

func (env *Env) loseReply(ctx context.Context, rule script.Rule) (faults.Witness, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, ticketTimeout, errNoTicket)
	defer cancel()
	attempts := env.Mail.Subscribe(ctx)
	if _, err := env.Mail.AddRule(rule); err != nil {
		return faults.Witness{}, err
	}
	defer env.Mail.RemoveRule(rule.ID)
	wait := overdue.Begin(overdue.NextSend)
	for a := range attempts {
		if slices.Contains(a.Rules, rule.ID) {
			return faults.Witness{Text: a.Key + " was stored and got no reply", Count: 1, Keys: []string{a.Key}}, nil
		}
	}
	return faults.Witness{}, wait.Ended(ctx, context.Cause(ctx))
}

// killSender kills the process whose send the rule holds, and restarts it at once.
func (env *Env) killSender(ctx context.Context, rule script.Rule) (faults.Witness, error) {
	if _, err := env.Mail.AddRule(rule); err != nil {
		return faults.Witness{}, err
	}
	defer env.Mail.RemoveRule(rule.ID)
	waiting, cancel := context.WithTimeoutCause(ctx, ticketTimeout, errNoTicket)
	defer cancel()
	wait := overdue.Begin(overdue.NextSend)
	hold, err := env.Mail.AwaitHold(waiting, func(h script.Hold) bool { return h.Rule == rule.ID })
	if err != nil {
		return faults.Witness{}, wait.Ended(waiting, cmp.Or(context.Cause(waiting), err))
	}
	release := func() { env.Mail.Release(hold.ID) }
	name, _, _ := strings.Cut(hold.Client, ".")
	sender := env.Process(name)
	if sender == nil {
		release()
		return faults.Witness{}, fmt.Errorf("the client %q is no process of the system", hold.Client)
	}
	w, err := faults.Killed(releasing{sender, release}).Inject(ctx)
	w.Text = fmt.Sprintf("%s was sending %s; %s", name, hold.Key, w.Text)
	w.Keys = []string{hold.Key}
	return w, err
}

// releasing is a process whose held send is released as soon as it is dead.
type releasing struct {
	targets.Process
	release func()
}

func (p releasing) Kill(ctx context.Context) error {
	defer p.release()
	return p.Process.Kill(ctx)
}

func (l FaultList) aimedFaults() (names []string) {
	for _, f := range l {
		if f.AtTicket {
			names = append(names, f.Name)
		}
	}
	return names
}
