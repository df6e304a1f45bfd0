package judge

import (
	"slices"

	"mailproof/internal/apptest/facts"
	"mailproof/reports"
)

// checkTexts finds empty texts. Any other text may be right.
func checkTexts(r *facts.Run) (all []finding) {
	empty := because(emptyText, "its text is empty; without a fault, this email always has a text", buildAnew)
	for _, d := range r.Arrived() {
		if r.Emptied(d.Email) {
			all = append(all, findingIn(r, d, unwanted, empty, reports.MailUnexpected))
		}
	}
	for _, e := range facts.Filter(r.Others, r.Emptied) {
		all = append(all, newFinding(r, unwanted, empty, reports.MailUnexpected, e.Recipient, e.Subject, e.Copies))
	}
	return all
}

// unusualTexts counts the emails whose text was not seen without a fault.
func unusualTexts(r *facts.Run) (n int) {
	for _, d := range r.Arrived() {
		known := d.Form != "" && d.Content.Shape != "" && r.Texts[d.Shape] != nil
		if known && !r.Emptied(d.Email) && !slices.Contains(r.Texts[d.Shape], d.Content.Shape) {
			n++
		}
	}
	return n
}
