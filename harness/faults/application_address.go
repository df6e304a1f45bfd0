package faults

import (
	"context"
	"fmt"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// badAddress rejects the third customer permanently: some emails come before it, and most after it.
func badAddress(s Site, p Params) Outage {
	a := s.Application
	customers := a.customers()
	if len(customers) < 2 {
		return Outage{Unavailable: Inapplicable("all emails go to one address")}
	}
	reject := a.over(script.On(smtp.StageRcpt, script.Reply).Code(550), script.On(a.rejection(), script.Reply).Code(422))
	before := min(min(2, (len(customers)-1)/2)+a.channel, len(customers)-1) // another customer on each channel
	if a.SameCustomers {
		return arm(s, p, after(0, reject.To(literal(customers[before]))), func(ctx context.Context, r *armed) (Witness, error) {
			return rejected(customers[before]), r.until(ctx, r.Wait, r.applied)
		})
	}
	// The address is known only when it comes. Its first attempt is held until the rule for the later ones stands.
	var rules []script.Rule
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
	return arm(s, p, append(rules, reject.Times(1).Rule()), func(ctx context.Context, r *armed) (Witness, error) {
		hold, err := r.nextHold(ctx, r.Wait, map[int64]bool{})
		if err != nil {
			return Witness{}, err
		}
		defer r.server().Release(hold.ID)
		return rejected(hold.Recipient), r.add(reject.To(literal(hold.Recipient)).Rule())
	})
}

func rejected(address string) Witness {
	return Witness{Text: fmt.Sprintf("every attempt to %s was rejected", address), Count: 1, Rejected: []string{address}}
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

func partlyRejected(s Site, p Params) Outage {
	a := *s.Application
	a.HTTP = false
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
	return arm(Site{Application: &a}, p, rules, nil)
}
