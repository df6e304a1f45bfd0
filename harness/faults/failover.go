package faults

import (
	"cmp"
	"context"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// providerFails leaves unresolved attempts at a provider that is down. A sender avoids the provider from
// the first lost reply on, so several sessions hang before the first one is closed.
func providerFails(s Site, p Params) Outage {
	lose := &MailRules{Server: s.Mail, Rules: []script.Rule{script.On(smtp.StageStored, script.Hang).For(time.Second).ID(p.ID + ".reply").Rule()}}
	countLost := func(ctx context.Context) int {
		w, _ := lose.Witness(ctx) // a single rule has no error
		return w.Count
	}
	o := serverDown(s.Mail, p.ID, smtp.StageMail, 0, p.Lasts)
	down := o.Inject
	o.Inject = func(ctx context.Context) (Witness, error) {
		if err := lose.Inject(ctx); err != nil {
			return Witness{}, err
		}
		within(ctx, p.Wait, func() bool { return countLost(ctx) > 0 })
		if err := cmp.Or(For(400*time.Millisecond)(ctx), lose.Remove(ctx)); err != nil {
			return Witness{}, err
		}
		outage, err := down(ctx)
		w := counted(countLost(ctx), "replies were lost, and then connections were refused for "+p.Lasts.String())
		w.Refused = outage.Refused
		return w, err
	}
	return o
}

// providerSilent has its witness from the pooled connections, because a session without a greeting leaves no row in the ledger.
func providerSilent(s Site, p Params) Outage {
	p.Share = 2 // oneOf divides it, so each rule applies to every session
	return oneOf(script.On(smtp.StageConnect, script.Hang), script.On(smtp.StageMail, script.Hang))(s, p)
}
