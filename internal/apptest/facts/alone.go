package facts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/internal/apptest/content"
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
}

// References is empty unless the single order got an email.
func (r *Run) References() []Reference {
	return Map(r.AloneEmails, func(e *Email) Reference {
		usual, n := Map(r.FaultFreeRuns, func(run *Record) *Run { return r.Read(run.Unswept()) }), CustomerNumber(e.Recipient)
		var fixed map[string]bool // the words of the template that both emails have equally often
		if own := usual[0].versionsOf(e, nil)[n]; own.Email != nil && r.templateOf(own.Shape) != nil {
			fixed = maps.Clone(r.templateOf(own.Shape).Words)
			count := func(e *Email, word string) int {
				return len(Filter(e.Content.Parts.Words(), func(w string) bool { return w == word }))
			}
			maps.DeleteFunc(fixed, func(word string, _ bool) bool { return count(e, word) != count(own.Email, word) })
		}
		return Reference{versionOf(e, fixed), n, Map(usual, func(u *Run) map[int]Version { return u.versionsOf(e, fixed) }), r.versionsOf(e, fixed)}
	})
}

// versionsOf picks each customer's email that is most like one of the single order, unless another of those is closer.
func (r *Run) versionsOf(single *Email, fixed map[string]bool) map[int]Version {
	closest := func(to *Email, all []*Email) *Email {
		distance := func(e *Email) int { return e.Content.Parts.Distance(to.Content.Parts) }
		return slices.MinFunc(all, func(a, b *Email) int { return cmp.Compare(distance(a), distance(b)) })
	}
	similar, versions := map[int][]*Email{}, map[int]Version{}
	for _, d := range r.Arrived() {
		n := CustomerNumber(d.Email.Recipient)
		isUsualCustomer := n > 0 && r.Usual[d.Email.Recipient] != nil
		if isUsualCustomer && d.Content.Parts != nil && closest(d.Email, r.AloneEmails) == single {
			similar[n] = append(similar[n], d.Email)
			versions[n] = versionOf(closest(single, similar[n]), fixed)
		}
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
