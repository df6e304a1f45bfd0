package judge

import (
	"fmt"
	"slices"

	"mailproof/internal/apptest/content"
	"mailproof/reports"
)

// withReminders is the tally of the whole run: one without a fault is judged without what moving the clock caused.
func (t *tally) withReminders() *tally {
	for _, r := range t.runs {
		if t.record.unbroken() && r.Fault == t.record.Fault && len(r.Rows) > len(t.record.Rows) {
			return t.count(r)
		}
	}
	return t
}

func (t *tally) reads(address string) bool { return len(t.promises[address]) > 0 || t.reader(address) }

// byTemplate groups the messages whose content can be judged.
func (t *tally) byTemplate() (order []*template, groups map[*template][]*message) {
	groups = map[*template][]*message{}
	for _, s := range messages(t.record, t.emails, t.reads) {
		usual := t.templateOf(s.of.shape)
		cancel, cancelled := t.record.CancelOf(s.of.recipient)
		switch {
		case usual == nil, slices.Contains(t.unexpected, s.of), t.emptied(s.of):
		case cancelled && s.row.From > cancel.From: // a notice may have the subject of the order's email
		case (slices.Contains(t.others, s.of) || t.reminder(s.row) && t.unexplored(s.row)) && usual.newWords(s) > 0: // of another kind
		default:
			if usual.read(s, t.Model); groups[usual] == nil {
				order = append(order, usual)
			}
			groups[usual] = append(groups[usual], s)
		}
	}
	return order, groups
}

// checkContent compares each email with those of its kind without a fault. An email has one finding at most.
func (t *tally) checkContent() (all []finding) {
	t = t.withReminders()
	order, groups := t.byTemplate()
	reported := map[*email]bool{}
	for _, usual := range order {
		leaks := t.leaks(usual, groups[usual])
		for _, s := range groups[usual] {
			c, found := leaks[s]
			if !found {
				c = usual.damage(s)
				found = c.id != "" && !t.inPieces(usual, s, groups[usual])
			}
			if found && !reported[s.of] {
				attempts := t.attemptsOf(s)
				if len(attempts) > 1 {
					c.detail = fmt.Sprintf("in attempt %d, %s", 1+slices.IndexFunc(attempts, func(a row) bool { return a.ID == s.row.ID }), c.detail)
				}
				f := t.found(unwanted, c, reports.MailUnexpected, s.of.recipient, s.of.subject, attempts)
				f.about, reported[s.of] = s.of, true
				all = append(all, f)
			}
		}
	}
	return all
}

// inPieces reports whether a message is one piece of a digest: another piece lacks something else.
func (t *tally) inPieces(usual *template, s *message, group []*message) bool {
	return slices.ContainsFunc(group, func(o *message) bool {
		return o.of.recipient == s.of.recipient && o.of != s.of && (slices.Contains(t.others, o.of) || slices.Contains(t.others, s.of)) && usual.damage(o).id != ""
	})
}

func (t *tally) attemptsOf(s *message) []row {
	for _, d := range t.deliveries {
		if d.email != nil && slices.ContainsFunc(d.copies, func(a row) bool { return a.ID == s.row.ID }) {
			return t.attempts(d)
		}
	}
	return s.of.copies
}

// sameWords reports whether two emails differ only in their links and files.
func sameWords(a, b *content.Email) bool {
	return a != nil && b != nil && a.Text+a.HTML != "" && slices.Equal(a.Words(), b.Words())
}

// contentNotes name the copies that differ in a link or code, and what was not checked.
func (t *tally) contentNotes() (notes []string) {
	differ, unread, example := 0, 0, ""
	for _, d := range t.arrived() {
		first := t.record.Contents[d.copies[0].ID].Parts
		if first == nil {
			unread++
			continue
		}
		for _, a := range d.copies[1:] {
			if change := changedSecret(first, t.record.Contents[a.ID].Parts); change != "" {
				if differ++; example == "" {
					example = d.promise.recipient + " got " + change
				}
				break
			}
		}
	}
	if differ > 0 {
		notes = append(notes, fmt.Sprintf("The copies of %s differ in a link or code: %s. If only the last one works, create it once, with the order.", Emails(differ), example))
	}
	if unread > 0 && len(t.templates()) > 0 {
		notes = append(notes, fmt.Sprintf("The content of %s was not checked: the run had too many, or too large ones.", Emails(unread)))
	}
	return append(notes, t.reminderNotes()...)
}

// sentTwiceNote names emails that always come twice with another link or code. They may be two tickets, or a form that is submitted twice.
func (m *Model) sentTwiceNote() string {
	for _, r := range m.runs {
		all := m.count(r.Unswept()).arrived()
		for i, d := range all {
			for _, next := range all[i+1:] {
				if next.email.recipient != d.email.recipient || d.content.Parts == nil {
					break
				}
				if change := changedSecret(d.content.Parts, next.content.Parts); change != "" && next.email.subject == d.email.subject {
					return fmt.Sprintf("Without any fault, %s gets %q twice: with %s. Both count as expected; if one is meant, it is a duplicate, and the first may no longer work.",
						d.email.recipient, d.email.subject, change)
				}
			}
		}
	}
	return ""
}

func (t *tally) reminderNotes() (notes []string) {
	if _, explained := t.doubledReminders(); explained > 0 {
		notes = append(notes, fmt.Sprintf("%s came several times after one step of the clock. The step may have skipped several due times, so this is no finding.", Emails(explained)))
	}
	return notes
}

// changedSecret shows a link or code that a second copy has replaced, "" if there is none.
func changedSecret(first, second *content.Email) string {
	if second == nil {
		return ""
	}
	only := func(a, b *content.Email) []content.Part {
		theirs := b.Parts(nil)
		return slices.DeleteFunc(a.Parts(nil), func(p content.Part) bool {
			return !p.Code && (p.Type != content.InLink || p.Name == "") || incidental(p) || slices.ContainsFunc(theirs, func(q content.Part) bool { return p.Value == q.Value })
		})
	}
	if was, is := only(first, second), only(second, first); len(was) > 0 && len(is) > 0 {
		return showPart(was[0]) + ", then " + showPart(is[0])
	}
	return ""
}

// contentUnchecked is the note for the records of a release that kept no content.
func contentUnchecked(l Learned) []string {
	for _, r := range l.Runs {
		for _, c := range r.Contents {
			if c.Parts != nil {
				return nil
			}
		}
	}
	return []string{"Content was not checked: these records hold no links, codes or attachments. Run the test again to check them."}
}

func showPart(p content.Part) string {
	switch {
	case p.Type == content.InFile, p.Type == content.InFileName:
		return "the attachment " + p.Label
	case p.Type == content.InLink && len(p.Link) > 120:
		return fmt.Sprintf("the link %.120s…", p.Link)
	case p.Type == content.InLink:
		return "the link " + p.Link
	case p.Code:
		return "the code " + p.Value
	case p.Label == "":
		return fmt.Sprintf("%q", p.Value)
	}
	return fmt.Sprintf("%q", p.Label+" "+p.Value)
}
