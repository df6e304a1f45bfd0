package facts

import (
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/content"
)

// Message is the content of one attempt.
type Message struct {
	*content.Message
	Attempt Attempt
	Of      *Email // nil if the attempt stored nothing
}

// UsualContent is what the runs without a fault show about content.
type UsualContent struct {
	Templates map[Kind]*content.Template
	*content.Holdings
	Tokens []content.Holders // of all recipients, in each run
}

// MessagesOf lists the attempts whose content was kept, by time. Those that were stored belong to the last of
// the emails that has them.
func MessagesOf(r *Record, emails ...[]*Email) (all []*Message) {
	of := map[int64]*Email{}
	for _, e := range slices.Concat(emails...) {
		for _, a := range e.Copies {
			of[a.ID] = e
		}
	}
	for _, a := range slices.SortedStableFunc(slices.Values(r.Rows), ByTime) {
		if kept, to := r.Contents[a.ID].Parts, RecipientOf(a); kept != nil {
			s := content.Message{Email: kept, Recipient: to, Transport: a.Transport, Stored: a.Stored, At: a.From}
			all = append(all, &Message{&s, a, of[a.ID]})
		}
	}
	return all
}

// CustomerMessages are those that the customers of a run got.
func (m *Model) CustomerMessages(r *Record) []*Message {
	all := MessagesOf(r, slices.Collect(maps.Values(m.EmailsOf(r)))...)
	return slices.DeleteFunc(all, func(s *Message) bool { return !s.Stored || !m.GetsOwnEmails(s.Recipient) })
}

// Messages are all of a run, the failed ones too, each read by its template.
func Messages(r *Run) []*Message {
	emails := slices.AppendSeq(slices.Collect(maps.Values(r.EmailsOf(r.Record))), maps.Values(r.Emails)) // the first are also those set aside
	all := MessagesOf(r.Record, append(emails, r.Others)...)
	for _, s := range all {
		s.Read(r.templateOf(Shape(s.Attempt.Subject)))
	}
	return all
}

func (m *Model) learnContent() *UsualContent {
	open := slices.DeleteFunc(slices.Concat(m.Kinds, m.Later), func(k Kind) bool { return !strings.Contains(string(k), AnyWords) || !k.Telling() })
	open = slices.Compact(slices.Sorted(slices.Values(open)))
	samples := map[Kind][]*content.Message{}
	for i, r := range m.FaultFreeRuns[:min(2, len(m.FaultFreeRuns))] {
		for _, s := range m.CustomerMessages(r) {
			s.Run = i
			for _, k := range append(slices.Clone(open), Kind(s.Of.Shape)) {
				if k.Fits(s.Of.Shape) {
					samples[k] = append(samples[k], new(*s.Message))
				}
			}
		}
	}
	templates, all := map[Kind]*content.Template{}, []*content.Message(nil)
	for _, k := range slices.Sorted(maps.Keys(samples)) {
		templates[k], all = content.TemplateOf(samples[k]), append(all, samples[k]...)
	}
	tokens := Map(m.FaultFreeRuns, func(r *Record) content.Holders { return content.TokenHolders(ContentsOf(MessagesOf(r))) })
	return &UsualContent{templates, content.HoldingsOf(all), tokens}
}

// ContentsOf is for the functions of package content.
func ContentsOf(all []*Message) []*content.Message {
	return Map(all, func(s *Message) *content.Message { return s.Message })
}

// templateOf prefers the exact subject, unless a name or a random word in it has left it few samples.
func (m *Model) templateOf(shape string) *content.Template {
	all := m.UsualContent().Templates
	best := all[Kind(shape)]
	for _, k := range slices.Concat(m.Kinds, m.Later) {
		better := all[k] != nil && (best == nil || all[k].Customers > best.Customers)
		if better && k.Fits(shape) {
			best = all[k]
		}
	}
	return best
}
