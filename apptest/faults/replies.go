package faults

import (
	"cmp"
	"context"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

const (
	// slowReply is longer than many clients wait, and much shorter than the ten minutes that they
	// should (RFC 5321 4.5.3.2.6).
	slowReply  = 20 * time.Second
	limitedFor = 3 * time.Second
	// someOf is the number of messages from which a fault affects a third of them instead of all.
	someOf = 10
)

// first applies a rule to the first n attempts of a run.
func first(n int, smtp, http script.Builder) maker {
	return func(a *Application, p Params) Outage {
		return arm(a, p, after(0, a.over(smtp, http).Times(n)), nil)
	}
}

// aThird applies a rule to the first attempt of a third of the messages. They are counted, not drawn, so
// each seed has the same.
func aThird(smtp, http script.Builder) maker {
	return func(a *Application, p Params) Outage {
		b := a.over(smtp, http).First(1)
		n := a.sends()
		if n < someOf {
			return arm(a, p, after(0, b.Times(n)), nil)
		}
		rules := after(0, b.Times(1))
		for _, gap := range a.gaps() {
			rules = append(rules, after(gap, b.Times(1))...)
		}
		return arm(a, p, rules, nil)
	}
}

// gaps says how many messages pass before each further one that [aThird] affects. If an order has several,
// equal gaps could meet the same one of each order. These meet all, whether an order goes on after a failure or not.
func (a *Application) gaps() (gaps []int) {
	cycle := []int{2}
	if len(a.Staff) > 0 || a.sends() > cmp.Or(a.Orders, len(a.customers())) {
		cycle = []int{1, 2, 1, 4, 1, 3}
	}
	for i := range (a.sends() - 1) / 3 {
		gaps = append(gaps, cycle[i%len(cycle)])
	}
	return gaps
}

// greylisted rejects each recipient once, or with [Application.LastEmail] only the next customer.
func greylisted(a *Application, p Params) Outage {
	b := a.over(script.On(smtp.StageRcpt, script.Reply).Code(451), script.On(resendapi.StageRequest, script.Reply).Code(503)).First(1)
	if a.LastEmail {
		return arm(a, p, after(0, b.To(literal(a.NextCustomer())).Times(1)), nil)
	}
	if !a.HTTP {
		return arm(a, p, after(0, b), nil)
	}
	// The API counts attempts by their key, and a client may take a new key for each attempt.
	if !a.SameCustomers || !a.singly() {
		return arm(a, p, after(0, b.Times(a.sends())), nil)
	}
	var rules []script.Rule
	for _, address := range a.customers() {
		rules = append(rules, b.To(literal(address)).Times(1).Rule())
	}
	return arm(a, p, rules, nil)
}

// rateLimited reaches the limit after half of the emails, however fast they come. It ends in real
// time, because the application's clock may be moved afterwards.
func rateLimited(a *Application, p Params) Outage {
	before := 0
	if a.singly() {
		before = len(a.Usual) / 2
	}
	limit := a.over(
		script.On(smtp.StageMail, script.Reply).Code(450).Text("too many emails, slow down"),
		script.On(resendapi.StageRequest, script.Reply).Code(429).Error("rate_limit_exceeded").For(limitedFor))
	return arm(a, p, after(before, limit), func(ctx context.Context, r *armed) (Witness, error) {
		defer r.remove()
		if err := r.until(ctx, r.Wait, r.applied); err != nil {
			return Witness{}, err
		}
		err := lastFor(ctx, limitedFor)
		return r.witness(), err
	})
}
