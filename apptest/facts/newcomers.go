package facts

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/record"
)

// newcomers are the customers whose $N is higher than any of the fault-free runs.
type newcomers struct {
	after  int    // the highest $N of those runs
	domain string // of their addresses
	// owed is what each of them must or may get. It is empty unless each order of those runs caused an email to $EMAIL.
	owed []Promise
}

// newcomersOf generalises over the customers. It takes a similar email from each of them until none is left:
// one that all customers get is required, and any other is optional.
func newcomersOf(usual map[string][]Promise, orders []record.Order) newcomers {
	getsNothing := func(o record.Order) bool { return usual[o.Email] == nil }
	if len(orders) == 0 || slices.ContainsFunc(orders, getsNothing) {
		return newcomers{}
	}
	_, domain, _ := strings.Cut(orders[0].Email, "@")
	n := newcomers{after: len(orders), domain: "@" + domain}
	left := Map(orders, func(o record.Order) []Promise { return slices.Clone(usual[o.Email]) })
	for len(left) > 0 {
		sample := slices.MinFunc(left, func(a, b []Promise) int { return cmp.Compare(len(a), len(b)) })[0]
		var similar []Promise
		for i, own := range left {
			best := slices.MaxFunc(own, func(a, b Promise) int {
				return cmp.Compare(likeness(sample.Subject, a.Subject), likeness(sample.Subject, b.Subject))
			})
			at := slices.Index(own, best)
			similar, left[i] = append(similar, best), slices.Delete(own, at, at+1)
		}
		common := commonTo(similar)
		common.Optional = common.Optional || len(similar) < len(orders)
		n.owed = append(n.owed, common)
		left = Filter(left, func(own []Promise) bool { return len(own) > 0 })
	}
	return n
}

// commonTo keeps what all promises agree on.
func commonTo(all []Promise) Promise {
	common := all[0]
	for _, p := range all {
		common.FixedSubject = common.FixedSubject && p.FixedSubject && p.Subject == common.Subject
		common.Optional = common.Optional || p.Optional
		if p.mark != common.mark {
			common.mark = ""
		}
		if p.Form != common.Form {
			common.Form = ""
		}
	}
	if !common.FixedSubject {
		common.kind = kindOf(Map(all, func(p Promise) string { return p.Subject })...)
	}
	return common
}

// UnprovenCustomers returns the last orders of a run, if they are by newcomers to whom nothing was sent. The
// application may not have these customers, or may have sold out.
func (m *Model) UnprovenCustomers(r *Record) []record.Order {
	last := m.newcomers.after
	for recipient := range newHistory(r.Rows, nil).AttemptsTo {
		if m.isNewcomer(recipient) && r.OrdersBy(recipient) > 0 {
			last = max(last, CustomerNumber(recipient))
		}
	}
	return Filter(r.Orders, func(o record.Order) bool { return m.isNewcomer(o.Email) && CustomerNumber(o.Email) > last })
}

// DeadProgress is when the application last got on with the dead addresses before the good one had its emails, 0 without
// any. Three attempts for each count, for three minutes. It is slow if it got on later, and circles if it only repeated some.
func DeadProgress(r *Run) (at int64, slow, circles bool) {
	if r.Dead == nil || r.Dead.Good == "" {
		return 0, false, false
	}
	at, served, attempts := r.Ordered, r.Served(r.Rows, r.Dead.Good), map[string]int{}
	for _, a := range r.Attempts {
		switch attempts[a.Recipient]++; {
		case !r.Refuses(a.Recipient), a.From < r.Ordered, served > 0 && a.From > served:
		case attempts[a.Recipient] > 3*r.Due(RecipientOf(a)):
			circles = true
		case Since(a.From, r.Ordered) > 3*time.Minute:
			slow = true
		default:
			at, circles = a.From, false
		}
	}
	return at, slow, circles
}
