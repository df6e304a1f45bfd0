package faults

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// lateBy is how long after its email a late webhook or bounce comes.
const lateBy = 2 * time.Second

// oneOf divides a share of the emails among several rules of the mail server.
func oneOf(all ...script.Builder) maker {
	return func(s Site, p Params) Outage {
		rules := &MailRules{Server: s.Mail, target: "mail server"}
		for i, b := range all {
			rules.Rules = append(rules.Rules, b.ID(fmt.Sprintf("%s.%d", p.ID, i+1)).Chance(cmp.Or(p.Share, 1)/float64(len(all))).Rule())
		}
		o := Outage{Target: rules.target, Cleanup: rules.Remove, Inject: func(ctx context.Context) (Witness, error) {
			err := rules.Inject(ctx)
			if err == nil {
				err = cmp.Or(p.meanwhile()(ctx), rules.Remove(ctx))
			}
			if rules.Rules[0].Action.Stage == resendapi.StageWebhook {
				return affectedWebhooks(ctx, s.Webhooks.api, rules.Rules), err
			}
			n := 0
			for _, a := range s.Mail.Ledger() {
				if slices.ContainsFunc(a.Rules, func(id string) bool { return strings.HasPrefix(id, p.ID+".") }) {
					n++
				}
			}
			return counted(n, "attempts were affected"), err
		}}
		return aimed(o, s.Mail, p, all...)
	}
}

// refusing is for rules that can end a session before it names an email. The ledger has no row of
// that, so the fault's time explains a claim that led to no attempt.
func refusing(rules maker) maker {
	return func(s Site, p Params) Outage {
		o := rules(s, p)
		inject := o.Inject
		o.Inject = func(ctx context.Context) (Witness, error) {
			from := evidence.Now()
			w, err := inject(ctx)
			w.Refused = []evidence.Span{{From: from, To: evidence.Now()}}
			return w, err
		}
		return o
	}
}

// affectedWebhooks waits for the late ones.
func affectedWebhooks(ctx context.Context, api *resendapi.Server, rules []script.Rule) Witness {
	sleep.For(ctx, lateBy)
	n := 0
	for _, d := range api.Deliveries() {
		if slices.ContainsFunc(rules, func(r script.Rule) bool { return strings.Contains(d.Fault, r.Action.Name()) }) {
			n++
		}
	}
	return counted(n, "webhooks were affected")
}

func lifecycle(what script.Kind, after time.Duration) script.Builder {
	return script.On(resendapi.StageLifecycle, what).For(after)
}

// webhook is a rule for one type of them, "*" for all.
func webhook(what script.Kind, event string) script.Builder {
	return script.On(resendapi.StageWebhook, what).Header(":type", event).First(1)
}
