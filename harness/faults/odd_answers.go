package faults

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// usedWithin is how long rules wait for the requests that they are to meet.
const usedWithin = 15 * time.Second

// eachOnce applies one rule after the other, each to one request.
func eachOnce(all ...script.Builder) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "mail server", Inject: func(ctx context.Context) (Witness, error) {
			used, end := 0, time.Now().Add(usedWithin)
			for i, b := range all {
				id, err := s.Mail.AddRule(b.ID(fmt.Sprintf("%s.once-%d", p.ID, i+1)).Times(1).Rule())
				if err != nil {
					return Witness{}, err
				}
				applied := func() bool {
					rules := s.Mail.(interface{ Rules() []script.State }).Rules()
					return slices.ContainsFunc(rules, func(r script.State) bool { return r.ID == id && r.Injected > 0 })
				}
				if within(ctx, time.Until(end), applied); applied() {
					used++
				}
				s.Mail.RemoveRule(id)
			}
			return counted(used, "kinds of response were given"), ctx.Err()
		}}
	}
}

// oddAnswers are those of any API to a request that sends.
func oddAnswers() []script.Builder {
	return []script.Builder{
		script.On(providers.StageStored, providers.Empty), script.On(providers.StageStored, providers.NoID),
		script.On(providers.StageStored, providers.Truncate), script.On(providers.StageStored, script.Cut).Bytes(9),
		script.On(providers.StageRequest, script.Reply).Code(408), script.On(providers.StageRequest, script.Reply).Code(409),
		script.On(providers.StageRequest, script.Reply).Code(503),
	}
}

// brokenLists show no email, and none of them proves that there is none.
func brokenLists() []script.Builder {
	on := func(what script.Kind) script.Builder {
		return script.On(providers.StageOther, what).Header(":method", "GET")
	}
	return []script.Builder{on(script.Reply).Code(500), on(providers.NoID), on(providers.Truncate), on(script.Garbage)}
}

// listFails leaves the outcome of two emails to the API's list, one that was sent and one that was not. Each takes
// seconds there. The list also has another email to each of the two addresses, which a reader meets first.
func listFails(s Site, p Params) Outage {
	to := func(customer string) string { return p.ID + "-" + customer + "@unlisted.test" }
	unknown := &MailRules{Server: s.Mail, Rules: []script.Rule{
		script.On(providers.StageWebhook, script.Drop).To(to("*")).ID(p.ID + ".silent").Rule(),
		script.On(providers.StageStored, script.Drop).To(to("sent")).Times(1).ID(p.ID + ".sent").Rule(),
		script.On(providers.StageReserved, script.Reply).Code(500).To(to("unsent")).Times(1).ID(p.ID + ".unsent").Rule(),
	}}
	o := eachOnce(brokenLists()...)(s, p)
	o.Prepare = unknown.Inject // they stay: another fault may delay these emails
	o.Inject = beside(o.Inject, func(ctx context.Context) {
		for i, customer := range []string{"sent", "unsent", "sent", "unsent"} {
			s.Users.BookAs(ctx, fmt.Sprint(p.ID, ".", i), to(customer))
		}
	})
	return o
}

// accountBlocked lets enough customers of several domains book that a sender can tell its account from their addresses.
func accountBlocked(s Site, p Params) Outage {
	const domains, each = 6, 10
	o := ruled(script.On(smtp.StageDot, script.Reply).Code(554).Text("Declined by rule 17 of the house"))(s, p)
	o.Inject = beside(o.Inject, func(ctx context.Context) {
		var all sync.WaitGroup
		for i := range domains {
			all.Go(func() { s.Users.Book(ctx, fmt.Sprint(p.ID, ".", i), each, fmt.Sprintf("shop%d.test", i)) })
		}
		all.Wait()
	})
	return o
}

// beside does work while a fault is injected.
func beside(inject func(context.Context) (Witness, error), work func(context.Context)) func(context.Context) (Witness, error) {
	return func(ctx context.Context) (Witness, error) {
		var working sync.WaitGroup
		defer working.Wait()
		working.Go(func() { work(ctx) })
		return inject(ctx)
	}
}
