package facts

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/record"
)

// Version is one customer's email, split into values by the words that it shares with that of the single order.
type Version struct {
	*Email
	Values []Value
	places map[string][]Value
}

// Value is a part in a field, such as the subject or a header.
type Value struct {
	Field, Place string // Place is the same for the values of one slot in one field
	content.Part
}

// At returns the values that stand in the same place as another.
func (v Version) At(other Value) []Value { return v.places[other.Place] }

// Has reports whether a version has a value in the same place.
func (v Version) Has(other Value) bool {
	return slices.ContainsFunc(v.At(other), func(own Value) bool { return own.Value == other.Value })
}

// Reference is an email of the customer who ordered alone, and the same email of each customer by $N.
type Reference struct {
	Version
	N       int               // who ordered alone
	Usual   []map[int]Version // in the fault-free runs
	Current map[int]Version   // in the run that is judged
	fixed   map[string]bool   // the words of the template that both emails have equally often
}

// LacksEmails reports whether the customer of a single order has got fewer emails than among other customers.
func (m *Model) LacksEmails(single *Record) bool {
	if single.Skipped != "" || len(single.Orders) == 0 {
		return false
	}
	o := single.Orders[0]
	return o.Failed == "" && m.IsCustomer(o.Email) && len(m.EmailsOf(single)[o.Email]) < m.Due(o.Email)
}

func (m *Model) findAloneEmails(l record.Learned) {
	if l.Alone == nil || len(l.Runs) < 2 {
		return
	}
	for _, single := range RecordsOf(append([]record.Record{*l.Alone}, l.OthersAlone...)) {
		if len(single.Orders) == 0 || single.Skipped != "" {
			continue
		}
		if single.Swept > 0 {
			single = single.Unswept()
		}
		own := m.EmailsOf(single)[single.Orders[0].Email]
		m.AloneEmails = append(m.AloneEmails, Filter(own, func(e *Email) bool { return e.Content.Parts != nil })...)
	}
}

// AloneCustomers has the $N of those who got an email when they ordered alone, in ascending order.
func AloneCustomers(alone []*Email) []int {
	return distinct(Map(alone, func(e *Email) int { return CustomerNumber(e.Recipient) }))
}

// learnReferences returns them without Current.
func (m *Model) learnReferences() (all []Reference) {
	usual := Map(m.FaultFreeRuns, func(run *Record) []map[int]*Email { return similarToAlone(m.Read(run.Unswept())) })
	for i, e := range m.AloneEmails {
		ref := Reference{N: CustomerNumber(e.Recipient)}
		if own := usual[0][i][ref.N]; own != nil && m.templateOf(own.Shape) != nil {
			surplus := map[string]int{}
			for _, word := range e.Content.Parts.Words() {
				surplus[word]++
			}
			for _, word := range own.Content.Parts.Words() {
				surplus[word]--
			}
			ref.fixed = maps.Clone(m.templateOf(own.Shape).Words)
			maps.DeleteFunc(ref.fixed, func(word string, _ bool) bool { return surplus[word] != 0 })
		}
		ref.Version = versionOf(e, ref.fixed)
		ref.Usual = Map(usual, func(run []map[int]*Email) map[int]Version { return versionsOf(run[i], ref.fixed) })
		all = append(all, ref)
	}
	return all
}

// similarToAlone is [similarTo] for all single orders, in the order of [Model.AloneEmails].
func similarToAlone(r *Run) (all []map[int]*Email) {
	for _, recipient := range slices.Compact(Map(r.AloneEmails, func(e *Email) string { return e.Recipient })) {
		own := Filter(r.AloneEmails, func(e *Email) bool { return e.Recipient == recipient })
		all = append(all, similarTo(r, own)...)
	}
	return all
}

// similarTo has, for each email of one single order, the one of each customer that is most like it, and
// no closer to another of them.
func similarTo(r *Run, emails []*Email) []map[int]*Email {
	singles := Map(emails, func(e *Email) content.Pieces { return content.PiecesOf(e.Content.Parts) })
	similar, least := Map(singles, func(content.Pieces) map[int]*Email { return map[int]*Email{} }), map[[2]int]int{}
	for _, d := range r.Arrived() {
		n := CustomerNumber(d.Email.Recipient)
		if n == 0 || r.Usual[d.Email.Recipient] == nil || d.Content.Parts == nil {
			continue
		}
		distances := Map(singles, content.PiecesOf(d.Content.Parts).Distance)
		i := slices.Index(distances, slices.Min(distances))
		if similar[i][n] == nil || distances[i] < least[[2]int{i, n}] {
			similar[i][n], least[[2]int{i, n}] = d.Email, distances[i]
		}
	}
	return similar
}

func versionsOf(emails map[int]*Email, fixed map[string]bool) map[int]Version {
	versions := map[int]Version{}
	for n, e := range emails {
		versions[n] = versionOf(e, fixed)
	}
	return versions
}

func versionOf(e *Email, fixed map[string]bool) Version {
	c, v := e.Content.Parts, Version{Email: e, places: map[string][]Value{}}
	fields := map[string]*content.Email{"subject": {Subject: c.Subject}, "text": {Text: c.Text, Links: c.Links, Files: c.Files}, "HTML": {HTML: c.HTML}}
	for name, words := range c.Headers {
		fields[name+" header"] = &content.Email{Text: words}
	}
	fields["envelope"] = &content.Email{Text: strings.Join(e.With, " ")}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		for _, p := range Filter(fields[name].Parts(fixed), func(p content.Part) bool { return p.Value != "" }) {
			value := Value{name, fmt.Sprint(name, p.Slot), p}
			v.Values, v.places[value.Place] = append(v.Values, value), append(v.places[value.Place], value)
		}
	}
	return v
}
