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

// countTexts fails for an empty text. Any other text may be right, so it is only noted.
func (j *judgement) countTexts() {
	empty := cause{
		"its text is empty; without a fault, this email always has a text", "Emails arrive with an empty text.",
		"Make the whole message anew for each attempt. A stream or a file that the first attempt has read is empty in the second.",
	}
	differ := 0
	for _, d := range j.deliveries {
		switch {
		case d.email == nil:
		case j.emptied(d.email):
			j.foundUnexpected(empty, j.mail(reports.MailUnexpected, d.promise.recipient, d.name(), empty.detail, j.attempts(d)))
		case d.form != "" && d.content.Shape != "" && j.texts[d.shape] != nil && !slices.Contains(j.texts[d.shape], d.content.Shape):
			differ++
		}
	}
	for _, e := range j.others {
		if j.emptied(e) {
			j.foundUnexpected(empty, j.mail(reports.MailUnexpected, e.recipient, e.subject, empty.detail, e.copies))
		}
	}
	if differ > 0 {
		j.note("%s had a text that was not seen without a fault. mailproof cannot tell whether it is right.", Emails(differ))
	}
}
