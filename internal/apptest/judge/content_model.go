package judge

import (
	"maps"
	"slices"
	"strings"

	"mailproof/internal/apptest/content"
)

// message is one copy that a customer got, with its content.
type message struct {
	*content.Email
	of    *email
	row   row
	run   int // of a sample
	parts []content.Part
}

// template is what the runs without a fault show about one kind of email.
type template struct {
	samples   []*message
	customers int
	// words are in each sample, seen in any.
	words, seen map[string]bool
	// always is what all samples have. One subject may have several wordings, each with more than that.
	always   *essentials
	wordings map[string]*essentials
	// held says for each run who had which value.
	held  [2]holdings
	slots map[content.Slot]slotFacts
}

// messages lists the copies whose content was kept, by time.
func messages(r *Run, emails map[string][]*email, customer func(string) bool) (all []*message) {
	for _, recipient := range slices.Sorted(maps.Keys(emails)) {
		for _, e := range emails[recipient] {
			for _, a := range e.copies {
				if kept := r.Contents[a.ID].Parts; kept != nil && customer(recipient) {
					all = append(all, &message{Email: kept, of: e, row: a})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *message) int { return byTime(a.row, b.row) })
	return all
}

// reader reports whether a recipient is a customer without a fault, today or when the clock is moved.
func (m *Model) reader(address string) bool {
	return m.IsCustomer(address) || m.tomorrow[address] && !m.staff[address] && !role.MatchString(address)
}

func (m *Model) learnTemplates() map[kind]*template {
	all := map[kind]*template{}
	open := slices.DeleteFunc(slices.Concat(m.kinds, m.later), func(k kind) bool { return !strings.Contains(string(k), anyWords) || !k.telling() })
	open = slices.Compact(slices.Sorted(slices.Values(open)))
	for i, r := range m.runs[:min(2, len(m.runs))] {
		for _, s := range messages(r, m.emailsOf(r), m.reader) {
			s.run = i
			for _, k := range append(slices.Clone(open), kind(s.of.shape)) {
				if !k.fits(s.of.shape) {
					continue
				}
				if all[k] == nil {
					all[k] = &template{}
				}
				all[k].samples = append(all[k].samples, new(*s))
			}
		}
	}
	for _, t := range all {
		t.learn(m)
	}
	return all
}

// templateOf prefers the exact subject, unless a name or a random word in it has left it few samples.
func (m *Model) templateOf(shape string) *template {
	all := m.templates()
	best := all[kind(shape)]
	for _, k := range slices.Concat(m.kinds, m.later) {
		if t := all[k]; t != nil && k.fits(shape) && (best == nil || t.customers > best.customers) {
			best = t
		}
	}
	return best
}

func (t *template) learn(m *Model) {
	times, customers := map[string]int{}, map[string]bool{}
	for _, s := range t.samples {
		customers[s.of.recipient] = true
		for w := range setOf(s.Words()) {
			times[w]++
		}
	}
	t.customers, t.words, t.seen, t.wordings = len(customers), map[string]bool{}, map[string]bool{}, map[string]*essentials{}
	for w, n := range times {
		if t.seen[w] = true; n == len(t.samples) && shape(w) == w {
			t.words[w] = true
		}
	}
	var runs [2][]*message
	groups := map[string][]*message{}
	for _, s := range t.samples {
		t.read(s, m)
		wording := s.wording()
		runs[s.run], groups[wording] = append(runs[s.run], s), append(groups[wording], s)
	}
	t.always = essentialsOf(t.samples)
	for wording, samples := range groups {
		if len(groups) > 1 && len(samples) >= max(2*several, len(t.samples)/several) {
			t.wordings[wording] = essentialsOf(samples)
		}
	}
	t.held = [2]holdings{holdingsOf(runs[0]), holdingsOf(runs[1])}
	t.learnSlots()
}

// read takes a message apart.
func (t *template) read(s *message, m *Model) {
	s.parts = s.Parts(t.words)
	for _, address := range append([]string{s.of.recipient}, s.of.with...) {
		if m.IsCustomer(address) {
			s.parts = append(s.parts, content.Part{Slot: content.Slot{Type: content.InEnvelope}, Value: address})
		}
	}
}

func (s *message) wording() string { return shape(s.Text + " " + s.HTML) }

// newWords counts those that no sample has, without numbers and dates.
func (t *template) newWords(s *message) (n int) {
	for w := range setOf(s.Words()) {
		if !t.seen[w] && shape(w) == w && !content.Blank(w) {
			n++
		}
	}
	return n
}

func setOf(words []string) map[string]bool {
	set := map[string]bool{}
	for _, w := range words {
		set[w] = true
	}
	return set
}
