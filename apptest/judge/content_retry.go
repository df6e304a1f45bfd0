package judge

import (
	"fmt"
	"slices"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
)

// retry is a message that arrived, and an earlier attempt at it that its sender saw fail.
type retry struct {
	*facts.Message
	failed *facts.Message
}

var retryExemptions = exemptions[retry]{
	{"retry-after-a-cancellation", func(r *facts.Run, t retry) bool { return afterCancelling(r, t.Message) }},
	// The failed attempt may be that of an email which is missing, or of an order which failed.
	{"another-email-is-missing", func(r *facts.Run, t retry) bool {
		missing := func(d facts.Delivery) bool { return d.Email == nil && d.Promise.Recipient == t.Recipient }
		return slices.ContainsFunc(r.Deliveries, missing) || r.OrderFailed(t.Recipient)
	}},
	{"digest-made-anew", func(r *facts.Run, t retry) bool { return facts.FitsAny(r.Merged, t.Of.Shape) }},
	{"retry-at-another-provider", func(_ *facts.Run, t retry) bool { return t.Attempt.Transport != t.failed.Attempt.Transport }},
}

// retriesOf pairs each failed attempt with the most similar email of its kind that came later, or else with the
// only one that its recipient still had to get.
func retriesOf(r *facts.Run, messages []*facts.Message) map[*facts.Message]retry {
	retries, byRecipient := map[*facts.Message]retry{}, map[string][]*facts.Message{}
	for _, failed := range slices.Backward(messages) { // so that the first failed attempt counts
		later := byRecipient[failed.Recipient]
		if failed.Of != nil {
			byRecipient[failed.Recipient] = append([]*facts.Message{failed}, later...)
		}
		sawSuccess := failed.Stored && r.GotReply(failed.Attempt) && !facts.Misled(failed.Attempt)
		arrivedBefore := func(a facts.Attempt) bool {
			return a.Stored && a.From < failed.At && r.Contents[a.ID].Text == r.Contents[failed.Attempt.ID].Text
		}
		if sawSuccess || slices.ContainsFunc(r.AttemptsTo[failed.Recipient], arrivedBefore) {
			continue
		}
		later = slices.DeleteFunc(slices.Clone(later), func(s *facts.Message) bool { return !mayRepeat(r, s, failed) })
		if len(later) > 0 {
			s := slices.MinFunc(later, func(a, b *facts.Message) int { return failed.Distance(a.Email) - failed.Distance(b.Email) })
			retries[s] = retry{s, failed}
		}
	}
	return retries
}

func mayRepeat(r *facts.Run, s, failed *facts.Message) bool {
	d, promised := deliveryOf(r, s)
	sameKind := s.Of.Shape == facts.Shape(failed.Attempt.Subject) || s.Template != nil && s.Template == failed.Template
	switch {
	case !r.HasOwnEmails(s.Recipient):
		return s.Attempt.Subject == failed.Attempt.Subject && r.KnownBySubject(s.Of) && facts.SentOnce(r, s.Of)
	case failed.Of != nil: // it was stored, so the next promise is that of another email
		samePromise := !promised || hasAttempt(d.Copies, failed.Attempt)
		return sameKind && samePromise && !r.IsReminder(s.Attempt)
	case sameKind:
		return true
	}
	outstanding := promised && (len(r.Promises[s.Recipient]) == 1 || d.Changed)
	return outstanding && failed.Template != nil && !r.IsReminder(failed.Attempt)
}

// changeOf compares a retry with its own failed attempt. That shows more than other runs do: what only this customer gets.
func changeOf(r *facts.Run, t retry) (all []finding) {
	if t.Message == nil {
		return nil
	}
	before, exemption := content.EssentialsOf(t.failed.Message), retryExemptions.find(r, t)
	for _, slot := range before.Slots {
		// A token may look like a word of the path, so a link counts as lost only if there are fewer.
		lostLink := slot.Type == content.InLink && (len(t.Links) < len(t.failed.Links) || len(t.Blanks(slot)) > 0)
		if lostLink || slot.Type == content.InFile {
			all = append(all, finding{cause: lackIn(before, t.Message.Message, slot, "its failed attempt had"), exemption: exemption})
		}
	}
	was, is := content.Difference(t.failed.Email, t.Email, content.WordFacts{
		Fixed: func(w string) bool { return t.failed.Template != nil && t.failed.Template.Fixed[w] },
		Own:   func(w string) bool { return r.UsualContent().Owners[w].Message != nil && !content.IsToken(w) },
	})
	if was != "" {
		all = append(all, finding{cause: because(emailChanged, fmt.Sprintf("%q of its failed attempt has become %q", was, is)), exemption: exemption})
	}
	return all
}
