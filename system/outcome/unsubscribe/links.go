// Package unsubscribe signs the links of marketing emails, and answers them (RFC 8058).
//
// A GET changes nothing. A POST is answered with 200 only when the suppression is stored.
// Neither needs the email's row, and no page or log line shows an address.
package unsubscribe

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract/address"
)

// Links makes and checks signatures.
type Links struct {
	DB *pgxpool.Pool
	// Keys of the setting. The first signs; without one, the key in the database does.
	Keys []string
	// Unsigned says which links without a signature are accepted: known, all or none.
	Unsigned string

	loaded atomic.Pointer[[]string]
}

const (
	// makeKey waits for another process that makes it in the same moment. readKey is a statement of its own, to see that key.
	makeKey = `-- make_unsubscribe_key
INSERT INTO unsubscribe_key (secret) VALUES ($1) ON CONFLICT DO NOTHING`

	readKey = `-- unsubscribe_key
SELECT secret FROM unsubscribe_key WHERE one`

	// An earlier release may still send after the migration.
	sentUnsigned = `-- sent_unsigned
SELECT EXISTS (SELECT FROM unsigned_campaigns WHERE campaign_id = $1) OR EXISTS (
  SELECT FROM notifications n JOIN notification_mails m ON m.notification_id = n.id
  WHERE n.dedupe_key = $2 AND position('sig='::bytea IN m.mail) = 0)`
)

// Load reads the key in the database, and makes it if there is no key at all. After it has
// succeeded once it does nothing.
func (l *Links) Load(ctx context.Context) error {
	if l.loaded.Load() != nil {
		return nil
	}
	if len(l.Keys) == 0 {
		if _, err := l.DB.Exec(ctx, makeKey, rand.Text()+rand.Text()); err != nil {
			return fmt.Errorf("make the key for unsubscribe links: %w", err)
		}
	}
	keys := slices.Clone(l.Keys)
	var stored string
	switch err := l.DB.QueryRow(ctx, readKey).Scan(&stored); {
	case err == nil:
		keys = append(keys, stored)
	case !errors.Is(err, pgx.ErrNoRows) || len(keys) == 0:
		return fmt.Errorf("read the key for unsubscribe links: %w", err)
	}
	l.loaded.Store(&keys)
	return nil
}

// Sign returns the signature of an email's link. [Links.Load] must have succeeded.
func (l *Links) Sign(dedupeKey string) string { return sign((*l.loaded.Load())[0], dedupeKey) }

func sign(secret, dedupeKey string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write([]byte("unsubscribe:" + dedupeKey)) // never fails
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// Genuine reports whether an email of ours had this link.
func (l *Links) Genuine(ctx context.Context, dedupeKey, signature string) (ok bool, err error) {
	if signature == "" {
		if l.Unsigned == "all" || l.Unsigned == "none" {
			return l.Unsigned == "all", nil
		}
		campaign, _, _ := address.OfKey(dedupeKey)
		err = l.DB.QueryRow(ctx, sentUnsigned, campaign, dedupeKey).Scan(&ok)
		return ok, err
	}
	if err := l.Load(ctx); err != nil {
		return false, err
	}
	return slices.ContainsFunc(*l.loaded.Load(), func(secret string) bool {
		return hmac.Equal([]byte(signature), []byte(sign(secret, dedupeKey)))
	}), nil
}
