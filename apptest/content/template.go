package content

import (
	"cmp"
	"slices"
)

// several is the least number of cases from which a rule is learned.
const several = 3

// Message is an email that was meant for one recipient.
type Message struct {
	*Email
	Recipient string
	Transport string
	Stored    bool
	At        int64     // in nanoseconds
	Run       int       // of a sample: 0 or 1
	Template  *Template // nil for a kind of email that no customer got without a fault
	Values    []Part
}

// Template is what the runs without a fault show about one kind of email.
type Template struct {
	Samples []*Message
	// Words are in each sample, Seen in any. Fixed words are in both runs for each customer who has them.
	Words, Seen, Fixed map[string]bool
	Slots              map[Slot]Spread

	// Customers counts those who got a sample.
	Customers int
	// always is what all samples have. One subject may have several wordings, each with more than that.
	always   *Essentials
	wordings map[string]*Essentials
}

// Essentials are the slots that each of some samples has filled.
type Essentials struct {
	Samples []*Message
	Slots   []Slot
}

// Read takes a message apart by a template, which may be nil.
func (s *Message) Read(t *Template) {
	var words map[string]bool
	if s.Template = t; t != nil {
		words = t.Words
	}
	s.Values = s.Parts(words)
}

// TemplateOf learns from some samples, and reads each of them.
func TemplateOf(samples []*Message) *Template {
	t := &Template{Samples: samples}
	t.learnWords()
	groups := map[string][]*Message{}
	for _, s := range t.Samples {
		s.Read(t)
		groups[s.wording()] = append(groups[s.wording()], s)
	}
	t.always, t.wordings = EssentialsOf(t.Samples...), map[string]*Essentials{}
	for wording, samples := range groups {
		if len(groups) > 1 && len(samples) >= max(2*several, len(t.Samples)/several) {
			t.wordings[wording] = EssentialsOf(samples...)
		}
	}
	t.learnSlots()
	return t
}

func (t *Template) learnWords() {
	times, ofCustomer := map[string]int{}, map[string][2][]string{}
	for _, s := range t.Samples {
		for w := range Set(s.Words()) {
			times[w]++
		}
		runs := ofCustomer[s.Recipient]
		runs[s.Run] = append(runs[s.Run], s.Words()...)
		ofCustomer[s.Recipient] = runs
	}
	t.Customers, t.Words, t.Seen, t.Fixed = len(ofCustomer), map[string]bool{}, map[string]bool{}, map[string]bool{}
	for w, n := range times {
		t.Seen[w], t.Fixed[w], t.Words[w] = true, true, n == len(t.Samples) && Shape(w) == w
	}
	for _, runs := range ofCustomer {
		first, second := Set(runs[0]), Set(runs[1])
		for _, w := range slices.Concat(runs[0], runs[1]) {
			t.Fixed[w] = t.Words[w] || t.Fixed[w] && first[w] == second[w]
		}
	}
}

func (s *Message) wording() string { return Shape(s.Text + " " + s.HTML) }

// Usual is what a message has without a fault. It needs a template.
func (s *Message) Usual() *Essentials {
	return cmp.Or(s.Template.wordings[s.wording()], s.Template.always)
}

// NewWords counts those that no sample has, without numbers and dates. It needs a template.
func (s *Message) NewWords() (n int) {
	for w := range Set(s.Words()) {
		if !s.Template.Seen[w] && Shape(w) == w && !Blank(w) {
			n++
		}
	}
	return n
}

// Fills reports whether a message has a value in a slot.
func (s *Message) Fills(slot Slot) bool {
	return slices.ContainsFunc(s.Values, func(p Part) bool { return slot.Covers(p.Slot) && !Blank(p.Value) })
}

// Blanks are the places of a slot that have no value, or one such as None.
func (s *Message) Blanks(slot Slot) (blank []Part) {
	for _, p := range s.Values {
		if p.Slot == slot && Blank(p.Value) {
			blank = append(blank, p)
		}
	}
	return blank
}

// EssentialsOf compares some samples. A blank credential counts as filled: it is never optional.
func EssentialsOf(samples ...*Message) *Essentials {
	e, tried := &Essentials{Samples: samples}, map[Slot]bool{}
	for _, s := range samples {
		for _, p := range s.Values {
			if tried[p.Slot] || Blank(p.Value) || p.Type == InFileName {
				continue
			}
			tried[p.Slot] = true
			if e.All(func(o *Message) bool {
				return o.Fills(p.Slot) || slices.ContainsFunc(o.Blanks(p.Slot), Part.Credential)
			}) {
				e.Slots = append(e.Slots, p.Slot)
			}
		}
	}
	return e
}

// All reports whether each sample has something.
func (e *Essentials) All(has func(*Message) bool) bool {
	return !slices.ContainsFunc(e.Samples, func(s *Message) bool { return !has(s) })
}
