package dlq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// UnknownKey is [delivery.ErrNoRow] with advice.
type UnknownKey struct{ Hint string }

func (e *UnknownKey) Error() string { return delivery.ErrNoRow.Error() + ": " + e.Hint }

func (*UnknownKey) Unwrap() error { return delivery.ErrNoRow }

// withHint adds advice to an error about a key without a row.
func (o Operator) withHint(ctx context.Context, key string, err error) error {
	if !errors.Is(err, delivery.ErrNoRow) {
		return err
	}
	if hint, _ := o.hint(ctx, key); hint != "" { // without one, err still names the cause
		return &UnknownKey{hint}
	}
	return err
}

// explainNoMatch says why the key of a request selected nothing.
func (o Operator) explainNoMatch(ctx context.Context, r Request, report *Report) (err error) {
	if r.Key != "" && report.Matched == 0 {
		report.Hint, err = o.hint(ctx, r.Key)
	}
	return err
}

// hint finds what trace would: a key, a booking, or the key that a caller gave its request.
func (o Operator) hint(ctx context.Context, key string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	switch row, err := o.Store.ByKey(ctx, key); {
	case err == nil && row.Status == delivery.Dead:
		return key + " is DEAD, but another filter leaves it out", nil
	case err == nil && row.Status == delivery.Unknown:
		return key + " is UNKNOWN, not DEAD: see the commands unknown sent and unknown discard", nil
	case err == nil:
		return fmt.Sprintf("%s is %s, not DEAD", key, row.Status), nil
	case !errors.Is(err, delivery.ErrNoRow), key == "":
		return "", err
	}
	rows, err := o.Store.Rows().ByBooking(ctx, key, maxKeys)
	requests, requestErr := o.Store.Rows().Sendings(ctx, contract.RequestKey(key))
	if err != nil || requestErr != nil {
		return "", errors.Join(err, requestErr)
	}
	var meant []string
	for _, r := range append(requests, rows...) {
		meant = append(meant, fmt.Sprintf("%s (%s)", r.DedupeKey, r.Status))
	}
	if len(meant) == 0 {
		return fmt.Sprintf("no message has the key %.300q, and no booking, order or request has this id: check the spelling; "+
			"or its row was deleted after the retention", key), nil
	}
	return fmt.Sprintf("no message has the key %q; write the whole key: %s", key, strings.Join(meant, ", ")), nil
}
