package delivery

import (
	"context"
	"slices"

	"mailproof/system/contract"
)

// An operator may send a copy to a corrected address. The sendings of one email then have different recipients, each
// of whom can be erased alone.

// sqlWasErased takes the lock of the erasures until the commit, so a later erasure finds the copy.
const sqlWasErased = `-- was_erased
SELECT erased_after($1, '-infinity')`

// sqlMarkCopied is for a row that became DEAD before its first claim. Once that is cancelled or replayed, a token of 0
// would say that it has no copy: see [Row.neverAttempted].
const sqlMarkCopied = `-- mark_copied
UPDATE notifications n SET token = 1 WHERE n.dedupe_key = $1 AND coalesce(n.status = 'DEAD' AND n.token = 0, false)`

// sourceOfCopy returns the sending that a copy is made of. sendings has the oldest first.
//
// After a correction that is the newest one, so that no further copy goes to the wrong address. A copy for a
// new address passes over those whose content is gone.
func sourceOfCopy(sendings []Row, hasNewAddress bool) Row {
	first := sendings[0]
	isCorrected := slices.ContainsFunc(sendings, func(r Row) bool { return r.Recipient != first.Recipient })
	if !isCorrected {
		return first
	}
	for _, r := range slices.Backward(sendings) {
		if r.Recipient != "" || !hasNewAddress {
			return r
		}
	}
	return first
}

// whyNotTo returns why no copy of source goes to a new address, or "".
func (s Resends) whyNotTo(ctx context.Context, source Row, to string) (string, error) {
	if source.Type == contract.Marketing {
		return "it is marketing, whose consent and link to unsubscribe belong to its own address", nil
	}
	isErased, err := s.wasErased(ctx, to)
	if err != nil {
		return "", err
	}
	if isErased {
		return "the new address was erased: if its owner wants the email, request it again under a new key", nil
	}
	suppression, err := Suppressions{s.table}.SuppressionOf(ctx, to)
	if err != nil {
		return "", err
	}
	if suppression != nil && suppression.Reason == ReasonBounced {
		return "an email to the new address has bounced: check its spelling. " +
			"If it works now, request the email again under a new key", nil
	}
	return "", nil
}

func (s Resends) wasErased(ctx context.Context, recipient string) (bool, error) {
	return scalar[bool](ctx, s.db, sqlWasErased, erasureKey(recipient))
}
