package bounce

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"mailproof/system/delivery"
	"mailproof/system/internal/address"
	"mailproof/system/internal/suppressions"
	"mailproof/system/notify/webhook"
)

// recordByAddress suppresses the address of a report without a reference, such as a delayed bounce of SendGrid,
// if a stored email went to it. It changes no message. Within the retention, a repeat does not bring back
// a lifted suppression.
func (s *Service) recordByAddress(ctx context.Context, from source, r report) (webhook.Result, error) {
	recipient := address.Canonical(r.recipient)
	reason := r.kindFor(func(to string) bool { return address.Canonical(to) == recipient }).Suppress
	ofOtherInstallation := slices.ContainsFunc(r.refs, referenceShape.MatchString)
	if !from.bodyIsAuthentic || ofOtherInstallation {
		return webhook.Ignored, nil
	}
	if reason == "" {
		return webhook.Ignored, nil
	}
	wroteTo, err := suppressions.WroteTo(ctx, s.DB, r.recipient)
	if err != nil {
		return webhook.Failing, err
	}
	if !wroteTo {
		return webhook.Ignored, nil
	}
	digest := s.secret.Load().sum(fmt.Sprintf("report:%q", []string{from.name, r.providerID, r.eventID, string(reason), recipient}), sha256.Size)
	err = suppressions.Once(ctx, s.DB, s.Store, digest, func(store *delivery.Store) error {
		_, err := store.Suppress(ctx, reason, r.recipient)
		return err
	})
	if err != nil {
		return webhook.Failing, err
	}
	return webhook.Known, nil
}
