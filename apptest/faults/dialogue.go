package faults

import (
	"context"
	"errors"
	"slices"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// AccountRejected is the fault in which the mail server rejects the login and MAIL.
const AccountRejected = "account-rejected"

// accountRejectedFor is how long each of the two rejections lasts.
const accountRejectedFor = 3 * time.Second

// overSMTP lets a fault of the dialogue act on the emails that take SMTP.
func overSMTP(build maker) maker {
	return func(a *Application, p Params) Outage {
		onlySMTP := *a
		onlySMTP.HTTP = false
		onlySMTP.Usual = slices.DeleteFunc(slices.Clone(a.Usual), ledger.Attempt.HTTP)
		if len(onlySMTP.Usual) == 0 {
			return Outage{Unavailable: Inapplicable("the application sends nothing over SMTP")}
		}
		return build(&onlySMTP, p)
	}
}

// messagesBefore is the number of messages in a share of a usual run, or 0 if that differs from run to run.
func (a *Application) messagesBefore(quarters int) int {
	if !a.singly() {
		return 0
	}
	return len(a.Usual) * quarters / 4
}

// refusedAtEachStage fails once each stage that no other fault does. Only an application that uses STARTTLS or logs in
// meets those two. The last two come later, so that one email does not use up its attempts.
func refusedAtEachStage(a *Application, p Params) Outage {
	return arm(a, p, slices.Concat(
		after(0, script.On(smtp.StageConnect, script.Reply).Code(421).Times(1)),
		after(0, script.On(smtp.StageSTARTTLS, script.Reply).Code(454).Text("TLS not available due to temporary reason").Times(1)),
		after(0, script.On(smtp.StageAuth, script.Reply).Code(454).Times(1)),
		after(a.messagesBefore(1), script.On(smtp.StageData, script.Reply).Code(451).Times(1)),
		after(a.messagesBefore(2), script.On(smtp.StageDot, script.Drop).Times(1)),
	), nil)
}

// accountRejected rejects the first logins, and after a quarter of the emails each MAIL. Both replies are permanent, but
// neither is about the email. They end in real time, because the application's clock may be moved afterwards.
func accountRejected(a *Application, p Params) Outage {
	login := script.On(smtp.StageAuth, script.Reply).Code(535)
	quota := script.On(smtp.StageMail, script.Reply).Code(550).Text("Daily sending quota exceeded")
	rules := slices.Concat(after(0, login), after(a.messagesBefore(1), quota))
	rules[len(rules)-1].Action.Enhanced = "5.4.5"
	return arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
		defer r.remove()
		var all Witness
		for mailRejected := false; !mailRejected; {
			var rule script.State
			err := r.until(ctx, r.Wait, func() (found bool) {
				rule, found = r.firstRejection()
				return found
			})
			if errors.Is(err, ErrNoMoment) && all.Count > 0 { // no email was left for MAIL
				return all, nil
			}
			if err == nil {
				err = lastFor(ctx, accountRejectedFor)
			}
			if err != nil {
				return Witness{}, err
			}
			w := r.witness()
			r.server().RemoveRule(rule.ID)
			if all.Text != "" {
				all.Text += "; then "
			}
			all.Text += w.Text
			all.Count += w.Count
			mailRejected = rule.Action.Stage == smtp.StageMail
		}
		return all, nil
	})
}

// firstRejection returns the first of the rules that has replied in place of the mail server.
func (r *armed) firstRejection() (script.State, bool) {
	for _, s := range r.server().Rules() {
		if r.ids[s.ID] && s.Action.Kind == script.Reply && s.Injected > 0 {
			return s, true
		}
	}
	return script.State{}, false
}
