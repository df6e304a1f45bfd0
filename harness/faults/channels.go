package faults

import (
	"context"
	"slices"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults/responses"
	"mailproof/internal/sleep"
)

// ofSMS lets a fault of the mail server act on the SMS provider.
func ofSMS(build maker) maker {
	return func(s Site, p Params) Outage {
		s.Mail = s.SMS
		o := build(s, p)
		o.Target = string(evidence.SMSProvider)
		return o
	}
}

// smsProviderDown reads one request and closes its connection before it refuses all, so the ledger names an SMS.
func smsProviderDown(s Site, p Params) Outage {
	return serverDown(s.Mail, p.ID, providers.StageRequest, 3*time.Second, p.Lasts)
}

func smsReply(stage script.Stage, code int) script.Builder {
	return script.On(stage, script.Reply).Code(code)
}

// backlogReply is how long the mail server takes for each email of a backlog. It is less than the time
// from which a sender avoids a domain.
const backlogReply = 600 * time.Millisecond

// urgentBehindBacklog makes the mail server slow for a backlog, until the urgent emails have arrived.
func urgentBehindBacklog(s Site, p Params) Outage {
	const domain = "backlog.test"
	rules := &MailRules{Server: s.Mail, Rules: []script.Rule{script.On(providers.StageStored, script.Delay).For(backlogReply).To("*@" + domain).ID(p.ID).Rule()}}
	return Outage{Target: "mail server", Cleanup: rules.Remove, Inject: func(ctx context.Context) (Witness, error) {
		if err := rules.Inject(ctx); err != nil {
			return Witness{}, err
		}
		s.UrgentBehindBacklog(ctx, p.ID, domain)
		if err := rules.Remove(ctx); err != nil {
			return Witness{}, err
		}
		return rules.Witness(ctx)
	}}
}

func readersUnsubscribe(s Site, p Params) Outage {
	return Outage{Target: "readers", Inject: func(ctx context.Context) (Witness, error) { return s.Unsubscribe(ctx, p.ID) }}
}

// SMSRules is [MailRules] for the SMS provider.
func SMSRules(name string, provider MailServer, rules []script.Rule) *MailRules {
	return &MailRules{Title: name, Server: provider, Rules: rules, target: string(evidence.SMSProvider)}
}

// smsUnconfirmed leaves the outcome of SMS to the provider's list. It aims at the numbers that end with 0 to 4.
func smsUnconfirmed(s Site, p Params) Outage {
	const numbers = "*[0-4]"
	silent := &MailRules{Server: s.Mail, Rules: []script.Rule{script.On(providers.StageWebhook, script.Drop).To(numbers).ID(p.ID).Rule()}}
	sent, unsent := script.On(providers.StageStored, script.Drop).To(numbers), smsReply(providers.StageReserved, 500).To(numbers)
	o := eachOnce(slices.Concat([]script.Builder{sent, unsent}, brokenLists(), []script.Builder{sent})...)(s, p)
	o.Prepare = silent.Inject // it stays: a callback may come after the fault
	return o
}

// smsUndelivered aims at the other numbers. Its witness names the SMS whose report the system has accepted.
func smsUndelivered(s Site, p Params) Outage {
	const numbers = "*[5-9]"
	o := oneOf(lifecycle(providers.Undelivered, time.Nanosecond).To(numbers), lifecycle(providers.Undelivered, lateBy/2).To(numbers),
		lifecycle(providers.Fail, time.Nanosecond).To(numbers), script.On(providers.StageWebhook, providers.BadSignature).To(numbers))(s, p)
	inject := o.Inject
	o.Inject = func(ctx context.Context) (Witness, error) {
		w, err := inject(ctx)
		sleep.For(ctx, lateBy)
		callbacks := s.Mail.(*providers.Server).Callbacks()
		for _, a := range s.Mail.Ledger() {
			if a.Stored && Returned(a.Fault) && slices.ContainsFunc(callbacks, func(c providers.Callback) bool {
				return c.SID == a.MessageID && c.Code/100 == 2 && (c.Status == "undelivered" || c.Status == "failed")
			}) {
				w.Keys = append(w.Keys, a.Key)
			}
		}
		return w, err
	}
	return o
}

// smsRepliesLate delays the SMS to two kinds of number, for long enough that a kill meets some.
func smsRepliesLate(s Site, _ Params) Fault {
	late := func(kind int, stage script.Stage) script.Rule {
		prefix := responses.NumberPrefix(kind)
		return script.On(stage, script.Delay).For(300 * time.Millisecond).To(prefix + "*").ID(prefix).Rule()
	}
	return SMSRules(SMSLateName, s.SMS, []script.Rule{
		late(responses.LateBeforeNumber, providers.StageReserved), late(responses.LateAfterNumber, providers.StageStored),
	})
}
