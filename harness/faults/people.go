package faults

import (
	"context"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/harness/internal/people"
)

// byHand is the [Kind.Make] of a fault that is the work of one person.
func byHand(work func(context.Context, *people.Person)) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "people", Inject: func(ctx context.Context) (Witness, error) {
			person := &people.Person{
				Desk: s.Desk, ID: p.ID, Rand: s.Rand(p.ID), Record: s.Record, Ledger: s.Mail.Ledger,
				Book: func(ctx context.Context, n int, domain string) { s.Users.Book(ctx, p.ID, n, domain) },
			}
			work(ctx, person)
			return counted(person.Answers(), "responses were compared with the manual"), ctx.Err()
		}}
	}
}

// unknownDecided loses the first reply to each email of the operator's customers.
func unknownDecided(s Site, p Params) Outage {
	lose := script.On(resendapi.StageStored, script.Drop).To(p.ID + "*@" + people.UnknownDomain).First(1).ID(p.ID)
	rules, o := &MailRules{Server: s.Mail, Rules: []script.Rule{lose.Rule()}}, byHand(people.DecideUnknown)(s, p)
	o.Prepare, o.Cleanup = rules.Inject, rules.Remove
	return o
}
