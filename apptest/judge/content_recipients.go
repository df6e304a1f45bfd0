package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// envelope is the stored attempts of one email, one for each recipient.
type envelope []facts.Attempt

func envelopesOf(r *facts.Record) (all []envelope) {
	at := map[facts.Transaction]int{}
	for _, a := range slices.SortedStableFunc(slices.Values(r.Rows), facts.ByTime) {
		if i, known := at[facts.TransactionOf(a)]; known && a.Stored {
			all[i] = append(all[i], a)
		} else if a.Stored {
			at[facts.TransactionOf(a)], all = len(all), append(all, envelope{a})
		}
	}
	return all
}

func (e envelope) recipients() []string { return facts.Map(e, facts.RecipientOf) }

// gain is a recipient whom an email has taken over from an earlier one.
type gain struct {
	facts.Attempt
	piled  bool   // or visible to the recipient
	detail string // if the single order shows it
}

var gainExemptions = exemptions[gain]{
	{"recipient-already-reported", func(r *facts.Run, g gain) bool { return among(r.Unexpected, g.Attempt) }},
	// After an outage, one text for all may well go to several at once.
	{"one-text-for-all", func(r *facts.Run, g gain) bool {
		texts := map[string]bool{}
		for _, usual := range r.FaultFreeRuns {
			for _, a := range usual.Rows {
				if facts.Shape(a.Subject) == facts.Shape(g.Subject) {
					texts[a.Subject+usual.Contents[a.ID].Text] = true
				}
			}
		}
		return !g.piled && len(texts) < 2
	}},
}

// checkRecipients finds emails that gain the recipients of the one before, whoever those are.
func checkRecipients(r *facts.Run) []finding {
	all := envelopesOf(r.Record)
	gains := gainedCustomers(r)
	if len(gains) == 0 {
		gains = piledRecipients(all)
	}
	if len(gains) == 0 && !r.FaultFree() {
		gains = leftoverRecipients(r, all)
	}
	return gainExemptions.findings(r, gains, func(g gain) finding {
		c := because(wrongRecipient, cmp.Or(g.detail, "the email also goes to the recipients of the one before"))
		return newFinding(r, unwanted, c, result.MailUnexpected, facts.RecipientOf(g.Attempt), g.Subject, []facts.Attempt{g.Attempt})
	})
}

// gainedCustomers finds emails with more customers in their envelope or headers than that of any single order.
func gainedCustomers(r *facts.Run) (gains []gain) {
	others := func(v facts.Version, more ...string) []string {
		all := strings.Fields(strings.ToLower(strings.Join(slices.AppendSeq(more, maps.Values(v.Content.Parts.Headers)), " ")))
		return facts.Filter(slices.Compact(slices.Sorted(slices.Values(all))), func(a string) bool { return a != v.Recipient && facts.CustomerNumber(a) > 0 })
	}
	settled := map[*facts.Email]bool{} // a single order has as many, or it is among the gains
	for _, ref := range r.References() {
		for _, v := range ref.Current {
			if len(others(v, v.With...)) <= len(others(ref.Version, ref.With...)) {
				settled[v.Email] = true
			}
		}
	}
	for _, ref := range r.References() {
		for _, n := range slices.Sorted(maps.Keys(ref.Current)) {
			v, alone := ref.Current[n], Some(append([]string{ref.Recipient}, ref.With...))
			reported := slices.ContainsFunc(r.Unexpected, func(e *facts.Email) bool { return slices.Contains(v.With, e.Recipient) })
			if !reported && !settled[v.Email] {
				settled[v.Email] = true
				detail := fmt.Sprintf("it is also addressed to %s; the email of a single order goes to %s", Some(others(v, v.With...)), alone)
				gains = append(gains, gain{v.Copies[0], len(others(v)) > 0 || v.Content.Text != ref.Content.Text, detail})
			}
		}
	}
	return gains
}

// piledRecipients finds a list of recipients that grows from email to email.
func piledRecipients(all []envelope) (gains []gain) {
	byShape := map[string][]envelope{}
	for _, e := range all {
		byShape[facts.Shape(e[0].Subject)] = append(byShape[facts.Shape(e[0].Subject)], e)
	}
	for _, group := range append(slices.Collect(maps.Values(byShape)), all) { // a name in the subject gives each its own shape
		sets := facts.Map(group, envelope.recipients)
		for i, gained := range content.PiledUp(sets) {
			gains = append(gains, gain{group[i][slices.Index(sets[i], gained[0])], true, ""})
		}
	}
	slices.SortFunc(gains, func(a, b gain) int { return int(a.ID - b.ID) })
	return slices.CompactFunc(gains, func(a, b gain) bool { return a.ID == b.ID })
}

// leftoverRecipients finds emails with more recipients than any has without a fault: some who were tried before,
// and who never share an email with the newest.
func leftoverRecipients(r *facts.Run, all []envelope) (gains []gain) {
	largest, partners := 0, map[string][]string{}
	for _, usual := range r.FaultFreeRuns {
		for _, e := range envelopesOf(usual) {
			for _, recipient := range e.recipients() {
				largest, partners[recipient] = max(largest, len(e)), append(partners[recipient], e.recipients()...)
			}
		}
	}
	firstTried := func(a facts.Attempt) int64 { return r.AttemptsTo[facts.RecipientOf(a)][0].ID }
	for _, e := range all {
		newest := slices.MaxFunc(e, func(a, b facts.Attempt) int { return int(firstTried(a) - firstTried(b)) })
		usual := partners[facts.RecipientOf(newest)]
		for _, a := range e {
			stranger := usual != nil && !slices.Contains(usual, facts.RecipientOf(a))
			if len(e) > largest && stranger && firstTried(a) < a.ID {
				gains = append(gains, gain{Attempt: a})
			}
		}
	}
	return gains
}
