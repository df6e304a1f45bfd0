package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// badAddress rejects the third customer permanently: some emails come before it, and most after it.
// If an order has several recipients, it rejects the first of one order, a middle one of another, and the last of a third.
func badAddress(a *Application, p Params) Outage {
	customers := a.customers()
	if len(customers) < 2 {
		return Outage{Unavailable: Inapplicable("all emails go to one address")}
	}
	reject := a.over(script.On(smtp.StageRcpt, script.Reply).Code(550), script.On(a.rejection(), script.Reply).Code(422))
	before := min(min(2, (len(customers)-1)/2)+a.channel, len(customers)-1) // another customer on each channel
	chosen := firstMiddleLast(a.recipientsByOrder())
	if len(chosen) == 0 {
		chosen = customers[before : before+1]
	}
	if a.NextCustomer == nil {
		return refuseAddresses(a, p, reject, chosen, rejected)
	}
	// It is one of many in a row. The reply to the final dot is for all recipients, so it needs an email with only one.
	if a.RejectsData && !a.HTTP && len(a.OneOfSeveral) == 0 {
		reject = script.On(smtp.StageDot, script.Reply).Code(552)
	}
	return arm(a, p, after(0, reject.To(literal(a.NextCustomer()))), nil)
}

// deferredAddress gives the third customer 450 until it is cleaned up. A mistyped domain or a full mailbox can get it for hours.
func deferredAddress(a *Application, p Params) Outage {
	customers := a.customers()
	if len(customers) < 2 {
		return Outage{Unavailable: Inapplicable("all emails go to one address")}
	}
	chosen := customers[min(2, (len(customers)-1)/3)]
	postpone := script.On(smtp.StageRcpt, script.Reply).Code(450)
	return refuseAddresses(a, p, postpone, []string{chosen}, func(addresses ...string) Witness {
		return Witness{Text: addresses[0] + " got 450 while other emails were missing", Count: 1, Deferred: addresses[0]}
	})
}

// refuseAddresses applies reject to each attempt for the chosen recipients of a usual run, until it is cleaned up.
func refuseAddresses(a *Application, p Params, reject script.Builder, chosen []string, witness func(addresses ...string) Witness) Outage {
	var rules []script.Rule
	if a.SameCustomers {
		for _, address := range chosen {
			rules = append(rules, reject.To(literal(address)).Rule())
		}
		return arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
			return witness(chosen...), r.until(ctx, r.Wait, r.applied)
		})
	}
	// The address is known only when it comes, so there is only one. Its first attempt is held until the rule
	// for the later ones stands.
	before := slices.Index(a.customers(), chosen[0])
	stage := a.over(reject, script.On(resendapi.StageRequest, script.Accept)).Rule().Action.Stage
	if !a.singly() {
		before = 0
	}
	for _, address := range a.Staff {
		if !a.HTTP { // a request has all its recipients at once, and a hold names the first
			rules = append(rules, script.On(stage, script.Accept).To(literal(address)).Rule())
		}
	}
	rules = append(rules, after(before, script.On(stage, script.HoldUntilReleased).Times(1))...)
	return arm(a, p, append(rules, reject.Times(1).Rule()), func(ctx context.Context, r *armed) (Witness, error) {
		hold, err := r.nextHold(ctx, r.Wait, map[int64]bool{})
		if err != nil {
			return Witness{}, err
		}
		defer r.server().Release(hold.ID)
		return witness(hold.Recipient), r.add(reject.To(literal(hold.Recipient)).Rule())
	})
}

func rejected(addresses ...string) Witness {
	return Witness{Text: fmt.Sprintf("every attempt to %s was rejected", strings.Join(addresses, ", ")), Count: len(addresses), Rejected: addresses}
}

// recipientsByOrder divides the recipients of a usual run, in the order of their emails. Each $EMAIL marks an order.
// Where no email goes to one, the orders are taken to be of one size, or with a workload to have one subject each.
func (a *Application) recipientsByOrder() (orders [][]string) {
	var recipients []string
	var marks, subjects []int
	seen := map[string]bool{}
	for i, row := range a.Usual {
		ordered := application.Number(row.Recipient) > 0
		if ordered && seen[row.Recipient] {
			continue
		}
		if seen[row.Recipient] = true; ordered {
			marks = append(marks, len(recipients))
		}
		if i == 0 || row.Subject != a.Usual[i-1].Subject {
			subjects = append(subjects, len(recipients))
		}
		recipients = append(recipients, row.Recipient)
	}
	switch {
	case len(marks) > 1:
	case a.Orders > 0 && len(seen) >= 2*a.Orders:
		return slices.Collect(slices.Chunk(recipients, len(recipients)/a.Orders))
	case a.Orders > 0:
		return nil
	default:
		marks = subjects
	}
	marks = append(marks, len(recipients)+marks[0])
	for i := 1; i < len(marks); i++ { // as many may come before each $EMAIL as before the first
		orders = append(orders, recipients[marks[i-1]-marks[0]:marks[i]-marks[0]])
	}
	return orders
}

// firstMiddleLast picks from different orders, which do not follow each other if there are enough.
// It is empty unless some orders have several recipients.
func firstMiddleLast(orders [][]string) (chosen []string) {
	orders = slices.DeleteFunc(orders, func(recipients []string) bool {
		return !slices.ContainsFunc(recipients, func(r string) bool { return r != recipients[0] })
	})
	if len(orders) < 2 {
		return nil
	}
	first, middle, last := orders[len(orders)/4], orders[len(orders)/2], orders[3*len(orders)/4]
	chosen = []string{first[0]}
	if len(middle) > 2 && len(orders) > 2 {
		chosen = append(chosen, middle[len(middle)/2])
	}
	chosen = append(chosen, last[len(last)-1])
	return slices.Compact(chosen)
}

// PartlyRejected is the fault that needs [Application.OneOfSeveral].
const PartlyRejected = "partly-rejected"

// Recipient is one of the recipients of an email over SMTP.
type Recipient struct {
	// Address is "" if it differs from run to run.
	Address string
	// Attempt counts the emails to the address, and Position the recipients of the email, from 1.
	Attempt, Position int
}

func partlyRejected(a *Application, p Params) Outage {
	onlySMTP := *a
	onlySMTP.HTTP = false
	var rules []script.Rule
	for i, r := range a.OneOfSeveral {
		match, before := script.Match{Recipient: literal(r.Address), Nth: script.Nth(r.Attempt)}, 0
		if r.Address == "" {
			match, before = script.Match{RecipientNo: script.Nth(r.Position)}, 2*i // the earlier email, and its retry
		}
		for _, rule := range after(before, script.On(smtp.StageRcpt, script.Reply).Code(451).Times(1)) {
			rule.Match = match
			rules = append(rules, rule)
		}
	}
	return arm(&onlySMTP, p, rules, nil)
}
