package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// withReminders is the whole run: one without a fault is judged without what moving the clock caused.
func withReminders(r *facts.Run) *facts.Run {
	for _, whole := range r.FaultFreeRuns {
		if r.FaultFree() && whole.Fault == r.Fault && len(whole.Rows) > len(r.Rows) {
			return r.Read(whole)
		}
	}
	return r
}

// checkContent looks into each email that arrived. An email has one finding at most.
func checkContent(r *facts.Run) (all []finding) {
	r = withReminders(r)
	messages := facts.Messages(r)
	contents := facts.ContentsOf(facts.Filter(messages, func(s *facts.Message) bool { return r.HasOwnEmails(s.Recipient) }))
	held, retries, piled := content.HoldersOf(contents, content.Anywhere), retriesOf(r, messages), content.PiledFiles(contents)
	tokens, reported := content.TokenHolders(facts.ContentsOf(messages)), map[*facts.Email]bool{}
	for _, s := range messages {
		if s.Of == nil || among(r.Unexpected, s.Attempt) || r.Emptied(s.Of) { // other checks report these
			continue
		}
		var found []finding
		if r.HasOwnEmails(s.Recipient) {
			found = slices.Concat(leaksOf(r, s, held, piled[s.Message]), damageOf(r, s, messages))
		} else if owner, stray := tokens.Stray(s.Message, r.UsualContent().Tokens); stray && r.KnownBySubject(s.Of) {
			found = []finding{{cause: because(leakedValue, "it has "+owner.Part.Describe()+", which belongs to "+owner.Recipient)}}
		}
		for _, f := range withFlaws(r, s, slices.Concat(found, changeOf(r, retries[s]))) {
			switch {
			case f.id == "":
			case f.exemption != "":
				all = append(all, finding{exemption: f.exemption})
			case !reported[s.Of]:
				all, reported[s.Of] = append(all, findingInMessage(r, s, f.cause)), true
			}
		}
	}
	return all
}

func among(emails []*facts.Email, a facts.Attempt) bool {
	return slices.ContainsFunc(emails, func(e *facts.Email) bool { return hasAttempt(e.Copies, a) })
}

func hasAttempt(all []facts.Attempt, a facts.Attempt) bool {
	return slices.ContainsFunc(all, func(b facts.Attempt) bool { return a.ID == b.ID })
}

// deliveryOf is the promise that a message keeps, if any.
func deliveryOf(r *facts.Run, s *facts.Message) (facts.Delivery, bool) {
	return facts.Find(r.Deliveries, func(d facts.Delivery) bool { return d.Email != nil && hasAttempt(d.Copies, s.Attempt) })
}

func findingInMessage(r *facts.Run, s *facts.Message, c cause) finding {
	attempts := s.Of.Copies
	if d, promised := deliveryOf(r, s); promised {
		attempts = r.AttemptsOf(d)
	}
	if len(attempts) > 1 {
		c.detail = fmt.Sprintf("in attempt %d, %s", 1+slices.IndexFunc(attempts, func(a facts.Attempt) bool { return a.ID == s.Attempt.ID }), c.detail)
	}
	f := newFinding(r, unwanted, c, result.MailUnexpected, s.Of.Recipient, s.Of.Subject, attempts)
	f.about = s.Of
	return f
}

// flaw is a mistake in a message that needs no comparison.
type flaw struct {
	cause
	excerpt string
	in      *content.Message
}

func flawsIn(s *content.Message) []flaw {
	return slices.DeleteFunc([]flaw{
		{because(htmlAsText, "it shows HTML as text"), s.Flaws.Markup, s},
		{because(unfilledTemplate, "it has template syntax"), s.Flaws.Template, s},
		{because(garbledText, "it has garbled characters"), s.Flaws.Garbled, s},
		{because(brokenImage, "no part has the Content-ID of an image in its HTML"), s.Flaws.Picture, s},
	}, func(f flaw) bool { return f.excerpt == "" })
}

var flawExemptions = exemptions[flaw]{
	// An alert may quote a traceback or a template.
	{"alert-to-staff", func(r *facts.Run, f flaw) bool { return !r.FaultFree() && !r.HasOwnEmails(f.in.Recipient) }},
	// Those runs report it, so that one entry of the baseline accepts it.
	{"flawed-without-a-fault", func(r *facts.Run, f flaw) bool {
		return !r.FaultFree() && f.in.Template != nil && slices.ContainsFunc(f.in.Template.Samples, f.isIn)
	}},
}

func (f flaw) isIn(s *content.Message) bool {
	return slices.ContainsFunc(flawsIn(s), func(other flaw) bool { return other.id == f.id })
}

// isUsual reports whether all fault-free emails of the kind have the flaw, so that it explains no difference from them.
func (f flaw) isUsual() bool {
	return f.in.Template != nil && !slices.ContainsFunc(f.in.Template.Samples, func(s *content.Message) bool { return !f.isIn(s) })
}

// inferredFromText are the defects that a comparison of texts suggests. A flaw changes the text too: HTML that is
// sent as plain text looks like an empty HTML body, and a placeholder in a link like a missing link.
var inferredFromText = []defect{emptyText, missingValue, emailChanged}

// withFlaws adds the flaws of a message to what comparisons have found. The first finding counts. A flaw is direct
// evidence, so it stands before one that is inferred from the text.
func withFlaws(r *facts.Run, s *facts.Message, compared []finding) []finding {
	first, _ := facts.Find(compared, func(f finding) bool { return f.id != "" && f.exemption == "" })
	var before, after []finding
	for _, f := range flawsIn(s.Message) {
		f.detail += fmt.Sprintf(": %q", f.excerpt)
		found := finding{cause: f.cause, exemption: flawExemptions.find(r, f)}
		if slices.Contains(inferredFromText, first.id) && !f.isUsual() {
			found.formerIDs = append([]defect{first.id}, first.formerIDs...)
			before = append(before, found)
		} else {
			after = append(after, found)
		}
	}
	return slices.Concat(before, compared, after)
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
			if change := content.ReplacedSecret(first, r.Contents[a.ID].Parts); change != "" {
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
	if unread > 0 && len(r.UsualContent().Templates) > 0 {
		notes = append(notes, fmt.Sprintf("The content of %s was not checked: the run had too many, or too large ones.", Emails(unread)))
	}
	return append(notes, reminderNotes(r)...)
}

func reminderNotes(r *facts.Run) (notes []string) {
	noted := reminderExemptions[len(reminderExemptions)-1].name
	if explained := len(slices.DeleteFunc(repeatedReminders(r), func(f finding) bool { return f.exemption != noted })); explained > 0 {
		notes = append(notes, fmt.Sprintf("%s came several times after one step of the clock. The step may have skipped several due times, so this is no finding.", Emails(explained)))
	}
	return notes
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
				if next.Email.Subject != d.Email.Subject {
					continue
				}
				if change := content.ReplacedSecret(d.Content.Parts, next.Content.Parts); change != "" {
					return fmt.Sprintf("Without any fault, %s gets %q twice: with %s. Both count as expected; if one is meant, it is a duplicate, and the first may no longer work.",
						d.Email.Recipient, d.Email.Subject, change)
				}
			}
		}
	}
	return ""
}

// touchedLinkNote names an email in whose plain text a link is followed by punctuation.
func touchedLinkNote(m *facts.Model) string {
	for _, r := range m.FaultFreeRuns {
		for _, s := range m.CustomerMessages(r) {
			if link := s.Flaws.TouchedLink; link != "" {
				return fmt.Sprintf("In the plain text of %q, punctuation touches a link: %q. Some mail programs take it for a part of the link; mailproof leaves it out. "+
					"Put a space or a line break after the link.", s.Attempt.Subject, link)
			}
		}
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
