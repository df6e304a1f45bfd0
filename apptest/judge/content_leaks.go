package judge

import (
	"math"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
)

var (
	// Where the runs without a fault have the leak too, or no batch, only words can tell.
	greeting = regexp.MustCompile(`(?i)\b(?:hi|hello|hey|dear|hallo|hola|bonjour)(?: customer| user)?$`)
	private  = regexp.MustCompile(`(?i)(?:token|unsubscribe|/(?:order|invoice|ticket|booking|invite|account)s?)$`)
	batchID  = regexp.MustCompile(`(?i)(?:\bref|\?[\w-]*sig(?:nature)?)$`)

	customerName = regexp.MustCompile(`(?i)customer\d+`)
	digits       = regexp.MustCompile(`\d+`)
	capitals     = regexp.MustCompile(`^[A-Z-]+$`)
	// identifier is too long, or has too many letters, for a count or a price.
	identifier = regexp.MustCompile(`^\d{5,}$|^\pL[\pL_-]+\d[\w-]*$`)
)

// leak is a value in a message, which the email of another customer has too, or had without a fault.
type leak struct {
	content.Holder
	arrived *facts.Message
	owner   content.Holder
	// owned is true if the value was the owner's alone in both runs without a fault.
	owned bool
	held  content.Holders // in this run
}

// leakExemptions hold whatever shows the leak.
var leakExemptions = exemptions[leak]{
	{"names-its-recipient", func(_ *facts.Run, l leak) bool { return names(l.Part.Value, l.Recipient) }},
	// Both got one email: if that is wrong, it is a wrong recipient.
	{"sent-together", func(r *facts.Run, l leak) bool { return slices.ContainsFunc(l.arrived.Of.With, r.HasOwnEmails) }},
	// Test data that is picked from a list by $N repeats when there are more orders than without a fault.
	{"test-data-repeats", func(r *facts.Run, l leak) bool {
		extra := func(customer string) bool { return !r.GetsOwnEmails(customer) || r.OrdersBy(customer) > 1 }
		return l.owner.Spread().Stable > 0 && (extra(l.Recipient) || extra(l.owner.Recipient))
	}},
	// An id, and whatever is made from it, is given again after a rollback.
	{"value-of-a-reused-id", func(r *facts.Run, l leak) bool {
		fromID := l.owner.Spread().Stable > 0 || l.Part.Type == content.InFile
		rolledBack := r.OrderFailed(l.Recipient) || r.OrderFailed(l.owner.Recipient) || r.WorkloadFailed != ""
		return fromID && rolledBack && !customerName.MatchString(l.Part.Value)
	}},
}

// sharingExemptions hold where only counting shows that a value is one customer's.
var sharingExemptions = exemptions[leak]{
	{"same-for-all", func(r *facts.Run, l leak) bool { return r.UsualContent().Constant(l.Part.Value, l.owner.Template) }},
	// The constant of a slot may change with the day or the process.
	{"beside-own-values", func(r *facts.Run, l leak) bool {
		sample, slot := l.owner.Template.Samples[0], l.Part.Slot
		own := func(s *content.Message, h content.Holders) int {
			return len(slices.DeleteFunc(s.In(slot), func(v string) bool { return len(h[v]) != 1 }))
		}
		usual := max(1, own(sample, r.UsualContent().HeldWith(sample)))
		return !l.owned && len(l.In(slot)) <= len(sample.In(slot)) && own(l.Message, l.held) >= usual
	}},
	// Without a fault, each email may have been a batch, or have had a second, of its own.
	{"id-of-a-batch", func(_ *facts.Run, l leak) bool { return !l.owned && batchID.MatchString(l.owner.Part.Label) }},
	{"file-with-a-time", func(_ *facts.Run, l leak) bool {
		differsInABurst := l.owner.Spread().Shared == 0 && l.owner.Template.HadBurst()
		return l.Part.Type == content.InFile && !l.owned && !differsInABurst
	}},
	{"equal-by-chance", func(r *facts.Run, l leak) bool { return !l.identifies() && !l.beyondChance(r) }},
}

// leaksOf has a finding for each value of another customer in a message, wherever it stands.
func leaksOf(r *facts.Run, s *facts.Message, held content.Holders, piledFile string) (all []finding) {
	for _, p := range slices.DeleteFunc(slices.Clone(s.Values), content.Part.Incidental) {
		l := leak{Holder: content.Holder{Message: s.Message, Part: p}, arrived: s, held: held}
		greeted := l.findOwner(r)
		if l.owner.Message == nil || l.owner.Recipient == s.Recipient {
			continue
		}
		certain := greeted || p.Value == piledFile || l.sharedSecret(r)
		if !certain && !l.owner.Spread().Personal() {
			continue
		}
		exemption, whose := leakExemptions.find(r, l), "which belongs to "+l.owner.Recipient
		if exemption == "" && !certain {
			exemption = sharingExemptions.find(r, l)
		}
		if slices.ContainsFunc(held[p.Value], func(h content.Holder) bool { return h.Recipient == l.owner.Recipient && h.Stored }) {
			whose = "which " + l.owner.Recipient + " got too"
		}
		all = append(all, finding{cause: because(leakedValue, "it has "+p.Describe()+", "+whose), exemption: exemption})
	}
	return all
}

// findOwner takes whom a greeting names, or who had the value without a fault, or who had it first.
func (l *leak) findOwner(r *facts.Run) (greeted bool) {
	value, holders := l.Part.Value, l.held[l.Part.Value]
	if r.Order && len(r.AloneEmails) == 0 && greeting.MatchString(l.Part.Label) { // otherwise [checkAlone] needs no words
		for _, o := range r.Orders {
			numbered := l.held.Has(value, o.Email) && names("customer"+strings.TrimLeft(digits.FindString(value), "0"), o.Email)
			personal := numbered && l.Template != nil && !r.UsualContent().Constant(value, l.Template)
			if personal || names(value, o.Email) {
				l.owner = content.Holder{Message: &content.Message{Recipient: o.Email, Template: l.Template}, Part: l.Part}
				return true
			}
		}
	}
	// If the owner has not got it, a number may have gone to the next order, and so may all values when an order fails.
	owner, owned := r.UsualContent().Owners[value]
	sameOrders := r.OrdersFailed()+len(r.Repeats) == 0 && owner.Message != nil && owner.Spread().Stable == owner.Spread().Alone
	staysOwn := sameOrders && isName(owner.Part)
	if owned && (staysOwn || l.held.Has(value, owner.Recipient)) {
		l.owner, l.owned = owner, true
	} else if len(holders) > 0 {
		l.owner = holders[0]
	}
	return false
}

// names reports whether a value has the name of a customer that mailproof has chosen.
func names(value, customer string) bool {
	name := customerName.FindString(value)
	return name != "" && strings.HasPrefix(customer, strings.ToLower(name)+"@")
}

func isName(p content.Part) bool {
	word := !p.Code && !content.HasDigit(p.Value) && !content.IsToken(p.Value)
	return p.Type == content.InText && (word || customerName.MatchString(p.Value))
}

// sharedSecret reports whether a random value gives access to something, so that no two customers may have it.
func (l leak) sharedSecret(r *facts.Run) bool {
	p := l.Part
	race := p.Type == content.InLink && l.Spread().Erratic && private.MatchString(p.Label)
	named := p.Credential() || race
	if !r.Order || !named || l.owner.Template == nil {
		return false
	}
	// In a link that has another token, or that is the customer's own in another way, it may be that of a tenant.
	onlyParameter := !p.InPath() && len(content.Tokens(p.Link)) < 2
	only := p.Code || onlyParameter || slices.Contains(l.owner.Links, p.Link)
	unguessable := content.IsToken(p.Value) || p.Credential() && l.beyondChance(r)
	return only && unguessable && r.UsualContent().Random(p.Value)
}

// identifies reports whether a value tells one customer from all others, however few such values there are.
func (l leak) identifies() bool {
	p, home := l.Part, l.owner.Part
	switch {
	case p.Type == content.InFile:
		return true
	case !l.owned:
		return false
	case isName(home), home.Type == content.InFileName, content.IsToken(p.Value):
		return true
	}
	return identifier.MatchString(p.Value) || home.InPath() && p.Slot == home.Slot
}

// beyondChance compares the number of equal values with what random ones would give.
func (l leak) beyondChance(r *facts.Run) bool {
	value, home, n, equal := l.Part.Value, l.owner.Part, 0, 0
	word := isName(home) && !capitals.MatchString(value)
	fromAList := r.UsualContent().Recurs(value) && (l.owner.Spread().Shared > 0 || !content.IsToken(value))
	if len(value) < 4 || word || fromAList {
		return false
	}
	for other, holders := range l.held {
		alike := len(other) == len(value) && holders[0].Part.Slot == home.Slot && !r.UsualContent().Constant(other, l.owner.Template)
		if other == value || alike {
			n, equal = n+len(holders), equal+len(holders)-1
		}
	}
	pairs := float64(n*(n-1)) / 2
	failed := slices.DeleteFunc(slices.Clone(r.Rows), func(a facts.Attempt) bool { return a.Fault == "" })
	if slices.ContainsFunc(failed, func(a facts.Attempt) bool {
		return facts.RecipientOf(a) == l.owner.Recipient && a.ID+1 == l.arrived.Attempt.ID
	}) {
		pairs = float64(len(failed)) // it directly follows a failed attempt with this value
	}
	space := l.owner.Spread().Space(value)
	if home.Credential() && len(l.held[value]) > facts.Several { // too few different ones for an estimate
		space = max(space, math.Pow(10, float64(min(len(value), 6))))
	}
	return content.BeyondChance(equal, pairs, space)
}
