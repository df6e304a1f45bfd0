package bounce

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/outcome/resendhook"
)

// recordByAddress suppresses the address of a report without a reference, such as a delayed bounce of SendGrid.
// Any report but an unsubscribe from all emails needs a stored email to that address. It changes no message.
// Within the retention, a repeat does not bring back a lifted suppression.
func (s *Service) recordByAddress(ctx context.Context, from source, r report) (resendhook.Result, error) {
	recipient := address.Canonical(r.recipient)
	reason := r.kindFor(func(to string) bool { return address.Canonical(to) == recipient }).Suppress
	if !from.bodyIsAuthentic || reason == "" || !strings.Contains(recipient, "@") {
		return resendhook.Ignored, nil
	}
	digest := s.secret.Load().sum(fmt.Sprintf("report:%q", []string{from.name, r.providerID, r.eventID, string(reason), recipient}), sha256.Size)
	if reason == delivery.ReasonUnsubscribed && !r.ofOneStream {
		return resultOf(suppressions.Unsubscribe(ctx, s.DB, digest, r.recipient))
	}
	if ofOtherInstallation := slices.ContainsFunc(r.refs, referenceShape.MatchString); ofOtherInstallation {
		return resendhook.Ignored, nil
	}
	wroteTo, err := suppressions.WroteTo(ctx, s.DB, r.recipient)
	if err != nil {
		return resendhook.Failing, err
	}
	if !wroteTo {
		return resendhook.Ignored, nil
	}
	return resultOf(suppressions.Once(ctx, s.DB, s.Store, digest, func(store *delivery.Store) error {
		_, err := store.Suppressions().Suppress(ctx, reason, r.recipient)
		return err
	}))
}

func resultOf(err error) (resendhook.Result, error) {
	if err != nil {
		return resendhook.Failing, err
	}
	return resendhook.Known, nil
}
