package faults

import (
	"context"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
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
