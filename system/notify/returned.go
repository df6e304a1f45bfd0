package notify

import (
	"context"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notify/webhook"
)

// recordReturned does for an email that the reconciler found in the provider's list what
// the webhook of the same event does. It may be repeated.
func (s *service) recordReturned(ctx context.Context, row delivery.Row, providerID, event string) error {
	if reason, ok := webhook.Suppresses(event, ""); ok {
		if err := s.store.SuppressRecipient(ctx, reason, row.DedupeKey, ""); err != nil {
			return err
		}
	}
	if err := s.store.Bounced(ctx, row.DedupeKey); err != nil {
		return err
	}
	fresh, err := webhook.Reports{DB: s.pool}.Write(ctx, row.ID, webhook.Report{Event: event, ProviderID: providerID})
	if err == nil && fresh {
		s.metrics.ProviderReport(row.Type.Lane(), event)
	}
	if err == nil && row.Channel == contract.SMS {
		return s.smsEnded(ctx, row, false, "")
	}
	return err
}
