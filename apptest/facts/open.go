package facts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/record"
)

// maxOpened limits the copies of one email that are opened.
const maxOpened = 10

// Use is an email that its customer must be able to use, and what the command open made of it.
type Use struct {
	Delivery
	AllCopies []Attempt     // the copies, by time
	Opens     []record.Open // by time
	// BeforeRepeat is true if it has only the copies that were opened before their failed order was sent again.
	BeforeRepeat bool
	works        bool
}

func worked(o record.Open) bool { return o.Failed == "" }

func (u Use) Failed() bool { return len(u.Opens) > 0 && !u.works }

// Hung reports whether mailproof had to end the last try of an email that has not worked.
func (u Use) Hung() bool { return u.Failed() && u.Last().Hung }

func (u Use) newest() Attempt { return u.AllCopies[len(u.AllCopies)-1] }

func (u Use) Last() record.Open { return u.Opens[len(u.Opens)-1] }

// Tries are those of one copy.
func (u Use) Tries(id int64) []record.Open {
	return slices.DeleteFunc(slices.Clone(u.Opens), func(o record.Open) bool { return o.Row != id })
}

// Uses leaves out the emails that an application may revoke: those of orders that were cancelled, that
// expect no longer lists, or that a later order has replaced.
func Uses(r *Run) (all []Use) {
	if !r.Open {
		return nil
	}
	arrived := r.Arrived()
	slices.SortStableFunc(arrived, func(a, b Delivery) int { return ByTime(a.Copies[0], b.Copies[0]) })
	for _, d := range arrived {
		customer := d.Promise.Recipient
		if _, cancelled := r.CancelOf(customer); cancelled || r.Listed != nil && d.Optional {
			continue
		}
		orders := ordersUntil(r.Orders, r.Repeats, customer, d.Copies[0].From)
		i := slices.IndexFunc(all, func(u Use) bool {
			same := u.Name() == d.Name() || (len(orders) != 1 && r.Opened.OneKind(u.Name(), d.Name()))
			return u.Promise.Recipient == customer && same
		})
		switch {
		case i < 0:
			all = append(all, Use{Delivery: d, AllCopies: d.Copies})
		case len(orders) > 1 && orders[len(orders)-1].From > all[i].newest().From:
			all[i] = Use{Delivery: d, AllCopies: d.Copies}
		default: // nothing says which of the two holds
			all[i].AllCopies = slices.SortedStableFunc(slices.Values(slices.Concat(all[i].AllCopies, d.Copies)), ByTime)
		}
	}
	all = slices.DeleteFunc(all, func(u Use) bool { // a later order may replace the token although its own email has not come
		orders := ordersUntil(r.Orders, r.Repeats, u.Promise.Recipient, r.Closed)
		return len(orders) > 1 && orders[len(orders)-1].From > u.newest().From
	})
	all = splitAtRepeats(r.Repeats, r.Opens, all)
	addOpens(r.Opens, all)
	return all
}

// openedBeforeRepeat returns the tries of some copies that came before their customer's failed order was sent again.
func openedBeforeRepeat(repeats []record.Repeat, opens []record.Open, customer string, copies []Attempt) []record.Open {
	p, repeated := Find(repeats, func(p record.Repeat) bool { return p.Email == customer && p.When == record.AfterFailure })
	return Filter(opens, func(o record.Open) bool {
		return repeated && o.From < p.From && slices.ContainsFunc(copies, func(a Attempt) bool { return a.ID == o.Row })
	})
}

// UsedBeforeRepeat reports whether an email of a failed order had worked before the order was sent again.
func UsedBeforeRepeat(r *Record, customer string) bool {
	own := Filter(r.Rows, func(a Attempt) bool { return RecipientOf(a) == customer })
	return slices.ContainsFunc(openedBeforeRepeat(r.Repeats, r.Opens, customer, own), worked)
}

// splitAtRepeats makes a use of its own from the copies that had failed before their order was sent again, so that
// a later copy does not make up for them.
func splitAtRepeats(repeats []record.Repeat, opens []record.Open, uses []Use) (all []Use) {
	for _, u := range uses {
		tries := openedBeforeRepeat(repeats, opens, u.Promise.Recipient, u.AllCopies)
		if len(tries) == 0 || slices.ContainsFunc(tries, worked) {
			all = append(all, u)
			continue
		}
		tried := func(a Attempt) bool {
			return slices.ContainsFunc(tries, func(o record.Open) bool { return o.Row == a.ID })
		}
		all = append(all, Use{Delivery: u.Delivery, AllCopies: Filter(u.AllCopies, tried), BeforeRepeat: true})
		if later := slices.DeleteFunc(slices.Clone(u.AllCopies), tried); len(later) > 0 {
			all = append(all, Use{Delivery: u.Delivery, AllCopies: later})
		}
	}
	return all
}

func ordersUntil(orders []record.Order, repeats []record.Repeat, customer string, at int64) []record.Order {
	own := Filter(orders, func(o record.Order) bool { return o.Email == customer && o.From <= at })
	if p, _ := LastRepeat(repeats, customer, at); p.InPlaceOf != "" {
		own = append(own, p.Order)
	}
	return own
}

// addOpens also counts an email as working if its link or code worked in another one: it may work only once.
func addOpens(opens []record.Open, all []Use) {
	of, spent := map[int64]*Use{}, map[[2]string]bool{}
	for i, u := range all {
		for _, a := range u.AllCopies {
			of[a.ID] = &all[i]
		}
	}
	for _, o := range opens {
		if u := of[o.Row]; u != nil {
			value := [2]string{u.Promise.Recipient, strings.TrimSpace(o.Link + " " + o.Code)}
			u.Opens, u.works = append(u.Opens, o), u.works || worked(o) || spent[value]
			spent[value] = spent[value] || worked(o) && value[1] != ""
		}
	}
}

// Opened is what the command open has shown without a fault.
type Opened struct {
	kinds        []Kind // see [Model.Kinds]
	severalKinds bool   // a customer gets more than one email
	// Usable has a subject of each kind that has worked, unusable an email of each other kind.
	Usable   []string
	Unusable []Use
	// Unproven has a subject of each kind for which open has also succeeded with a wrong link and code.
	Unproven  []string
	Lifetimes []record.Lifetime
	// followUps are the emails that opening causes, by the shapes of their subject and text.
	followUps map[[2]string]bool
}

// OneKind compares two subjects.
func (o *Opened) OneKind(a, b string) bool {
	return !o.severalKinds || Shape(a) == Shape(b) || shareKind(o.kinds, Shape(a), Shape(b))
}

// IsUsable reports whether open has worked for such an email without a fault.
func (o *Opened) IsUsable(subject string) bool {
	return slices.ContainsFunc(o.Usable, func(other string) bool { return o.OneKind(subject, other) })
}

func (m *Model) learnOpens(runs []*Record) {
	if !m.Open {
		return
	}
	o := &m.Opened
	o.kinds = m.Kinds
	for _, promises := range m.Usual {
		o.severalKinds = o.severalKinds || len(promises) > 1
	}
	var all []Use
	for _, r := range runs {
		uses := Uses(m.Read(r.Unswept()))
		all = append(all, uses...)
		o.Lifetimes = append(o.Lifetimes, Survived(r, uses)...)
	}
	for _, u := range all {
		if u.works && !o.IsUsable(u.Name()) {
			o.Usable = append(o.Usable, u.Name())
		}
	}
	for _, u := range all {
		if u.Failed() && !o.IsUsable(u.Name()) && !slices.ContainsFunc(o.Unusable, func(v Use) bool { return o.OneKind(u.Name(), v.Name()) }) {
			o.Unusable = append(o.Unusable, u)
		}
	}
	o.followUps = map[[2]string]bool{}
	for _, r := range runs {
		follows := followsOpen(r)
		for _, a := range r.Rows {
			if a.Stored && follows(a) {
				o.followUps[shapesOf(r.Contents, a)] = true
			}
			if r.Controls != nil && slices.ContainsFunc(r.Controls.Spoiled, func(try record.Open) bool { return try.Row == a.ID && worked(try) }) {
				o.Unproven = append(o.Unproven, a.Subject)
			}
		}
	}
}

func shapesOf(contents map[int64]record.Content, a Attempt) [2]string {
	return [2]string{Shape(a.Subject), contents[a.ID].Shape}
}

// followsOpen tells, in a run without a fault, the emails that open has caused: those of a new kind that
// came after it, and before the next step of the clock.
func followsOpen(r *Record) func(Attempt) bool {
	after := func(a Attempt) bool {
		return slices.ContainsFunc(r.Opens, func(o record.Open) bool { return o.From < a.From && r.ClockAhead(o.From) == r.ClockAhead(a.From) })
	}
	usual := map[[2]string]bool{}
	for _, a := range r.Rows {
		unswept := r.Swept == 0 || a.From < r.Swept
		if unswept && a.Stored && !after(a) {
			usual[shapesOf(r.Contents, a)] = true
		}
	}
	return func(a Attempt) bool { return after(a) && !usual[shapesOf(r.Contents, a)] }
}

// ToOpen returns, for each email that has not worked yet, the copies with fewer tries than maxTries, the newest first.
// The last customer comes first too: then an earlier email that works shows that a later one has not expired.
func (m *Model) ToOpen(r *Record, maxTries int) (all [][]Attempt) {
	uses := Uses(m.Read(r))
	began := map[string]int64{}
	for _, u := range slices.Backward(uses) {
		began[u.Promise.Recipient] = u.AllCopies[0].From
	}
	slices.SortStableFunc(uses, func(a, b Use) int {
		return cmp.Or(cmp.Compare(began[b.Promise.Recipient], began[a.Promise.Recipient]), cmp.Compare(a.Shape, b.Shape))
	})
	for _, u := range uses {
		worthTrying := r.FaultFree() || m.Opened.IsUsable(u.Name())
		decided := u.works || u.Hung() || u.BeforeRepeat
		if decided || !worthTrying {
			continue
		}
		var copies []Attempt
		left := maxOpened - len(slices.DeleteFunc(slices.Clone(u.AllCopies), func(a Attempt) bool { return len(u.Tries(a.ID)) == 0 }))
		for _, a := range slices.Backward(u.AllCopies) {
			n := len(u.Tries(a.ID))
			if n == 0 {
				left--
			}
			if n < maxTries && (n > 0 || left >= 0) {
				copies = append(copies, a)
			}
		}
		if copies != nil {
			all = append(all, copies)
		}
	}
	return all
}

// Ages are those of an email that has failed, on the application's clock. mailproof makes an email older than
// a customer would: it opens it only after the fault, and a step of the clock overshoots the time of a retry.
type Ages struct {
	Waited  time.Duration // from its arrival until it was opened
	MinAge  time.Duration // at its arrival, without any overshoot
	MaxAge  time.Duration // from its order until it was opened
	Stepped bool          // the clock was moved meanwhile
}

// orderedAt is when the order of a copy began and ended, or when the clock made it due.
func orderedAt(delay time.Duration, r *Record, a Attempt) (from, to int64) {
	from, to = r.Began, r.Ordered
	if own := ordersUntil(r.Orders, r.Repeats, RecipientOf(a), a.From); len(own) > 0 {
		from, to = own[0].From, own[len(own)-1].To
	}
	for _, s := range r.Steps {
		if s.Ahead <= delay && s.At < a.From {
			from, to = s.At, s.At
		}
	}
	return from, min(to, a.From)
}

func AgesOf(r *Run, u Use) (age Ages) {
	first := u.AllCopies[0]
	from, made := orderedAt(r.Delay, r.Record, first)
	if tried := r.AttemptsOf(u.Delivery)[0]; tried.From < first.From { // the first attempt may have made the token
		made = max(made, tried.From)
	}
	for _, a := range u.AllCopies {
		if tries := u.Tries(a.ID); len(tries) > 0 {
			at := tries[0].To
			age.Waited, age.MaxAge = max(age.Waited, r.Elapsed(a.From, at)), max(age.MaxAge, r.Elapsed(from, at))
			age.Stepped = age.Stepped || r.ClockAhead(at) > r.ClockAhead(from)
		}
	}
	age.MinAge = r.Elapsed(made, first.From)
	for _, s := range r.Steps { // what a step has set off may have been due at its very beginning
		if s.At > made && s.At <= first.From && slices.ContainsFunc(r.Rows, func(a Attempt) bool { return r.ClockAhead(a.From) == s.Ahead }) {
			age.MinAge -= s.Ahead - r.ClockAhead(s.At-1)
		}
	}
	return age
}

// Survived returns, for each shape of a subject, the greatest age at which an email has worked.
func Survived(r *Record, uses []Use) []record.Lifetime {
	oldest := map[string]record.Lifetime{}
	for _, u := range uses {
		for _, a := range u.AllCopies {
			for _, o := range u.Tries(a.ID) {
				if age := r.Elapsed(a.DotAt, o.From); worked(o) && age > oldest[u.Shape].Age {
					oldest[u.Shape] = record.Lifetime{Subject: u.Name(), Age: age, Works: true}
				}
			}
		}
	}
	return slices.Collect(maps.Values(oldest))
}

// Lifetime is between two ages; fails is 0 if no email was seen to expire.
type Lifetime struct{ Works, Fails time.Duration }

func (o *Opened) LifetimeOf(subject string, known []record.Lifetime) (l Lifetime) {
	for _, k := range known {
		switch {
		case !o.OneKind(subject, k.Subject):
		case k.Works:
			l.Works = max(l.Works, k.Age)
		case l.Fails == 0 || k.Age < l.Fails:
			l.Fails = k.Age
		}
	}
	return l
}

// Probe asks whether a kind of email still works at some age, when nothing is broken.
type Probe struct {
	Subject string
	// Real is the part of Age that must pass in real time: an expiry may not follow the moved clock.
	Age, Real time.Duration
	// AtMost is true if the email must be no older than Age, false if no younger.
	AtMost bool
}

// Sample returns an unopened email for a probe, and its age now. It returns false if none is left, or if the
// run has answered the probe already.
func (m *Model) Sample(r *Record, p Probe) (a Attempt, age time.Duration, ok bool) {
	if l := m.Opened.LifetimeOf(p.Subject, MeasuredLifetimes(m.Read(r))); l.Fails > 0 || l.Works >= p.Age {
		return Attempt{}, 0, false
	}
	for _, copies := range m.ToOpen(r, 1) {
		a = copies[0]
		if m.Opened.OneKind(p.Subject, a.Subject) {
			from := a.DotAt
			if p.AtMost {
				from, _ = orderedAt(m.Delay, r, a)
			}
			return a, r.Elapsed(from, r.Closed), true
		}
	}
	return Attempt{}, 0, false
}

// MeasuredLifetimes is what the run of some probes has shown.
func MeasuredLifetimes(r *Run) []record.Lifetime {
	uses := Uses(r)
	all := Survived(r.Record, uses)
	for _, u := range uses {
		if u.Failed() && !u.Last().Hung {
			all = append(all, record.Lifetime{Subject: u.Name(), Age: AgesOf(r, u).MaxAge})
		}
	}
	return all
}
