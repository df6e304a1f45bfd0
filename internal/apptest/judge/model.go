package judge

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// Model is what follows from the runs without a fault: who gets which emails, and what is usual.
type Model struct {
	Settings
	baseline []record.Known
	// inRequest is true if each order ends only after an email of its customer has arrived.
	inRequest bool
	// turns says for each run when a recipient's first email began.
	turns map[string][2]int64
	// usual are the emails of each customer. typical is their number for a customer whom no run
	// without a fault had.
	usual   map[string][]promise
	typical int
	// staff are the recipients that are no customers, such as a constant Bcc.
	staff map[string]bool
	// cancelled customers ordered, but expect did not list them.
	cancelled map[string]bool
	// kinds are those of the customers' emails; varying those whose subject differs from run to run.
	kinds, varying []kind
	// merged kinds come in changing numbers, as digests do. lone ones go to a single recipient among many.
	merged, lone []kind
	// later kinds come when the clock is moved. Of these, reminders go to customers who had an email
	// before; the recipients of the others are tomorrow's.
	later, reminders []kind
	tomorrow         map[string]bool
	// accompanied is true if emails of customers also go to somebody else.
	accompanied bool
	// owner is the only customer who gets a subject or a text.
	owner map[string]string
	// What customers do without a fault: share an email, get one whose headers or text name only another
	// customer, get all the same email, get a subject twice.
	share, toOthers, nameOthers, alike, repeats bool
	// texts are those of all emails, also of reminders.
	texts texts
	// runs are those without a fault, with their reminders. templates is what they show about content.
	runs      []*Run
	templates func() map[kind]*template
	// uneven are the emails that only one of the runs had.
	uneven [2][]promise

	// unanswered are the requests that the fake lacks, although the application works without them.
	unanswered []string
	opened     opened

	Transport    string
	parallel     int           // most emails in progress at the same time
	Workload     time.Duration // the longest
	LongestOrder time.Duration
	Latency      time.Duration // from the first order to the first email
	Delay        time.Duration // so far the clock must be moved before the emails come
	scheduled    int           // what pending still counts at the end, such as jobs for the next day
}

// promise is an email that a recipient must or may get.
type promise struct {
	recipient, subject string
	kind               kind
	// mark and form are those of [email], if each run has the same.
	mark, form string
	fixed      bool // each run has this subject
	named      bool // expect says the subject
	twin       bool // another promise has the same subject and text
	optional   bool
	second     bool // it is for the second order of a returning customer
}

// anyEmail is what is promised to a customer of whom nothing else is known.
func anyEmail(recipient string) promise { return promise{recipient: recipient, kind: anyWords} }

// ModelOf works with no, one or two runs.
func ModelOf(l Learned) *Model {
	m := &Model{
		Settings: l.Settings, baseline: l.Baseline, inRequest: l.Settings.Order, turns: map[string][2]int64{},
		usual: map[string][]promise{}, typical: 1,
		staff: map[string]bool{}, cancelled: map[string]bool{}, owner: map[string]string{}, tomorrow: map[string]bool{},
	}
	m.runs, m.templates = runsOf(l.Runs), sync.OnceValue(m.learnTemplates)
	if len(l.Runs) == 0 {
		return m
	}
	var runs [2]map[string][]*email
	for i := range runs {
		r := runsOf(l.Runs)[min(i, len(l.Runs)-1)].Unswept()
		m.measure(r)
		runs[i] = m.emailsOf(r)
		m.noteTurns(i, r, runs[i])
	}
	m.texts = textsOf(l.Runs)
	m.findStaff(runs)
	for i := range runs {
		m.keepCustomers(runsOf(l.Runs)[min(i, len(l.Runs)-1)], runs[i])
	}
	m.findPromises(runs)
	m.findKinds()
	m.findOwners()
	m.findLater(runsOf(l.Runs)[len(l.Runs)-1])
	m.learnOpens(runsOf(l.Runs))
	return m
}

// Unswept is a run without a fault, but without what moving the clock has caused by the way.
func (r Run) Unswept() *Run {
	r.Rows, _ = r.split()
	r.Steps = slices.DeleteFunc(slices.Clone(r.Steps), func(s record.Step) bool { return r.Swept > 0 && s.At >= r.Swept })
	return &r
}

// split separates the awaited attempts of a run without a fault from reminders. If the clock was moved
// for some missing emails, those are awaited that expect names, or that others had got before.
func (r *Run) split() (awaited, later []row) {
	before, kinds := map[string][]string{}, []kind(nil)
	for _, a := range r.Rows {
		if a.Stored && r.ahead(a.From) == 0 {
			before[RecipientOf(a)], kinds = append(before[RecipientOf(a)], a.Subject), append(kinds, kind(shape(a.Subject)))
		}
	}
	kinds = append(kinds, families(before)...)
	followsOpen := r.followsOpen()
	for _, a := range r.Rows {
		own := shape(a.Subject)
		switch {
		case followsOpen(a):
		case r.Swept > 0 && a.From > r.Swept:
			later = append(later, a)
		case r.ahead(a.From) == 0, len(before) < several && before[RecipientOf(a)] == nil, slices.Contains(r.Listed, record.Line{Recipient: RecipientOf(a), Name: a.Subject}),
			fitsAny(kinds, own) && !slices.ContainsFunc(before[RecipientOf(a)], func(s string) bool { return shape(s) == own }):
			awaited = append(awaited, a)
		default:
			later = append(later, a)
		}
	}
	return awaited, later
}

func (m *Model) noteTurns(run int, r *Run, emails map[string][]*email) {
	for recipient, own := range emails {
		first, turns := own[0].copies[0], m.turns[recipient]
		turns[run] = first.From
		m.turns[recipient] = turns
		if o, ordered := r.orderOf(recipient); ordered && first.DotAt > o.To {
			m.inRequest = false
		}
	}
}

// measure notes the times of a run.
func (m *Model) measure(r *Run) {
	m.unanswered = append(m.unanswered, r.Unanswered...)
	m.Workload = max(m.Workload, time.Duration(r.Ordered-r.Began))
	m.parallel = max(m.parallel, newHistory(r.Rows, nil).parallel)
	ordered := r.Ordered
	for _, o := range r.Orders {
		m.LongestOrder, ordered = max(m.LongestOrder, time.Duration(o.To-o.From)), min(ordered, o.To)
	}
	if r.Pending != nil {
		m.scheduled = max(m.scheduled, *r.Pending)
	}
	stored := slices.DeleteFunc(slices.Clone(r.Rows), func(a row) bool { return !a.Stored })
	if len(stored) == 0 {
		return
	}
	m.Transport = stored[0].Transport
	m.Delay = max(m.Delay, r.ahead(stored[len(stored)-1].From))
	if r.ahead(stored[0].From) == 0 {
		m.Latency = max(m.Latency, time.Duration(stored[0].From-ordered))
	}
}

// keepCustomers removes from a run what was promised to nobody, and notes what is usual in the rest.
func (m *Model) keepCustomers(r *Run, run map[string][]*email) {
	customers := map[string]bool{}
	for _, line := range r.Listed {
		customers[line.Recipient] = true
		delete(m.staff, line.Recipient)
	}
	for _, o := range r.Orders {
		delete(m.staff, o.Email)
		if !m.Expect {
			customers[o.Email] = o.Failed == ""
		} else if o.Failed == "" && !customers[o.Email] {
			m.cancelled[o.Email] = true
		}
	}
	maps.DeleteFunc(run, func(recipient string, _ []*email) bool {
		return m.staff[recipient] || (m.Order || m.Expect) && !customers[recipient]
	})
	customer := func(address string) bool { return run[address] != nil || customers[address] }
	texts := map[[2]string]bool{}
	for recipient, emails := range run {
		if m.Order { // each order is for one customer
			run[recipient] = slices.DeleteFunc(emails, func(e *email) bool { return onlyAnother(e.content.To, recipient, customer) != "" })
		}
		subjects := map[string]bool{}
		for _, e := range run[recipient] {
			m.share = m.share || slices.ContainsFunc(e.with, customer)
			m.accompanied = m.accompanied || slices.ContainsFunc(e.with, func(other string) bool { return !customer(other) })
			m.toOthers = m.toOthers || onlyAnother(e.content.To, recipient, customer) != ""
			m.nameOthers = m.nameOthers || onlyAnother(e.content.Named, recipient, customer) != ""
			m.repeats = m.repeats || subjects[e.subject] || len(e.copies) > 1
			subjects[e.subject], texts[[2]string{e.subject, e.content.Text}] = true, true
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
func (m *Model) findPromises(runs [2]map[string][]*email) {
	everybody := maps.Clone(runs[0])
	maps.Copy(everybody, runs[1])
	var single [2][]*email
	for _, recipient := range slices.Sorted(maps.Keys(everybody)) {
		pairs, left := pair(runs[0][recipient], runs[1][recipient])
		for _, p := range pairs {
			m.usual[recipient] = append(m.usual[recipient], promiseOf(p[0], p[1]))
		}
		for i := range left {
			single[i] = append(single[i], left[i]...)
		}
	}
	for i := range single {
		for _, e := range single[i] {
			m.addSingle(i, e, runs[1-i][e.recipient] == nil)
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
func (m *Model) addSingle(run int, e *email, stranger bool) {
	p := promiseOf(e, e)
	p.mark, p.form, p.fixed = "", "", false
	has := func(promises []promise) bool {
		return slices.ContainsFunc(promises, func(p promise) bool { return p.kind.fits(e.shape) })
	}
	others := 0
	for _, promises := range m.usual {
		if has(promises) {
			others++
		}
	}
	switch {
	case !stranger && has(m.usual[e.recipient]):
		m.merged = append(m.merged, p.kind)
		return
	case !m.Order && !m.Expect && stranger && others == 0 && len(m.usual)-len(m.uneven[0])-len(m.uneven[1]) >= several:
		m.staff[e.recipient] = true // such as a warning at the start
		return
	case (m.Order || m.Expect) && !stranger && 2*others < len(m.usual):
		p.optional = true // few customers get it, and not always
	}
	m.usual[e.recipient] = append(m.usual[e.recipient], p)
	m.uneven[run] = append(m.uneven[run], p)
}

// pair finds for each email of a customer the same one in the other run.
func pair(a, b []*email) (pairs [][2]*email, left [2][]*email) {
	a, b = slices.Clone(a), slices.Clone(b)
	take := func(same func(x, y *email) bool) {
		a = slices.DeleteFunc(a, func(x *email) bool {
			i := slices.IndexFunc(b, func(y *email) bool { return same(x, y) })
			if i >= 0 {
				pairs = append(pairs, [2]*email{x, b[i]})
				b = slices.Delete(b, i, i+1)
			}
			return i >= 0
		})
	}
	take(func(x, y *email) bool { return x.subject == y.subject && x.mark == y.mark })
	take(func(x, y *email) bool { return x.subject == y.subject })
	take(func(x, y *email) bool { return x.shape == y.shape })
	take(func(x, y *email) bool {
		best := slices.MaxFunc(b, func(p, q *email) int {
			return cmp.Compare(likeness(x.subject, p.subject), likeness(x.subject, q.subject))
		})
		return y == best && (len(a) == len(b) || likeness(x.subject, y.subject) > 0)
	})
	take(func(*email, *email) bool { return len(a) == len(b) })
	return pairs, [2][]*email{a, b}
}

func promiseOf(a, b *email) promise {
	p := promise{recipient: a.recipient, subject: a.subject, kind: kindOf(a.subject, b.subject), fixed: a.subject == b.subject}
	if a.mark == b.mark {
		p.mark = a.mark
	}
	if a.content.Text == b.content.Text {
		p.form = a.content.Shape
	}
	return p
}

// findKinds generalises over the customers.
func (m *Model) findKinds() {
	subjects := map[string][]string{}
	for recipient, promises := range m.usual {
		for _, p := range promises {
			subjects[recipient], m.kinds = append(subjects[recipient], p.subject), append(m.kinds, kind(shape(p.subject)))
			if p.kind.telling() {
				m.kinds = append(m.kinds, p.kind)
			}
			if !p.fixed {
				m.varying = append(m.varying, p.kind)
			}
		}
	}
	m.kinds = slices.Compact(slices.Sorted(slices.Values(append(m.kinds, families(subjects)...))))
	m.varying = slices.Compact(slices.Sorted(slices.Values(m.varying)))
}

// findOwners looks for subjects and texts that belong to one customer. If those of others change from
// run to run, two runs have agreed by chance.
func (m *Model) findOwners() {
	all, drawn := slices.Concat(slices.Collect(maps.Values(m.usual))...), map[kind]bool{}
	for _, p := range all {
		drawn[p.kind] = drawn[p.kind] || p.mark == ""
	}
	claim := func(what, recipient string) {
		if owner, taken := m.owner[what]; taken && owner != recipient {
			recipient = ""
		}
		m.owner[what] = recipient
	}
	for _, p := range all {
		if fitsAny(m.varying, shape(p.subject)) {
			continue
		}
		if claim(p.subject, p.recipient); !drawn[p.kind] {
			claim(p.mark, p.recipient)
		}
	}
}

// findLater notes what moving the clock causes without any fault.
func (m *Model) findLater(r *Run) {
	subjects := map[string][]string{}
	_, later := r.split()
	for _, a := range slices.DeleteFunc(later, func(a row) bool { return !a.Stored }) {
		recipient, own := RecipientOf(a), shape(a.Subject)
		kinds := append(slices.DeleteFunc(slices.Clone(m.varying), func(k kind) bool { return !k.fits(own) }), kind(own))
		if m.later = append(m.later, kinds...); m.usual[recipient] == nil {
			m.tomorrow[recipient] = true
			continue
		}
		subjects[recipient], m.reminders = append(subjects[recipient], a.Subject), append(m.reminders, kinds...)
	}
	m.reminders = slices.Compact(slices.Sorted(slices.Values(append(m.reminders, families(subjects)...))))
	m.later = slices.Compact(slices.Sorted(slices.Values(append(m.later, m.reminders...))))
}

// promised returns the emails that each recipient of a run must or may get. A customer who must get
// none has an entry without promises. While the orders are being placed, all of them count.
func (m *Model) promised(r *Run) map[string][]promise {
	all := map[string][]promise{}
	switch {
	case r.Listed != nil:
		m.addListed(all, r.Listed, false)
		m.addListed(all, r.Unlisted, true)
	case !m.Order || r.Ordered == 0:
		for recipient := range m.usual {
			all[recipient] = m.of(recipient, false)
		}
	}
	for _, o := range r.Orders {
		switch {
		case r.Listed == nil:
			all[o.Email] = m.of(o.Email, o.Failed != "")
		case o.Failed == "" && m.usual[o.Email] != nil && !m.cancelled[o.Email] && !slices.ContainsFunc(all[o.Email], required):
			all[o.Email] = m.of(o.Email, false) // the application has forgotten an order that it had confirmed
		case all[o.Email] == nil:
			all[o.Email] = nil
		}
	}
	m.addRepeats(all, r)
	for _, recipient := range r.Excused {
		for i := range all[strings.ToLower(recipient)] {
			all[strings.ToLower(recipient)][i].optional = true
		}
	}
	return all
}

func required(p promise) bool { return !p.optional }

// of returns the usual emails of a customer.
func (m *Model) of(recipient string, optional bool) []promise {
	promises := slices.Clone(m.usual[recipient])
	if len(promises) == 0 {
		promises = slices.Repeat([]promise{anyEmail(recipient)}, m.typical)
	}
	seen := map[kind]bool{}
	for i, p := range promises {
		promises[i].optional = p.optional || optional || seen[p.kind] && fitsAny(m.merged, shape(p.subject))
		seen[p.kind] = true
	}
	return promises
}

// addListed adds the lines of expect. A line that is there twice means two emails only for an
// application that sends a subject twice: a query may print a row twice.
func (m *Model) addListed(all map[string][]promise, lines []record.Line, optional bool) {
	times, listsSMS := map[record.Line]int{}, false
	for _, line := range lines {
		times[line]++
		listsSMS = listsSMS || IsSMS(line.Name)
	}
	for _, line := range lines {
		n := times[line]
		if delete(times, line); n == 0 {
			continue
		}
		own := m.of(line.Recipient, optional)
		if line.Name == "" || line.Name == application.SMS {
			own = ofChannel(own, line, listsSMS)
		} else {
			own = slices.DeleteFunc(own, func(p promise) bool { return p.subject != line.Name })
			if len(own) == 0 || n > 1 {
				own = []promise{{recipient: line.Recipient, subject: line.Name, kind: kind(shape(line.Name)), fixed: true, optional: optional}}
			}
			for i := range own {
				own[i].named, own[i].fixed = true, true
			}
		}
		if m.repeats && len(own) == 1 && n > 1 {
			own[0].twin = true
			own = slices.Repeat(own, n)
		}
		all[line.Recipient] = append(all[line.Recipient], own...)
	}
}
