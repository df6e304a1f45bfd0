package facts

import (
	"cmp"
	"slices"

	"mailproof/apptest/record"
)

// IsRetryProbe reports whether a customer's email was rejected as the [record.RetryProbe].
func IsRetryProbe(rec *Record, h *History, customer string) bool {
	rejection, rejected := ProbeRejection(rec, h)
	return rejected && RecipientOf(rejection) == customer
}

// ProbeRejection returns the attempt that was rejected as the [record.RetryProbe].
func ProbeRejection(rec *Record, h *History) (Attempt, bool) {
	if rec.RetryProbe == nil || len(h.Cases) == 0 {
		return Attempt{}, false
	}
	return Find(h.AttemptsTo[rec.RetryProbe.Customer], h.RejectedForNow)
}

// ProbeMissing reports whether the email that was rejected as the probe has not arrived.
func ProbeMissing(r *Run) bool {
	_, rejected := ProbeRejection(r.Record, r.History)
	return rejected && slices.ContainsFunc(r.Missing(), func(d Delivery) bool { return d.Promise.Recipient == r.RetryProbe.Customer })
}

// ProbeHasControl reports whether rejected-once has shown a retry after a rejection like that of the probe.
func ProbeHasControl(rec *Record, h *History) bool {
	rejection, rejected := ProbeRejection(rec, h)
	if !rejected || rec.RetryProbe.Control == nil {
		return false
	}
	return rec.RetryProbe.Control.Partial || !h.acceptedForAnother(rejection)
}

func (h *History) acceptedForAnother(rejected Attempt) bool {
	return slices.ContainsFunc(h.Attempts, func(a Attempt) bool { return a.Recipient != rejected.Recipient && SameTransaction(rejected, a) })
}

// RetryControl reads a run of rejected-once. It is nil unless the application itself has retried each rejected email.
func RetryControl(r *Run) *record.RetryControl {
	if len(r.Missing()) > 0 || r.OrdersFailed() > 0 {
		return nil
	}
	var control *record.RetryControl
	for _, d := range r.Arrived() {
		rejection, rejected := Find(r.AttemptsOf(d), r.RejectedForNow)
		if !rejected {
			continue
		}
		arrived := d.Copies[0].From
		control = cmp.Or(control, new(record.RetryControl))
		control.Took = max(control.Took, Since(arrived, rejection.From))
		control.Ahead = max(control.Ahead, r.aheadOfSender(arrived))
		control.Partial = control.Partial || r.acceptedForAnother(rejection)
	}
	return control
}
