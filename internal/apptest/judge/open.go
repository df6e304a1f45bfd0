package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/internal/apptest/record"
)

// mostOpened limits the copies of one email that are opened.
const mostOpened = 10

// use is an email that its customer must be able to use, and what the command open made of it.
type use struct {
	delivery
	rows  []row         // the copies, by time
	opens []record.Open // by time
	works bool
}

func worked(o record.Open) bool { return o.Failed == "" }

func (u use) failed() bool { return len(u.opens) > 0 && !u.works }

func (u use) newest() row { return u.rows[len(u.rows)-1] }

func (u use) last() record.Open { return u.opens[len(u.opens)-1] }

// tries are those of one copy.
func (u use) tries(id int64) []record.Open {
	return slices.DeleteFunc(slices.Clone(u.opens), func(o record.Open) bool { return o.Row != id })
}

// said is the last try in a few words.
func (u use) said() string {
	o := u.last()
	return fmt.Sprintf("open with LINK=%q CODE=%q: %s", o.Link, o.Code, o.Failed)
}

// uses leaves out the emails that an application may revoke: those of orders that were cancelled, that
// expect no longer lists, or that a later order has replaced.
func (t *tally) uses() (all []use) {
	if !t.Open {
		return nil
	}
	r, arrived := t.record, t.arrived()
	slices.SortStableFunc(arrived, func(a, b delivery) int { return byTime(a.copies[0], b.copies[0]) })
	for _, d := range arrived {
		customer := d.promise.recipient
		if _, cancelled := r.CancelOf(customer); cancelled || t.Expect && d.optional {
			continue
		}
		orders := r.ordersUntil(customer, d.copies[0].From)
		i := slices.IndexFunc(all, func(u use) bool {
			return u.promise.recipient == customer && (u.name() == d.name() || len(orders) != 1 && t.oneKind(u.name(), d.name()))
		})
		switch {
		case i < 0:
			all = append(all, use{delivery: d, rows: d.copies})
		case len(orders) > 1 && orders[len(orders)-1].From > all[i].newest().From:
			all[i] = use{delivery: d, rows: d.copies}
		default: // nothing says which of the two holds
			all[i].rows = slices.SortedStableFunc(slices.Values(slices.Concat(all[i].rows, d.copies)), byTime)
		}
	}
	all = slices.DeleteFunc(all, func(u use) bool { // a later order may replace the token although its own email has not come
		orders := r.ordersUntil(u.promise.recipient, r.Closed)
		return len(orders) > 1 && orders[len(orders)-1].From > u.newest().From
	})
	r.addOpens(all)
	return all
}

func (r *Run) ordersUntil(customer string, at int64) (own []record.Order) {
	for _, o := range r.Orders {
		if o.Email == customer && o.From <= at {
			own = append(own, o)
		}
	}
	if p, _ := lastRepeat(r.Repeats, customer, at); p.InPlaceOf != "" {
		own = append(own, p.Order)
	}
	return own
}

// addOpens also counts an email as working if its link or code worked in another one: it may work only once.
func (r *Run) addOpens(all []use) {
	of, spent := map[int64]*use{}, map[[2]string]bool{}
	for i, u := range all {
		for _, a := range u.rows {
			of[a.ID] = &all[i]
		}
	}
	for _, o := range r.Opens {
		if u := of[o.Row]; u != nil {
			value := [2]string{u.promise.recipient, strings.TrimSpace(o.Link + " " + o.Code)}
			u.opens, u.works = append(u.opens, o), u.works || worked(o) || spent[value]
			spent[value] = spent[value] || worked(o) && value[1] != ""
		}
	}
}

// oneKind compares two subjects.
func (m *Model) oneKind(a, b string) bool {
	if a == b || !m.opened.severalKinds {
		return true
	}
	a, b = shape(a), shape(b)
	return a == b || slices.ContainsFunc(m.kinds, func(k kind) bool { return k.telling() && k.fits(a) && k.fits(b) })
}

// opened is what the command open has shown without a fault.
type opened struct {
	severalKinds bool // a customer gets more than one email
	// usable has a subject of each kind that has worked, unusable an email of each other kind.
	usable    []string
	unusable  []use
	lifetimes []record.Lifetime
	// followUps are the emails that opening causes, by the shapes of their subject and text.
	followUps map[[2]string]bool
}

func (m *Model) usable(subject string) bool {
	return slices.ContainsFunc(m.opened.usable, func(other string) bool { return m.oneKind(subject, other) })
}

func (m *Model) learnOpens(runs []*Run) {
	if !m.Open {
		return
	}
	o := &m.opened
	for _, promises := range m.usual {
		o.severalKinds = o.severalKinds || len(promises) > 1
	}
	var all []use
	for _, r := range runs {
		uses := m.count(r.Unswept()).uses()
		all, o.lifetimes = append(all, uses...), append(o.lifetimes, r.survived(uses)...)
	}
	for _, u := range all {
		if u.works && !m.usable(u.name()) {
			o.usable = append(o.usable, u.name())
		}
	}
	for _, u := range all {
		if u.failed() && !m.usable(u.name()) && !slices.ContainsFunc(o.unusable, func(v use) bool { return m.oneKind(u.name(), v.name()) }) {
			o.unusable = append(o.unusable, u)
		}
	}
	o.followUps = map[[2]string]bool{}
	for _, r := range runs {
		follows := r.followsOpen()
		for _, a := range r.Rows {
			if a.Stored && follows(a) {
				o.followUps[r.shapes(a)] = true
			}
		}
	}
}

func (r *Run) shapes(a row) [2]string { return [2]string{shape(a.Subject), r.Contents[a.ID].Shape} }

// followsOpen tells, in a run without a fault, the emails that open has caused: those of a new kind that
// came after it, and before the next step of the clock.
func (r *Run) followsOpen() func(row) bool {
	after := func(a row) bool {
		return slices.ContainsFunc(r.Opens, func(o record.Open) bool { return o.From < a.From && r.ahead(o.From) == r.ahead(a.From) })
	}
	usual := map[[2]string]bool{}
	for _, a := range r.Rows {
		if len(r.Opens) > 0 && a.Stored && !after(a) && (r.Swept == 0 || a.From < r.Swept) {
			usual[r.shapes(a)] = true
		}
	}
	return func(a row) bool { return after(a) && !usual[r.shapes(a)] }
}

// setFollowUpsAside takes from a run the emails that open has caused. No order has promised them.
func (t *tally) setFollowUpsAside() {
	r := t.record
	if len(r.Opens) == 0 {
		return
	}
	for recipient, emails := range t.emails {
		t.emails[recipient] = slices.DeleteFunc(emails, func(e *email) bool {
			return e.copies[0].From > r.Opens[0].From && t.opened.followUps[r.shapes(e.copies[0])]
		})
	}
}

// ToOpen returns, for each email that has not worked yet, the copies with fewer tries than most, the newest first.
// The last customer comes first too: then an earlier email that works shows that a later one has not expired.
func (m *Model) ToOpen(r *Run, most int) (all [][]row) {
	uses, began := m.count(r).uses(), map[string]int64{}
	for _, u := range slices.Backward(uses) {
		began[u.promise.recipient] = u.rows[0].From
	}
	slices.SortStableFunc(uses, func(a, b use) int {
		return cmp.Or(cmp.Compare(began[b.promise.recipient], began[a.promise.recipient]), cmp.Compare(a.shape, b.shape))
	})
	for _, u := range uses {
		if u.works || u.failed() && u.last().Hung || !r.unbroken() && !m.usable(u.name()) {
			continue
		}
		var copies []row
		left := mostOpened - len(slices.DeleteFunc(slices.Clone(u.rows), func(a row) bool { return len(u.tries(a.ID)) == 0 }))
		for _, a := range slices.Backward(u.rows) {
			n := len(u.tries(a.ID))
			if n == 0 {
				left--
			}
			if n < most && (n > 0 || left >= 0) {
				copies = append(copies, a)
			}
		}
		if copies != nil {
			all = append(all, copies)
		}
	}
	return all
}
