package judge

import (
	"fmt"
	"slices"

	"mailproof/internal/apptest/content"
	"mailproof/internal/apptest/facts"
	"mailproof/reports"
)

// withReminders is the tally of the whole run: one without a fault is judged without what moving the clock caused.
func withReminders(r *facts.Run) *facts.Run {
	for _, whole := range r.FaultFreeRuns {
		if r.FaultFree() && whole.Fault == r.Fault && len(whole.Rows) > len(r.Rows) {
			return r.Read(whole)
		}
	}
	return r
}

func reads(r *facts.Run, address string) bool {
	return len(r.Promises[address]) > 0 || r.GetsOwnEmails(address)
}

// byTemplate groups the messages whose content can be judged.
func byTemplate(r *facts.Run) (order []*template, groups map[*template][]*message) {
	groups = map[*template][]*message{}
	templates := learnTemplates(r.Model)
	for _, s := range messages(r.Record, r.Emails, func(address string) bool { return reads(r, address) }) {
		usual := templateOf(r.Model, templates, s.of.Shape)
		cancel, cancelled := r.CancelOf(s.of.Recipient)
		switch {
		case usual == nil, slices.Contains(r.Unexpected, s.of), r.Emptied(s.of):
		case cancelled && s.row.From > cancel.From: // a notice may have the subject of the order's email
		case (slices.Contains(r.Others, s.of) || r.IsReminder(s.row) && unexplored(r, s.row)) && usual.newWords(s) > 0: // of another kind
		default:
			if usual.read(s, r.Model); groups[usual] == nil {
				order = append(order, usual)
			}
			groups[usual] = append(groups[usual], s)
		}
	}
	return order, groups
}

// checkContent compares each email with those of its kind without a fault. An email has one finding at most.
func checkContent(r *facts.Run) (all []finding) {
	r = withReminders(r)
	order, groups := byTemplate(r)
	reported := map[*facts.Email]bool{}
	for _, usual := range order {
		leaks := leaks(r, usual, groups[usual])
		for _, s := range groups[usual] {
			c, found := leaks[s]
			if !found {
				c = usual.damage(s)
				found = c.id != "" && !inPieces(r, usual, s, groups[usual])
			}
			if found && !reported[s.of] {
				attempts := attemptsOf(r, s)
				if len(attempts) > 1 {
					c.detail = fmt.Sprintf("in attempt %d, %s", 1+slices.IndexFunc(attempts, func(a facts.Attempt) bool { return a.ID == s.row.ID }), c.detail)
				}
				f := newFinding(r, unwanted, c, reports.MailUnexpected, s.of.Recipient, s.of.Subject, attempts)
				f.about, reported[s.of] = s.of, true
				all = append(all, f)
			}
		}
	}
	return all
}

// inPieces reports whether a message is one piece of a digest: another piece lacks something else.
func inPieces(r *facts.Run, usual *template, s *message, group []*message) bool {
	return slices.ContainsFunc(group, func(o *message) bool {
		return o.of.Recipient == s.of.Recipient && o.of != s.of && (slices.Contains(r.Others, o.of) || slices.Contains(r.Others, s.of)) && usual.damage(o).id != ""
	})
}

func attemptsOf(r *facts.Run, s *message) []facts.Attempt {
	for _, d := range r.Deliveries {
		if d.Email != nil && slices.ContainsFunc(d.Copies, func(a facts.Attempt) bool { return a.ID == s.row.ID }) {
			return r.AttemptsOf(d)
		}
	}
	return s.of.Copies
}

// contentNotes name the copies that differ in a link or code, and what was not checked.
func contentNotes(r *facts.Run) (notes []string) {
	differ, unread, example := 0, 0, ""
	for _, d := range r.Arrived() {
		first := r.Contents[d.Copies[0].ID].Parts
		if first == nil {
			unread++
			continue
		}
		for _, a := range d.Copies[1:] {
			if change := changedSecret(first, r.Contents[a.ID].Parts); change != "" {
				if differ++; example == "" {
					example = d.Promise.Recipient + " got " + change
				}
				break
			}
		}
	}
	if differ > 0 {
		notes = append(notes, fmt.Sprintf("The copies of %s differ in a link or code: %s. If only the last one works, create it once, with the order.", Emails(differ), example))
	}
	if unread > 0 && len(learnTemplates(r.Model)) > 0 {
		notes = append(notes, fmt.Sprintf("The content of %s was not checked: the run had too many, or too large ones.", Emails(unread)))
	}
	return append(notes, reminderNotes(r)...)
}

// sentTwiceNote names emails that always come twice with another link or code. They may be two tickets, or a form that is submitted twice.
func sentTwiceNote(m *facts.Model) string {
	for _, r := range m.FaultFreeRuns {
		all := m.Read(r.Unswept()).Arrived()
		for i, d := range all {
			for _, next := range all[i+1:] {
				if next.Email.Recipient != d.Email.Recipient || d.Content.Parts == nil {
					break
				}
				if change := changedSecret(d.Content.Parts, next.Content.Parts); change != "" && next.Email.Subject == d.Email.Subject {
					return fmt.Sprintf("Without any fault, %s gets %q twice: with %s. Both count as expected; if one is meant, it is a duplicate, and the first may no longer work.",
						d.Email.Recipient, d.Email.Subject, change)
				}
			}
		}
	}
	return ""
}

func reminderNotes(r *facts.Run) (notes []string) {
	if _, explained := doubledReminders(r); explained > 0 {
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
