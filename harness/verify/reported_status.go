package verify

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// Words of what a customer is told of an email, beside those of its states.
const (
	tooLate = "too-late" // the cancel came after the email had been sent
	bounced = "bounced"
)

var reportedStatusIsTrue = rule{
	name:      "reported-status-is-true",
	statement: "What the booking service says of an email is true: sent, or too late to cancel, if the customer has it; cancelled or failed if it will not come; pending while its outcome is unknown (C-12).",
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
			if want := m.mayBeReported(); !slices.Contains(want, got) {
				r.breach(m.Key, "the customer is told %q; the row says %s and the mail server has %d copies, so it should be %s",
					got, m.State(), len(m.storedAll()), strings.Join(want, " or "))
			}
		})
	},
}

// checkAnswers evaluates what customers were told while the system ran. Cancelled and
// sent are final: neither may turn out to be wrong later.
func checkAnswers(m *Mail, r *report) {
	for _, o := range m.Ops {
		if o.Name != "ask" {
			continue
		}
		r.looked(1)
		copies := len(m.storedAll())
		if o.Answer == cancelled && copies > 0 || (o.Answer == sent || o.Answer == tooLate) && copies == 0 && !m.discarded() {
			r.breach(m.Key, "the customer was told %q, and the mail server has %d copies", o.Answer, copies)
		}
	}
}

// mayBeReported is what a customer may be told of an email that is idle.
func (m *Mail) mayBeReported() []string {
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
	default:
		return []string{pending}
	}
}
