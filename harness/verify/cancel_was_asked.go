package verify

import (
	"math"

	"mailproof/harness/evidence"
)

var cancelWasAsked = Check{
	Name:      "cancel-was-asked",
	Statement: "A row records a cancellation, or becomes CANCELLED, only after somebody has cancelled the email, its booking or its campaign.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		cancels := map[string][]*evidence.Op{} // by booking
		for i := range e.Ops {
			if o := &e.Ops[i]; o.Name == "cancel" && o.Booking != "" && o.Outcome != evidence.OpFail {
				cancels[o.Booking] = append(cancels[o.Booking], o)
			}
		}
		for _, m := range e.Mails.All {
			r.Looked(1)
			asked := cancelAskedAt(m, cancels)
			for i := range m.Transitions {
				tr := &m.Transitions[i]
				column := e.Columns.Mails.CancelAsked
				marked := isTrue(tr.New[column]) && !isTrue(tr.Before[column]) || tr.To == stCancelled && tr.From != stCancelled
				switch {
				case !marked || asked <= tr.At+sameInstant:
				case asked == math.MaxInt64:
					r.Breach(m.Key, "%s → %s, marked as cancelling, and nobody cancelled it (commit %d)", orNone(tr.From), tr.To, tr.Order)
				default:
					r.Breach(m.Key, "%s → %s, marked as cancelling %d ms before anybody cancelled it (commit %d)", orNone(tr.From), tr.To, (asked-tr.At)/1e6, tr.Order)
				}
			}
		}
	},
}

// cancelAskedAt is the earliest time at which a cancellation can have concerned the
// email, math.MaxInt64 if none can. A cancellation that was answered before the email
// was asked for was about an older one of the same booking.
func cancelAskedAt(m *Mail, cancels map[string][]*evidence.Op) int64 {
	asked := m.firstCancel()
	request := m.request()
	for _, row := range m.Rows {
		for _, o := range cancels[row.Booking] {
			if request == nil || o.Outcome == evidence.OpUnknown || o.Return > request.Call {
				asked = min(asked, o.Call)
			}
		}
	}
	return asked
}
