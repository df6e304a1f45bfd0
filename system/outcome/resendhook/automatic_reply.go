package resendhook

import (
	"context"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/outcome/feedback"
)

// looksLikeAutomaticReply reports a bounce that the rules take for an out-of-office reply. Resend may also leave out
// the server's reply to a true bounce, so the event counts as one unless the email is delivered.
func (e event) looksLikeAutomaticReply() bool {
	return e.Type == "email.bounced" && e.kind("") == feedback.Kind{}
}

// isAutomaticReply reports such a bounce after the delivery. The deliveries of marketing are not stored, so there its
// look decides.
func (h *Handler) isAutomaticReply(ctx context.Context, row delivery.Row, e event) (bool, error) {
	if !e.looksLikeAutomaticReply() {
		return false, nil
	}
	if row.Type == contract.Marketing {
		return true, nil
	}
	reports, ok := h.cfg.Reports.(Reports)
	if !ok {
		return false, nil
	}
	delivered, err := copies.Of(ctx, reports.DB, row.ID)
	return delivered.ReportedAt != nil, err
}

// copyOf returns the copy that the event is about. What looks like an automatic reply gets an id of its own, so that
// it does not overrule a delivery that is reported later.
func (e event) copyOf(row delivery.Row) copies.Copy {
	if e.looksLikeAutomaticReply() {
		return copies.Copy{Email: row.ID, ProviderID: "reply to " + e.Data.EmailID}
	}
	return copies.Copy{Email: row.ID, ProviderID: e.Data.EmailID}
}
