package content

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Holder is a message, and the place in it that has some value.
type Holder struct {
	*Message
	Part Part
}

// Holders has for each value the first message of each recipient who got it, wherever it stands.
// The earliest that has it in a personal slot is first.
type Holders map[string][]Holder

// HoldersOf leaves out the values that belong to nobody: times, blanks and empty files.
func HoldersOf(messages []*Message, wanted func(Part) bool) Holders {
	h, seen := Holders{}, map[[2]string]bool{}
	for _, s := range messages {
		for _, p := range s.Values {
			key := [2]string{p.Value, s.Recipient}
			empty := slices.ContainsFunc(s.Files, func(f File) bool { return f.Digest == p.Value && f.Size == 0 })
			if skipped := !wanted(p) || seen[key]; skipped || empty || p.Incidental() {
				continue
			}
			holders := append(h[p.Value], Holder{s, p})
			if last := len(holders) - 1; holders[last].Spread().Personal() && !holders[0].Spread().Personal() {
				holders[0], holders[last] = holders[last], holders[0]
			}
			seen[key], h[p.Value] = true, holders
		}
	}
	return h
}

// Anywhere is for [HoldersOf].
func Anywhere(Part) bool { return true }

// Has reports whether a recipient got a value.
func (h Holders) Has(value, recipient string) bool {
	return slices.ContainsFunc(h[value], func(o Holder) bool { return o.Recipient == recipient })
}

// Spread says how the values of a slot were spread over the customers without a fault.
type Spread struct {
	// Alone and Shared count the customers' values that nobody else had, and that some others had too.
	// Stable counts those of Alone that the customer had in both runs.
	Alone, Shared, Stable int
	// Erratic is true if other customers shared values in the second run than in the first.
	Erratic bool
	// spaces is by [formOf], because one slot may have a code, a price and a quantity.
	spaces map[int]float64
}

// Space estimates how many values like this one are possible. It is 1 unless such values were mostly one customer's.
func (f Spread) Space(value string) float64 { return max(1, f.spaces[formOf(value)]) }

// formOf is the length of what may be a code, the same for all long ones, and 0 for a price or a date.
func formOf(value string) int {
	if separated.MatchString(value) {
		return 0
	}
	return min(len(value), 16)
}

var separated = regexp.MustCompile(`^\d+[.,:/][\d.,:/]+$`)

// Personal reports whether each customer has a value of their own, but for what looks like a race.
func (f Spread) Personal() bool {
	race := f.Erratic && f.Alone >= 2*f.Shared
	return f.Alone >= 2*several && (f.Shared == 0 || race)
}

// Repeatable reports whether most customers get the same value in each run.
func (f Spread) Repeatable() bool { return 2*f.Stable > f.Alone }

// Spread is that of the holder's slot.
func (h Holder) Spread() Spread {
	if h.Template == nil {
		return Spread{}
	}
	return h.Template.Slots[h.Part.Slot]
}

func byRun(samples []*Message, wanted func(Part) bool) (held [2]Holders) {
	for i := range held {
		held[i] = HoldersOf(slices.DeleteFunc(slices.Clone(samples), func(s *Message) bool { return s.Run != i }), wanted)
	}
	return held
}

func (t *Template) learnSlots() {
	t.Slots = map[Slot]Spread{}
	for _, s := range t.Samples {
		for _, p := range s.Values {
			if _, known := t.Slots[p.Slot]; !known && p.Value != "" {
				t.Slots[p.Slot] = t.spreadOf(byRun(t.Samples, func(q Part) bool { return q.Slot == p.Slot }))
			}
		}
	}
}

func (t *Template) spreadOf(held [2]Holders) (f Spread) {
	sharers := [2]map[string]bool{{}, {}}
	alone, shared := map[int]map[string]bool{}, map[int]int{} // by form
	for i, h := range held {
		for value, holders := range h {
			var names []string
			for _, s := range holders {
				names = append(names, s.Recipient)
			}
			switch slices.Sort(names); {
			case len(holders) == t.Customers: // a constant beside the customer's own, such as the terms beside the invoice
				continue
			case len(holders) > 1:
				f.Shared, sharers[i][strings.Join(names, " ")] = f.Shared+len(holders), true
			case held[1-i].Has(value, names[0]):
				f.Alone, f.Stable = f.Alone+1, f.Stable+1
			default:
				f.Alone++
			}
			if form := formOf(value); len(holders) > 1 {
				shared[form] += len(holders)
			} else if alone[form] == nil {
				alone[form] = map[string]bool{value: true}
			} else {
				alone[form][value] = true
			}
		}
	}
	f.Erratic = len(held[0]) > 0 && len(held[1]) > 0 && !maps.Equal(sharers[0], sharers[1])
	f.spaces = map[int]float64{}
	for form, own := range alone {
		if form > 0 && len(own) >= max(2*several, 2*shared[form]) {
			f.spaces[form] = spaceOf(own)
		}
	}
	return f
}

// Holdings say who had which value without a fault, in whichever email.
type Holdings struct {
	// Owners has the values that were one customer's alone in both runs.
	Owners map[string]Holder
	held   [2]Holders
}

// HoldingsOf needs samples that their templates have read.
func HoldingsOf(samples []*Message) *Holdings {
	u := &Holdings{Owners: map[string]Holder{}, held: byRun(samples, Anywhere)}
	for _, s := range samples {
		for _, p := range s.Values {
			h := Holder{s, p}
			if !h.Spread().Personal() || !h.Spread().Repeatable() || len(u.held[0][p.Value]) > 2*several {
				continue
			}
			both := slices.DeleteFunc(slices.Clone(u.held[0][p.Value]), func(o Holder) bool { return !u.held[1].Has(p.Value, o.Recipient) })
			if len(both) == 1 && both[0].Recipient == s.Recipient {
				u.Owners[p.Value] = h
			}
		}
	}
	return u
}

// Constant reports whether all customers of a kind of email had a value in one of the runs.
func (u *Holdings) Constant(value string, t *Template) bool {
	return max(len(u.held[0][value]), len(u.held[1][value])) >= t.Customers
}

// Random is false for a value that both runs had, such as a fixed code for tests, and if there was only one run.
func (u *Holdings) Random(value string) bool {
	return len(u.held[0]) > 0 && len(u.held[1]) > 0 && !u.Recurs(value)
}

// Recurs reports whether both runs had a value, for whichever customers.
func (u *Holdings) Recurs(value string) bool {
	return u.held[0][value] != nil && u.held[1][value] != nil
}

// HeldWith is who had which value in the run of a sample.
func (u *Holdings) HeldWith(sample *Message) Holders { return u.held[sample.Run] }

// HadBurst reports whether three samples came within a second, so that two of them have the same time.
func (t *Template) HadBurst() bool {
	for i := 2; i < len(t.Samples); i++ {
		if a, b := t.Samples[i-2], t.Samples[i]; a.Run == b.Run && time.Duration(b.At-a.At) < time.Second {
			return true
		}
	}
	return false
}

// In lists the different values that a message has in a slot.
func (s *Message) In(slot Slot) (values []string) {
	for _, p := range s.Values {
		if p.Slot == slot && p.Value != "" {
			values = append(values, p.Value)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(values)))
}
