package judge

import (
	"slices"

	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// noText is the [Content.Shape] of an email whose text is empty, or only white space.
var noText = record.ContentOf([]byte("Subject: x\r\n\r\n")).Shape

// texts are the shapes of the texts that were seen without a fault, for each shape of a subject.
type texts map[string][]string

func textsOf(runs []Record) texts {
	all := texts{}
	for _, r := range runs {
		for _, a := range r.Rows {
			if c, read := r.Contents[a.ID]; read {
				if subject := shape(a.Subject); !slices.Contains(all[subject], c.Shape) {
					all[subject] = append(all[subject], c.Shape)
				}
			}
		}
	}
	return all
}

// hasText reports whether such an email was seen without a fault, and never with an empty text.
func (m *Model) hasText(subject string) bool {
	seen := m.texts[subject]
	if seen == nil { // a name or a drawn word is in the subject
		for other, texts := range m.texts {
			if slices.ContainsFunc(m.kinds, func(k kind) bool { return k.telling() && k.fits(subject) && k.fits(other) }) {
				seen = append(seen, texts...)
			}
		}
	}
	return seen != nil && !slices.Contains(seen, noText)
}

// emptied reports whether a customer got a copy of an email without the text that it always has.
func (t *tally) emptied(e *email) bool {
	return len(t.promises[e.recipient]) > 0 &&
		slices.ContainsFunc(e.copies, func(a row) bool { return t.record.Contents[a.ID].Shape == noText }) && t.hasText(e.shape)
}

// checkTexts finds empty texts. Any other text may be right.
func (t *tally) checkTexts() (all []finding) {
	empty := because(emptyText, "its text is empty; without a fault, this email always has a text", buildAnew)
	for _, d := range t.arrived() {
		if t.emptied(d.email) {
			all = append(all, t.foundIn(d, unwanted, empty, reports.MailUnexpected))
		}
	}
	for _, e := range t.others {
		if t.emptied(e) {
			all = append(all, t.found(unwanted, empty, reports.MailUnexpected, e.recipient, e.subject, e.copies))
		}
	}
	return all
}

// unusualTexts counts the emails whose text was not seen without a fault.
func (t *tally) unusualTexts() (n int) {
	for _, d := range t.arrived() {
		if !t.emptied(d.email) && d.form != "" && d.content.Shape != "" && t.texts[d.shape] != nil && !slices.Contains(t.texts[d.shape], d.content.Shape) {
			n++
		}
	}
	return n
}
