package resendhook

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	netmail "net/mail"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/outcome/feedback"
)

// Suppressor stops marketing to the recipient of an email, unless it has seen the report with this digest.
type Suppressor interface {
	SuppressOnce(ctx context.Context, digest []byte, reason delivery.SuppressionReason, key, sentTo string) error
}

// Suppressions is the [Suppressor] of a store on DB.
type Suppressions struct {
	DB    *pgxpool.Pool
	Store *delivery.Store
}

// SuppressOnce implements [Suppressor].
func (s Suppressions) SuppressOnce(ctx context.Context, digest []byte, reason delivery.SuppressionReason, key, sentTo string) error {
	return suppressions.Once(ctx, s.DB, s.Store, digest, func(store *delivery.Store) error {
		return store.Suppressions().SuppressRecipient(ctx, reason, key, sentTo)
	})
}

// kind translates the event for the rules of all providers. recipient is empty if the email's row does not name it.
func (e event) kind(recipient string) feedback.Kind {
	switch e.Type {
	case "email.complained":
		return feedback.Complaint
	case "email.suppressed":
		return feedback.Blocklisted
	case "email.failed":
		return feedback.Dropped
	case "email.bounced":
		bounce := feedback.TypedBounce{
			Type: cmp.Or(e.Data.Bounce.Type, "Permanent"), SubType: e.Data.Bounce.SubType,
			Diagnostic: strings.Join(e.Data.Bounce.Diagnostic, " "), Recipient: cmp.Or(recipient, e.recipient()),
		}
		mayBeRecipient := func(to string) bool {
			return bounce.Recipient == "" || address.Canonical(to) == address.Canonical(bounce.Recipient)
		}
		return bounce.Kind().For(mayBeRecipient, bounce.Diagnostic)
	}
	return feedback.Kind{}
}

// suppress does nothing for a repeat of the report with this id.
func (h *Handler) suppress(ctx context.Context, id string, reason delivery.SuppressionReason, key, sentTo string) error {
	if reason == "" || h.cfg.Suppressions == nil {
		return nil
	}
	return h.cfg.Suppressions.SuppressOnce(ctx, suppressions.Digest(key+id, reason), reason, key, sentTo)
}

// handleUnsubscribe suppresses a contact who has left all broadcasts at Resend.
func (h *Handler) handleUnsubscribe(ctx context.Context, w http.ResponseWriter, e event) {
	reports, hasDB := h.cfg.Reports.(Reports)
	if !hasDB || h.cfg.Suppressions == nil || !strings.Contains(e.Data.Email, "@") {
		h.done(w, Ignored, http.StatusOK, "webhook ignored: there is no address or no suppression list", "type", e.Type)
		return
	}
	digest := suppressions.Digest(e.Data.ContactID+e.Data.UpdatedAt, delivery.ReasonUnsubscribed)
	if err := suppressions.Unsubscribe(ctx, reports.DB, digest, e.Data.Email); err != nil {
		h.done(w, Failing, http.StatusServiceUnavailable, "unsubscribe not recorded, the provider will repeat it", "error", err)
		return
	}
	h.done(w, Known, http.StatusOK, "webhook accepted", "type", e.Type)
}

// recipient is empty unless the event names exactly one, as each email of ours has.
func (e event) recipient() string {
	to := e.mailboxes()
	if len(to) != 1 {
		return ""
	}
	parsed, err := netmail.ParseAddress(to[0])
	if err != nil {
		return ""
	}
	return parsed.Address
}

// mailboxes reads the field "to", a list or a single one.
func (e event) mailboxes() []string {
	var list []string
	if json.Unmarshal(e.Data.To, &list) == nil {
		return list
	}
	var single string
	if json.Unmarshal(e.Data.To, &single) == nil {
		return []string{single}
	}
	return nil
}
