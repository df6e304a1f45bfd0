package facts

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"mailproof/apptest/record"
)

// ModelOf works with no, one or two runs.
func ModelOf(l record.Learned) *Model {
	m := &Model{
		Settings: l.Settings, Baseline: l.KnownFindings(), InRequest: l.Settings.Order, Turns: map[string][2]int64{},
		Usual: map[string][]Promise{}, typical: 1,
		IsStaff: map[string]bool{}, Cancelled: map[string]bool{}, tomorrow: map[string]bool{},
	}
	m.FaultFreeRuns, m.UsualContent = RecordsOf(l.Runs), sync.OnceValue(m.learnContent)
	m.usualReferences = sync.OnceValue(m.learnReferences)
	if len(l.Runs) == 0 {
		return m
	}
	var runs [2]map[string][]*Email
	for i := range runs {
		r := RecordsOf(l.Runs)[min(i, len(l.Runs)-1)].Unswept()
		m.measure(r)
		runs[i] = m.EmailsOf(r)
		m.noteTurns(i, r, runs[i])
	}
	m.Texts = textsOf(l.Runs)
	m.findStaff(runs)
	for i := range runs {
		m.keepCustomers(RecordsOf(l.Runs)[min(i, len(l.Runs)-1)], runs[i])
	}
	m.findPromises(runs)
	m.Kinds, m.varying = kindsOf(m.Usual)
	m.newcomers = newcomersOf(m.Usual, l.Runs[0].Orders)
	m.findUnpromised(m.EmailsOf(m.FaultFreeRuns[0].Unswept()), m.EmailsOf(m.FaultFreeRuns[min(1, len(l.Runs)-1)].Unswept()))
	m.owner = ownersOf(m.Usual, m.varying)
	m.findAloneEmails(l)
	m.findLater(RecordsOf(l.Runs)[len(l.Runs)-1])
	m.learnOpens(RecordsOf(l.Runs))
	for _, r := range l.Runs {
		m.Controls = *cmp.Or(r.Controls, &m.Controls)
	}
	return m
}

func (m *Model) noteTurns(run int, r *Record, emails map[string][]*Email) {
	for recipient, own := range emails {
		first, turns := own[0].Copies[0], m.Turns[recipient]
		turns[run] = first.From
		m.Turns[recipient] = turns
		if o, ordered := r.OrderOf(recipient); ordered && first.DotAt > o.To {
			m.InRequest = false
		}
	}
}

// measure notes the times of a run.
func (m *Model) measure(r *Record) {
	m.UsuallyUnserved = append(m.UsuallyUnserved, r.Unanswered...)
	m.Workload = max(m.Workload, time.Duration(r.Ordered-r.Began))
	m.usualParallel = max(m.usualParallel, newHistory(r.Rows, nil).Parallel)
	ordered := r.Ordered
	for _, o := range r.Orders {
		m.LongestOrder, ordered = max(m.LongestOrder, time.Duration(o.To-o.From)), min(ordered, o.To)
	}
	if r.Pending != nil {
		m.scheduled = max(m.scheduled, *r.Pending)
	}
	copies := Filter(r.Rows, stored)
	if len(copies) == 0 {
		return
	}
	m.Transport = copies[0].Transport
	m.Delay = max(m.Delay, r.ClockAhead(copies[len(copies)-1].From))
	if r.ClockAhead(copies[0].From) == 0 {
		m.Latency = max(m.Latency, time.Duration(copies[0].From-ordered))
	}
}

// keepCustomers removes from a run what was promised to nobody, and notes what is usual in the rest.
func (m *Model) keepCustomers(r *Record, run map[string][]*Email) {
	customers := map[string]bool{}
	for _, line := range r.Listed {
		customers[line.Recipient] = true
		delete(m.IsStaff, line.Recipient)
	}
	for _, o := range r.Orders {
		delete(m.IsStaff, o.Email)
		if !m.Expect {
			customers[o.Email] = o.Failed == ""
		} else if o.Failed == "" && !customers[o.Email] {
			m.Cancelled[o.Email] = true
		}
	}
	maps.DeleteFunc(run, func(recipient string, _ []*Email) bool {
		return m.IsStaff[recipient] || m.NamesCustomers() && !customers[recipient]
	})
	customer := func(address string) bool { return run[address] != nil || customers[address] }
	texts := map[[2]string]bool{}
	for recipient, emails := range run {
		if m.Order { // each order is for one customer
			run[recipient] = slices.DeleteFunc(emails, func(e *Email) bool { return onlyAnother(e.Content.To, recipient, customer) != "" })
		}
		subjects := map[string]bool{}
		for _, e := range run[recipient] {
			m.share = m.share || slices.ContainsFunc(e.With, customer)
			m.Accompanied = m.Accompanied || slices.ContainsFunc(e.With, func(other string) bool { return !customer(other) })
			m.toOthers = m.toOthers || onlyAnother(e.Content.To, recipient, customer) != ""
			m.nameOthers = m.nameOthers || onlyAnother(e.Content.Named, recipient, customer) != ""
			m.repeatsSubject = m.repeatsSubject || subjects[e.Subject] || len(e.Copies) > 1
			subjects[e.Subject], texts[[2]string{e.Subject, e.Content.Text}] = true, true
		}
	}
	m.alike = len(texts) < len(run)
}

// onlyAnother returns a customer among the addresses, unless the recipient is among them.
func onlyAnother(addresses []string, recipient string, customer func(string) bool) string {
	if i := slices.IndexFunc(addresses, customer); i >= 0 && !slices.Contains(addresses, recipient) {
		return addresses[i]
	}
	return ""
}

// findPromises compares what each customer got in the two runs.
func (m *Model) findPromises(runs [2]map[string][]*Email) {
	everybody := maps.Clone(runs[0])
	maps.Copy(everybody, runs[1])
	var single [2][]*Email
	for _, recipient := range slices.Sorted(maps.Keys(everybody)) {
		pairs, left := pair(runs[0][recipient], runs[1][recipient])
		for _, p := range pairs {
			m.Usual[recipient] = append(m.Usual[recipient], promiseOf(p[0], p[1]))
		}
		for i := range left {
			single[i] = append(single[i], left[i]...)
		}
	}
	for i := range single {
		for _, e := range single[i] {
			m.addSingle(i, e, runs[1-i][e.Recipient] == nil)
		}
	}
	counts := map[int]bool{}
	for _, emails := range runs[0] {
		counts[len(emails)], m.typical = true, len(emails)
	}
	if len(counts) != 1 || m.typical == 0 {
		m.typical = 1
	}
}

// addSingle explains an email that only one run had. stranger says that its recipient got nothing in the other.
func (m *Model) addSingle(run int, e *Email, stranger bool) {
	p := promiseOf(e, e)
	p.mark, p.Form, p.FixedSubject = "", "", false
	has := func(promises []Promise) bool {
		return slices.ContainsFunc(promises, func(p Promise) bool { return p.kind.Fits(e.Shape) })
	}
	others := len(Filter(slices.Collect(maps.Values(m.Usual)), has))
	switch rare := stranger && others == 0; {
	case !stranger && has(m.Usual[e.Recipient]):
		m.Merged = append(m.Merged, p.kind)
		return
	case !m.NamesCustomers() && rare && len(m.Usual)-len(m.Uneven[0])-len(m.Uneven[1]) >= Several:
		m.IsStaff[e.Recipient] = true // such as a warning at the start
		return
	case m.NamesCustomers() && !stranger && 2*others < len(m.Usual):
		p.Optional = true // few customers get it, and not always
	}
	m.Usual[e.Recipient] = append(m.Usual[e.Recipient], p)
	m.Uneven[run] = append(m.Uneven[run], p)
}

// pair finds for each email of a customer the same one in the other run.
func pair(a, b []*Email) (pairs [][2]*Email, left [2][]*Email) {
	a, b = slices.Clone(a), slices.Clone(b)
	take := func(same func(x, y *Email) bool) {
		a = slices.DeleteFunc(a, func(x *Email) bool {
			i := slices.IndexFunc(b, func(y *Email) bool { return same(x, y) })
			if i >= 0 {
				pairs = append(pairs, [2]*Email{x, b[i]})
				b = slices.Delete(b, i, i+1)
			}
			return i >= 0
		})
	}
	take(func(x, y *Email) bool { return x.Subject == y.Subject && x.Mark == y.Mark })
	take(func(x, y *Email) bool { return x.Subject == y.Subject })
	take(func(x, y *Email) bool { return x.Shape == y.Shape })
	take(func(x, y *Email) bool {
		best := slices.MaxFunc(b, func(p, q *Email) int {
			return cmp.Compare(likeness(x.Subject, p.Subject), likeness(x.Subject, q.Subject))
		})
		return y == best && (len(a) == len(b) || likeness(x.Subject, y.Subject) > 0)
	})
	take(func(*Email, *Email) bool { return len(a) == len(b) })
	return pairs, [2][]*Email{a, b}
}

func promiseOf(a, b *Email) Promise {
	p := Promise{Recipient: a.Recipient, Subject: a.Subject, kind: kindOf(a.Subject, b.Subject), FixedSubject: a.Subject == b.Subject}
	if a.Mark == b.Mark {
		p.mark = a.Mark
	}
	if a.Content.Text == b.Content.Text {
		p.Form = a.Content.Shape
	}
	return p
}

// kindsOf generalises over the customers. The subjects of the varying kinds differ from run to run.
func kindsOf(usual map[string][]Promise) (kinds, varying []Kind) {
	subjects := map[string][]string{}
	for recipient, promises := range usual {
		for _, p := range promises {
			subjects[recipient] = append(subjects[recipient], p.Subject)
			kinds = append(kinds, Kind(Shape(p.Subject)))
			if p.kind.Telling() {
				kinds = append(kinds, p.kind)
			}
			if !p.FixedSubject {
				varying = append(varying, p.kind)
			}
		}
	}
	return distinct(append(kinds, families(subjects)...)), distinct(varying)
}

// ownersOf looks for subjects and texts that belong to one customer. If those of others change from
// run to run, two runs have agreed by chance.
func ownersOf(usual map[string][]Promise, varying []Kind) map[string]string {
	owners := map[string]string{}
	all := slices.Concat(slices.Collect(maps.Values(usual))...)
	random := map[Kind]bool{}
	for _, p := range all {
		random[p.kind] = random[p.kind] || p.mark == ""
	}
	claim := func(what, recipient string) {
		if owner, taken := owners[what]; taken && owner != recipient {
			recipient = ""
		}
		owners[what] = recipient
	}
	for _, p := range all {
		if FitsAny(varying, Shape(p.Subject)) {
			continue
		}
		if claim(p.Subject, p.Recipient); !random[p.kind] {
			claim(p.mark, p.Recipient)
		}
	}
	return owners
}

// findLater notes what moving the clock causes without any fault.
func (m *Model) findLater(r *Record) {
	subjects := map[string][]string{}
	_, later := r.split()
	for _, a := range slices.DeleteFunc(later, func(a Attempt) bool { return !a.Stored }) {
		recipient, own := RecipientOf(a), Shape(a.Subject)
		kinds := append(Filter(m.varying, func(k Kind) bool { return k.Fits(own) }), Kind(own))
		if m.Later = append(m.Later, kinds...); m.Usual[recipient] == nil {
			m.tomorrow[recipient] = true
			continue
		}
		subjects[recipient], m.Reminders = append(subjects[recipient], a.Subject), append(m.Reminders, kinds...)
	}
	m.Reminders = distinct(append(m.Reminders, families(subjects)...))
	m.Later = distinct(append(m.Later, m.Reminders...))
}
