package verify

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Reported statuses that are not states of a row.
const (
	tooLate = "too-late" // the cancellation came after the email had been sent
	bounced = "bounced"
)

var reportedStatusIsTrue = rule{
	name:      "reported-status-is-true",
	statement: "The reported status of an email is true. It is sent or too-late if the customer has the email, and cancelled or failed if the email will not come. It is pending while the outcome is unknown (C-12), also after a replay.",
	check: func(e *Evidence, r *report) {
		if e.Final.Reported == nil {
			r.skip("the reported status was not recorded")
			return
		}
		e.mails(func(m *Mail) {
			checkAnswers(m, r)
			got, asked := e.Final.Reported[m.Key]
			if !asked || len(m.Rows) == 0 || e.waiting(m) {
				return
			}
			r.looked(1)
			if want := m.mayBeReported(e.Meta.Params[evidence.ParamReportsReplays] != ""); !slices.Contains(want, got) {
				behind := got == pending || got == failed && m.deaths() > 0 || got == sent && m.State() == sent
				r.find(e.failUnlessBehind(behind), m.Key, "the reported status is %q; the row says %s and the mail server has %d copies, so it should be %s",
					got, m.State(), len(m.storedAll()), strings.Join(want, " or "))
			}
		})
	},
}

// checkAnswers evaluates the statuses that were reported during the run. Cancelled and sent are
// final, so they must still be true at the end.
func checkAnswers(m *Mail, r *report) {
	for _, o := range m.Ops {
		if o.Answer == "" {
			continue
		}
		r.looked(1)
		copies := len(m.storedAll())
		if o.Answer == cancelled && copies > 0 || (o.Answer == sent || o.Answer == tooLate) && copies == 0 && !m.discarded() {
			r.breach(m.Key, "the reported status was %q, and the mail server has %d copies", o.Answer, copies)
		}
	}
}

// mayBeReported returns the statuses that may be reported for a finished email.
func (m *Mail) mayBeReported(reportsReplays bool) []string {
	switch m.State() {
	case sent:
		cancelled, maybe := false, false
		for _, o := range m.Ops {
			if o.Name == "cancel" {
				cancelled = cancelled || o.Outcome == evidence.OpOK
				maybe = maybe || o.Outcome == evidence.OpUnknown
			}
		}
		switch {
		case cancelled:
			return []string{tooLate, bounced}
		case maybe:
			return []string{sent, tooLate, bounced}
		}
		return []string{sent, bounced}
	case cancelled:
		return []string{cancelled}
	case dead, expired:
		return []string{failed}
	}
	if m.deaths() > 0 && !reportsReplays {
		return []string{pending, failed}
	}
	return []string{pending}
}
