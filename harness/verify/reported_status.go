package verify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/evidence"
)

// Reported statuses that are not states of a row.
const (
	tooLate = "too-late" // the cancellation came after the email had been sent
	bounced = "bounced"
)

var reportedStatusIsTrue = Check{
	Name:      "reported-status-is-true",
	Statement: "The reported status of an email is true. It is sent or too-late if the customer has the email, and cancelled or failed if the email will not come. It is pending while the outcome is unknown (C-12), also after a replay. It covers the emails that an operator sent again.",
	Run: func(e *Evidence, r *Report) {
		if e.Final.Reported == nil && !withoutBookings(e.config, e.Ops) {
			r.skip("the reported status was not recorded")
			return
		}
		for _, m := range e.Mails.All {
			all := sendingsOf(e.Mails, m)
			checkAnswers(all, r)
			got, asked := e.Final.Reported[m.Key]
			if !asked || len(m.Rows) == 0 || slices.ContainsFunc(all, e.Ending.waiting) {
				continue
			}
			r.Looked(1)
			if want := all.mayBeReported(e.config.Params[evidence.ParamReportsReplays] != ""); !slices.Contains(want, got) {
				beforeResend := len(all) > 1 && (got == failed || got == bounced)
				behind := got == pending || got == failed && m.deaths() > 0 || got == sent && all.has(sent)
				text := fmt.Sprintf("the reported status is %q; the row says %s and the mail server has %d copies, so it should be %s",
					got, strings.Join(all.states(), ", sent again: "), all.copies(), strings.Join(want, " or "))
				if behind || beforeResend {
					r.Behind(m.Key, "%s", text)
				} else {
					r.Breach(m.Key, "%s", text)
				}
			}
		}
	},
}

// sendings are an email, and after it those that an operator made of it with send-again.
type sendings []*Mail

func sendingsOf(mails *MailIndex, m *Mail) sendings {
	all := sendings{m}
	for {
		next := mails.ByKey[m.Key+":resend:"+strconv.Itoa(len(all))]
		if next == nil || len(next.Rows) == 0 {
			return all
		}
		all = append(all, next)
	}
}

func (all sendings) states() (states []string) {
	for _, m := range all {
		states = append(states, m.State())
	}
	return states
}

func (all sendings) has(state string) bool { return slices.Contains(all.states(), state) }

func (all sendings) copies() (n int) {
	for _, m := range all {
		n += len(m.storedAll())
	}
	return n
}

// hasArrived reports a sent email about which the mail server has scripted no later report.
func hasArrived(m *Mail) bool {
	return m.State() == sent && !slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return strings.Contains(a.Fault, "lifecycle:") })
}

// checkAnswers evaluates the statuses that were reported during the run. Cancelled and sent are
// final, so they must still be true at the end.
func checkAnswers(all sendings, r *Report) {
	for _, o := range all[0].Ops {
		if o.Answer == "" || o.Name == evidence.OpReplace { // transactions-are-kept has those
			continue
		}
		r.Looked(1)
		copies := all.copies()
		if o.Answer == cancelled && copies > 0 || (o.Answer == sent || o.Answer == tooLate) && copies == 0 && !slices.ContainsFunc(all, (*Mail).discarded) {
			r.Breach(all[0].Key, "the reported status was %q, and the mail server has %d copies", o.Answer, copies)
		}
	}
}

// mayBeReported returns the statuses that may be reported for finished sendings.
func (all sendings) mayBeReported(reportsReplays bool) []string {
	open := slices.ContainsFunc(all.states(), func(s string) bool { return !slices.Contains([]string{sent, cancelled, dead, expired}, s) })
	switch first := all[0]; {
	case len(all) > 1 && slices.ContainsFunc(all, hasArrived):
		return statusesIfSent(first)
	case all.has(sent) && open:
		return append(statusesIfSent(first), pending)
	case all.has(sent):
		return append(statusesIfSent(first), bounced)
	case open && first.deaths() > 0 && !reportsReplays:
		return []string{pending, failed}
	case open:
		return []string{pending}
	case all.has(expired) && first.MayBeCancelled():
		return []string{failed, cancelled}
	case all.has(dead) || all.has(expired):
		return []string{failed}
	}
	return []string{cancelled}
}

// statusesIfSent returns what may be reported if the customer has the email.
func statusesIfSent(m *Mail) []string {
	statuses := []string{sent}
	for _, o := range m.Ops {
		if o.Name == "cancel" && o.Outcome == evidence.OpOK {
			return []string{tooLate}
		}
		if o.Name == "cancel" && o.Outcome == evidence.OpUnknown {
			statuses = []string{sent, tooLate}
		}
	}
	return statuses
}
