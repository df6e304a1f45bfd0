package faults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

const refusedFor = 8 * time.Second

// disconnected ends three connections, each in another way, because clients handle a reply, an end of file and a reset
// on different paths. Nothing is stored yet, so even a sender that prefers a loss to a duplicate must try again.
// Over SMTP, two further connections break after the 250, which must not make the sender try again.
func disconnected(a *Application, p Params) Outage {
	return arm(a, p, a.disconnectRules(), nil)
}

// disconnectRules break SMTP at RCPT: a client may take a break at MAIL for a stale connection, as in [idleClosed].
func (a *Application) disconnectRules() []script.Rule {
	if a.HTTP {
		return []script.Rule{
			script.On(resendapi.StageHeaders, script.Drop).Times(2).Rule(),
			script.On(resendapi.StageHeaders, script.Reset).Times(1).Rule(),
		}
	}
	return []script.Rule{
		script.On(smtp.StageMail, script.Reply).Code(421).Times(1).Rule(),
		script.On(smtp.StageRcpt, script.Drop).Times(1).Rule(),
		script.On(smtp.StageRcpt, script.Reset).Times(1).Rule(),
		script.On(smtp.StageReplied, script.Drop).Times(1).Rule(),
		script.On(smtp.StageQuit, script.Drop).Times(1).Rule(),
	}
}

// idleClosed closes a connection after a reply. Only a second email shows that a connection is kept;
// after the first, the close would meet the QUIT of a client that keeps none. It is done three times,
// because the email may have been the last of its batch: over SMTP, once in each of [idleCloses].
func idleClosed(a *Application, p Params) Outage {
	rules := []script.Rule{script.On(resendapi.StageReplied, script.Drop).Times(len(idleCloses)).Rule()}
	if !a.HTTP {
		rules = idleCloseRules()
	}
	for i := range rules {
		rules[i].Match.Message = script.From(2)
	}
	var later func() Witness
	o := arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
		later = r.idleCloseWitness
		err := r.until(ctx, r.Wait, func() bool { return r.applied() || r.stored() >= len(r.Usual) && r.Missing() == 0 })
		if err == nil && !r.applied() {
			err = Inapplicable("the application keeps no connection: each email had one of its own")
		}
		return Witness{}, err
	})
	o.Later = func() Witness { return later() }
	return o
}

// idleCloses are the ways in which SMTP servers end an idle connection: silently, with the 421 of Postfix, and
// with the 451 that SES is reported to send.
var idleCloses = []struct {
	name string
	code int // of the last reply, 0 for none
	text string
}{
	{name: "silently"},
	{name: "with a 421", code: 421, text: "Error: timeout exceeded"},
	{name: "with a 451", code: 451, text: "Timeout waiting for data from client."},
}

// beforeIdleReply separates that reply from the one to the email, so that a client does not read both at once.
const beforeIdleReply = 100 * time.Millisecond

// idleCloseRules apply each of [idleCloses] to one email. The timeout is over at once, because a sender with a
// backlog is never idle. It finds the reply when it sends its next command, as it would after a real pause.
func idleCloseRules() (rules []script.Rule) {
	once := func(kind script.Kind) script.Builder {
		return script.On(smtp.StageReplied, kind).Times(1)
	}
	for _, way := range idleCloses {
		if way.code == 0 {
			rules = append(rules, once(script.Drop).Rule())
			continue
		}
		rules = append(rules,
			once(script.Delay).For(beforeIdleReply).Rule(),
			once(smtp.CloseIdle).For(time.Nanosecond).Code(way.code).Text(way.text).Rule(),
			once(script.Accept).Rule(), // keeps the next rules for the next email
		)
	}
	return rules
}

// idleCloseWitness names the ways that were used, and those for which the application kept too few connections.
func (r *armed) idleCloseWitness() Witness {
	if r.HTTP {
		return r.witness()
	}
	closed := 0
	for _, s := range r.server().Rules() {
		closes := s.Action.Kind == script.Drop || s.Action.Kind == smtp.CloseIdle
		if r.ids[s.ID] && closes {
			closed += s.Injected
		}
	}
	if closed == 0 {
		return Witness{}
	}
	var ways []string
	for _, way := range idleCloses {
		ways = append(ways, way.name)
	}
	text := fmt.Sprintf("kept connections closed: %d (%s)", closed, strings.Join(ways[:closed], ", "))
	if closed < len(ways) {
		text += "; too few were kept to close one " + strings.Join(ways[closed:], " or ")
	}
	return Witness{Text: text, Count: closed}
}

// refused lets connections in again, some time after the first one was refused. Connections that the
// application has kept are closed when it uses them.
func refused(a *Application, p Params) Outage {
	rules := after(0, a.over(script.On(smtp.StageMail, script.Drop), script.On(resendapi.StageHeaders, script.Drop)))
	// The kernel counts refused connections, but not by port. If others fail too, only the mail server
	// can tell when the first email comes, so it listens until then.
	if a.FailsToConnect {
		rules = append(rules, a.over(script.On(smtp.StageConnect, script.Reset), script.On(resendapi.StageConnect, script.Reset)).Rule())
	}
	count := func() int { return 0 }
	o := arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
		err := r.until(ctx, r.Wait, func() bool { return r.applied() || !a.FailsToConnect && count() > 0 })
		if err == nil && a.FailsToConnect {
			count, err = a.countRefusals(), r.server().Refuse()
		}
		for end := time.Now().Add(refusedFor); err == nil && time.Now().Before(end); count() {
			err = lastFor(ctx, 5*glance)
		}
		n := count() + r.witness().Count
		r.remove()
		return Witness{Text: fmt.Sprintf("%d connections were refused or closed", n), Count: n}, errors.Join(err, r.server().Listen())
	})
	if add := o.Prepare; !a.FailsToConnect {
		o.Prepare = func(ctx context.Context) error {
			count = a.countRefusals()
			return errors.Join(add(ctx), a.server().Refuse())
		}
	}
	return o
}

// allServersAway lasts from Prepare to Cleanup. It resets connections instead of refusing them, so that its rules count each.
func allServersAway(a *Application, p Params) Outage {
	a.Usual = []ledger.Attempt{{Transport: "smtp"}, {Transport: "resend"}} // also a server to which it only fails over
	return onEachServer(func(a *Application, p Params) Outage {
		fail := a.over(script.On(smtp.StageConnect, script.Reset), script.On(resendapi.StageRequest, script.Reply).Code(503))
		slow := script.On(fail.Rule().Action.Stage, script.Delay).For(250 * time.Millisecond).Times(5) // so that a short cron job is seen
		return arm(a, p, []script.Rule{slow.Rule(), fail.Rule(), a.over(script.On(smtp.StageMail, script.Drop), fail).Rule()}, nil)
	})(a, p)
}

// countRefusals returns a function that counts the refused connections from now on. It must be called
// often, because the kernel begins at 0 when a container starts again.
func (a *Application) countRefusals() func() int {
	last := a.Supervisor.FailedConnections()
	sum := 0
	return func() int {
		now := a.Supervisor.FailedConnections()
		sum, last = sum+max(0, now-last), now
		return sum
	}
}
