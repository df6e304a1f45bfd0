package faults

import (
	"context"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/sleep"
)

// deadReplayed lets two operators replay at the same time. They race only if several emails are
// DEAD, so it first has the emails of three more customers rejected.
func deadReplayed(s Site, p Params) Outage {
	const domain, customers, patience = "rejected.test", 3, 10 * time.Second
	rule := script.On(smtp.StageRcpt, script.Reply).Code(550).To("*@" + domain).ID(p.ID).Rule()
	rejects := &MailRules{Server: s.Mail, Rules: []script.Rule{rule}}
	return Outage{Target: "operators", Cleanup: rejects.Remove, Inject: func(ctx context.Context) (Witness, error) {
		if err := rejects.Inject(ctx); err != nil {
			return Witness{}, err
		}
		s.Users.Book(ctx, p.ID, customers, domain)
		for end, done := time.Now().Add(patience), false; !done; {
			w, err := rejects.Witness(ctx)
			if err != nil {
				return Witness{}, err
			}
			// It also sleeps after the last rejection, which is not yet recorded in its row.
			done = !sleep.For(ctx, 200*time.Millisecond) || w.Count >= customers || time.Now().After(end)
		}
		if err := rejects.Remove(ctx); err != nil {
			return Witness{}, err
		}
		return s.Users.ReplayDead(ctx)
	}}
}
