package judge

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
)

// swap is a place where the email of customer n has other values than that of the single order.
type swap struct {
	facts.Reference
	n, other  int         // other is the $N of a customer whose value it is, 0 if there is none
	was, is   facts.Value // was is empty for an attachment that was added
	customers []int
}

// valueExemptions decide from the runs whether the single order's customer has rightly got another value in company.
var valueExemptions = exemptions[swap]{
	{"row-id-or-token", func(_ *facts.Run, s swap) bool { return s.other == 0 }},
	// Who orders alone is also the first, and gets the first customer's table, agent or status.
	{"value-of-a-position", func(_ *facts.Run, s swap) bool {
		held := func(v facts.Value) bool { return len(s.holders(s.Usual[0], v))+len(s.holders(s.Usual[1], v)) > 0 }
		return slices.ContainsFunc(s.lost(), func(v facts.Value) bool { return (isNumber(s.is) || !isNumber(v)) && held(v) })
	}},
	{"count-or-date", func(_ *facts.Run, s swap) bool {
		numbers := len(facts.Filter(s.lost(), isNumber))
		return numbers > 0 && len(s.lost()) <= numbers+facts.Several
	}},
	// Another customer's value reaches a neighbour or many in each run, and the first or the last customer has a fixed one.
	{"random-value", func(_ *facts.Run, s swap) bool {
		varies := func(n int) bool { return len(missingIn(s.Usual[0][n], s.Usual[1][n].At(s.is))) > 0 }
		randomFile := s.was.Value == "" && slices.ContainsFunc(s.customers, varies)
		random := varies(slices.Min(s.customers)) && varies(slices.Max(s.customers)) || randomFile
		return random || s.newInEachRun() || !s.spreads(s.Usual[0]) || !s.spreads(s.Usual[1])
	}},
	{"own-value-comes-first", ownComesFirst},
}

// numberExemptions hold where the single order has its $N. There, the email of each customer can be checked.
var numberExemptions = exemptions[swap]{
	// Otherwise somebody else always has their own $N. A minute or a day may have been one less, and a sum is nobody's $N.
	{"number-by-chance", func(_ *facts.Run, s swap) bool {
		own := func(n int) bool { return n != s.N && n != s.N-1 && s.alwaysHas(n, n) }
		return !slices.ContainsFunc(s.customers, own) || !slices.Contains(s.customers, s.numberIn(s.Usual[0][s.N]))
	}},
	{"number-from-a-list", func(_ *facts.Run, s swap) bool {
		leaksToNeighbour := s.other == s.N && (s.alwaysHas(s.N-1, s.N) || s.alwaysHas(s.N+1, s.N))
		return !leaksToNeighbour && s.alwaysHas(s.n, s.other) && s.alwaysHas(s.N, s.N)
	}},
	{"number-of-a-second-order", func(r *facts.Run, _ swap) bool { return len(r.Repeats) > 0 }},
	{"own-number-comes-first", ownComesFirst},
}

// checkAlone finds emails that have lost a value to that of another customer, or gained an attachment.
func checkAlone(r *facts.Run) (all []finding) {
	describe := func(s swap) finding {
		e, alone := s.Current[s.n].Email, either(s.was.Value == "", "does not have it", "has "+s.was.Describe())
		detail := fmt.Sprintf("its %s has %s, as for customer %d; when %s orders alone, it %s",
			either(s.is.Type == content.InText, s.is.Field, "body"), s.is.Describe(), s.other, s.Recipient, alone)
		return findingInMessage(r, &facts.Message{Attempt: e.Copies[0], Of: e}, because(leakedValue, detail))
	}
	describeSample := func(s swap) finding {
		f := describe(s)
		f.sampled = true
		return f
	}
	var ofSamples []finding // they come last, because only the first finding of an email counts
	for _, ref := range r.References() {
		s := swap{Reference: ref, n: ref.N, customers: slices.Sorted(maps.Keys(ref.Usual[0]))}
		all = append(all, numberExemptions.findings(r, s.wrongNumbers(), describe)...)
		ofSamples = append(ofSamples, valueExemptions.findings(r, s.newValues(), describeSample)...)
	}
	return append(all, ofSamples...)
}

// newValues has those of the single order's customer that replace another or add a file. One word stands for a phrase.
func (s swap) newValues() (all []swap) {
	phrase := func(a, b facts.Value) bool { return a.Place == b.Place && isName(a.Part) && isName(b.Part) }
	for _, s.is = range slices.CompactFunc(missingIn(s.Version, s.Current[s.N].Values), phrase) {
		s.was, s.other = append(s.lost(), facts.Value{})[0], append(s.holders(s.Current, s.is), 0)[0]
		moreFiles := s.Current[s.N].Shape == s.Shape && len(s.Current[s.N].Content.Parts.Files) > len(s.Content.Parts.Files)
		if s.was.Value != "" || moreFiles && s.is.Type == content.InFileName {
			all = append(all, s)
		}
	}
	return all
}

// wrongNumbers has each value with the $N of another customer in place of the recipient's.
func (s swap) wrongNumbers() (all []swap) {
	for _, s.n = range s.customers {
		for _, s.was = range s.Values {
			if s.other = s.numberIn(s.Current[s.n]); s.other != s.n && slices.Contains(s.customers, s.other) {
				s.is = s.Current[s.n].At(s.was)[slices.Index(s.At(s.was), s.was)]
				all = append(all, s)
			}
		}
	}
	return all
}

// numberIn returns the $N for which a version has s.was, or 0: "A-7002" in place of "A-7018" gives 2.
func (s swap) numberIn(v facts.Version) int {
	for _, at := range digits.FindAllStringIndex(s.was.Value, -1) {
		prefix, number, suffix := s.was.Value[:at[0]], s.was.Value[at[0]:at[1]], s.was.Value[at[1]:]
		if !strings.HasSuffix(number, strconv.Itoa(s.N)) || len(v.At(s.was)) != len(s.At(s.was)) {
			continue
		}
		own := v.At(s.was)[slices.Index(s.At(s.was), s.was)].Value
		was, _ := strconv.Atoi(number) // one that is too large is nobody's
		if is, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(own, prefix), suffix)); err == nil {
			return s.N + is - was
		}
	}
	return 0
}

func (s swap) alwaysHas(customer, n int) bool {
	return s.numberIn(s.Usual[0][customer]) == n && s.numberIn(s.Usual[1][customer]) == n
}

func isNumber(v facts.Value) bool {
	return v.Type != content.InFile && content.HasDigit(v.Value) && !content.IsToken(v.Value)
}

func missingIn(v facts.Version, values []facts.Value) []facts.Value {
	return slices.DeleteFunc(slices.Clone(values), v.Has)
}

func (s swap) lost() []facts.Value { return missingIn(s.Current[s.N], s.At(s.is)) }

// holders are the customers of a run who have a value in its place, without the one of the single order.
func (s swap) holders(run map[int]facts.Version, v facts.Value) []int {
	return facts.Filter(s.customers, func(n int) bool { return n != s.N && run[n].Has(v) })
}

func (s swap) spreads(run map[int]facts.Version) bool {
	return slices.ContainsFunc(missingIn(s.Version, run[s.N].At(s.is)), func(v facts.Value) bool {
		all := s.holders(run, v)
		return len(all) >= facts.Several || slices.Contains(all, s.N-1) || slices.Contains(all, s.N+1)
	})
}

// newInEachRun reports whether nobody has in the second fault-free run what the customer has gained in the first. That
// shows a random value in a kind of email which the first or the last customer does not get.
func (s swap) newInEachRun() bool {
	if len(s.Usual[0][slices.Min(s.customers)].At(s.is)) > 0 && len(s.Usual[0][slices.Max(s.customers)].At(s.is)) > 0 {
		return false
	}
	for _, gained := range missingIn(s.Version, s.Usual[0][s.N].At(s.is)) {
		for _, v := range s.Usual[1] {
			if slices.ContainsFunc(v.Values, func(other facts.Value) bool { return other.Value == gained.Value }) {
				return false
			}
		}
	}
	return true
}

// ownComesFirst reports whether a text names its recipient before it names another: "Dear Buyer 18, your host is Buyer 2".
func ownComesFirst(_ *facts.Run, s swap) bool {
	label := func(v facts.Value) string {
		return either(isNumber(v), v.Label[strings.LastIndex(v.Label, " ")+1:], "")
	}
	s.was, _ = facts.Find(s.Values, func(v facts.Value) bool {
		sameValue := v.Field == s.was.Field && v.Value == s.was.Value
		return v.Type == content.InText && sameValue && label(v) == label(s.was)
	})
	return s.numberIn(s.Current[s.n]) == s.n || s.n == s.N && s.Current[s.n].Has(s.was)
}
