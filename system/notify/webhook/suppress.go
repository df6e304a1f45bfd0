package webhook

import (
	"context"
	"encoding/json"
	netmail "net/mail"
	"strings"

	"mailproof/system/delivery"
	"mailproof/system/internal/smtpreply"
)

// Suppressor stops marketing to the recipient of an email: see [delivery.Store.SuppressRecipient].
type Suppressor interface {
	SuppressRecipient(ctx context.Context, reason delivery.SuppressionReason, key, sentTo string) error
}

// Suppresses reports whether one of [Events] suppresses the address. A bounce without a type does,
// because the provider's list of emails gives none.
func Suppresses(event, bounceType string) (delivery.SuppressionReason, bool) {
	switch event {
	case "complained":
		return delivery.ReasonComplained, true
	case "suppressed":
		return delivery.ReasonBounced, true
	case "bounced":
		return delivery.ReasonBounced, bounceType == "" || strings.EqualFold(bounceType, "Permanent")
	}
	return "", false
}

func (h *Handler) suppress(ctx context.Context, key string, means meaning, e event) error {
	reason, ok := Suppresses(means.reported, e.Data.Bounce.Type)
	reply := smtpreply.Quoted("", strings.Join(e.Data.Bounce.Diagnostic, " "))
	if reply.Cause(e.recipient()) == smtpreply.Other { // such as a full mailbox that the provider calls permanent
		return nil
	}
	if !ok || h.cfg.Suppressions == nil {
		return nil
	}
	return h.cfg.Suppressions.SuppressRecipient(ctx, reason, key, e.recipient())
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
