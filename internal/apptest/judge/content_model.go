package judge

import (
	"maps"
	"slices"
	"strings"

	"mailproof/internal/apptest/content"
	"mailproof/internal/apptest/facts"
)

// message is one copy that a customer got, with its content.
type message struct {
	*content.Email
	of    *facts.Email
	row   facts.Attempt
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
func messages(r *facts.Record, emails map[string][]*facts.Email, customer func(string) bool) (all []*message) {
	for _, recipient := range slices.Sorted(maps.Keys(emails)) {
		for _, e := range emails[recipient] {
			for _, a := range e.Copies {
				if kept := r.Contents[a.ID].Parts; kept != nil && customer(recipient) {
					all = append(all, &message{Email: kept, of: e, row: a})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *message) int { return facts.ByTime(a.row, b.row) })
	return all
}

func learnTemplates(m *facts.Model) map[facts.Kind]*template {
	all := map[facts.Kind]*template{}
	open := slices.DeleteFunc(slices.Concat(m.Kinds, m.Later), func(k facts.Kind) bool { return !strings.Contains(string(k), facts.AnyWords) || !k.Telling() })
	open = slices.Compact(slices.Sorted(slices.Values(open)))
	for i, r := range m.FaultFreeRuns[:min(2, len(m.FaultFreeRuns))] {
		for _, s := range messages(r, m.EmailsOf(r), m.GetsOwnEmails) {
			s.run = i
			for _, k := range append(slices.Clone(open), facts.Kind(s.of.Shape)) {
				if !k.Fits(s.of.Shape) {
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
func templateOf(m *facts.Model, all map[facts.Kind]*template, shape string) *template {
	best := all[facts.Kind(shape)]
	for _, k := range slices.Concat(m.Kinds, m.Later) {
		if t := all[k]; t != nil && k.Fits(shape) && (best == nil || t.customers > best.customers) {
			best = t
		}
	}
	return best
}

func (t *template) learn(m *facts.Model) {
	times, customers := map[string]int{}, map[string]bool{}
	for _, s := range t.samples {
		customers[s.of.Recipient] = true
		for w := range setOf(s.Words()) {
			times[w]++
		}
	}
	t.customers, t.words, t.seen, t.wordings = len(customers), map[string]bool{}, map[string]bool{}, map[string]*essentials{}
	for w, n := range times {
		if t.seen[w] = true; n == len(t.samples) && facts.Shape(w) == w {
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
		if len(groups) > 1 && len(samples) >= max(2*facts.Several, len(t.samples)/facts.Several) {
			t.wordings[wording] = essentialsOf(samples)
		}
	}
	t.held = [2]holdings{holdingsOf(runs[0]), holdingsOf(runs[1])}
	t.learnSlots()
}

// read takes a message apart.
func (t *template) read(s *message, m *facts.Model) {
	s.parts = s.Parts(t.words)
	for _, address := range append([]string{s.of.Recipient}, s.of.With...) {
		if m.IsCustomer(address) {
			s.parts = append(s.parts, content.Part{Slot: content.Slot{Type: content.InEnvelope}, Value: address})
		}
	}
}

func (s *message) wording() string { return facts.Shape(s.Text + " " + s.HTML) }

// newWords counts those that no sample has, without numbers and dates.
func (t *template) newWords(s *message) (n int) {
	for w := range setOf(s.Words()) {
		if !t.seen[w] && facts.Shape(w) == w && !content.Blank(w) {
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
