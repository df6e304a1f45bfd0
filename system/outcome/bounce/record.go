package bounce

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/outcome/feedback"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

// Service puts references into emails, and records the reports that quote them.
type Service struct {
	Settings Settings
	DB       *pgxpool.Pool
	Store    *delivery.Store
	Count    resendhook.Counter
	Log      *slog.Logger
	Timeout  time.Duration // of the statements of one report
	Relays   suppressions.Relays
	// Retention is how long a finished row is kept, and so its key.
	Retention time.Duration

	secret atomic.Pointer[secret]
}

// sqlWriteReport returns no row for a repeat. A hard bounce replaces a soft one, which another copy of the
// email may have had, and then returns false.
const sqlWriteReport = `-- write_bounce
INSERT INTO provider_reports AS r (notification_id, event, provider_id, reason, marketing)
VALUES ($1, $2, $3, $4, coalesce((SELECT type = 'MARKETING' FROM notifications WHERE id = $1), false))
ON CONFLICT (notification_id, event) DO UPDATE SET provider_id = EXCLUDED.provider_id, reason = EXCLUDED.reason
WHERE starts_with(r.reason, 'soft bounce') AND starts_with(EXCLUDED.reason, 'hard bounce')
RETURNING r.told_at = statement_timestamp()`

const sqlHasHardBounce = `-- has_hard_bounce
SELECT EXISTS (SELECT FROM provider_reports WHERE notification_id = $1 AND event = 'bounced' AND NOT starts_with(reason, 'soft bounce'))`

const (
	maxProviderID = 500  // bytes
	maxReason     = 1000 // bytes
	// noClaim is the token of no worker.
	noClaim = 0
)

// record applies one report, and returns the key of its email. A report may overtake the outcome
// of its attempt: it then waits for that until waitUntil.
func (s *Service) record(ctx context.Context, from source, r report, waitUntil time.Time) (key string, res resendhook.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout+max(0, time.Until(waitUntil)))
	defer cancel()
	if err := s.Load(ctx); err != nil {
		return "", resendhook.Failing, err
	}
	ref, ok := s.secret.Load().find(r.refs)
	if !ok {
		res, err = s.recordByAddress(ctx, from, r)
		return "", res, err
	}
	r.kind = r.kindFor(func(to string) bool { return s.secret.Load().tag(to) == ref.tag })
	row, err := s.Store.ByKey(ctx, ref.key)
	reportedCopy := r.copyOf(row) // before the row's id fills a gap: that may be the id of another copy
	if r.providerID == "" && row.ProviderMsgID != nil {
		r.providerID = *row.ProviderMsgID
	}
	r.providerID = logging.Plain(cmp.Or(r.providerID, ref.text), maxProviderID)
	keyWasReused := row.Recipient != "" && s.secret.Load().tag(row.Recipient) != ref.tag
	switch {
	case errors.Is(err, delivery.ErrNoRow), err == nil && (keyWasReused || row.Token == 0):
		res, err = s.recordWithoutRow(ctx, r, ref, keyWasReused)
	case err == nil && r.kind == feedback.Unsubscribe:
		res = resendhook.Known
		err = s.recordUnsubscribe(ctx, r, row)
	case err == nil:
		res, err = s.recordForRow(ctx, r, row, reportedCopy, waitUntil)
	}
	if err != nil {
		res = resendhook.Failing
	}
	return ref.key, res, err
}

// copyOf returns the copy of the row's email that the report is about.
func (r report) copyOf(row delivery.Row) copies.Copy {
	return copies.Copy{Email: row.ID, ProviderID: logging.Plain(r.providerID, maxProviderID)}
}

// recordWithoutRow suppresses the recipient of an email whose row is gone, as a complaint may come after weeks.
func (s *Service) recordWithoutRow(ctx context.Context, r report, ref reference, keyWasReused bool) (resendhook.Result, error) {
	var err error
	switch {
	case r.kind.Suppress == "":
	case s.secret.Load().tag(r.recipient) == ref.tag:
		_, err = s.Store.Suppressions().Suppress(ctx, r.kind.Suppress, r.recipient)
	case !keyWasReused: // a campaign's key names its recipient
		err = s.Store.Suppressions().SuppressRecipient(ctx, r.kind.Suppress, ref.key, "")
	}
	return resendhook.Known, err
}

// recordUnsubscribe writes nothing to provider_reports, whose readers take each entry for a bounce or a complaint.
func (s *Service) recordUnsubscribe(ctx context.Context, r report, row delivery.Row) error {
	digest := suppressions.Digest(row.ID.String()+r.eventID, r.kind.Suppress)
	return suppressions.Once(ctx, s.DB, s.Store, digest, func(store *delivery.Store) error {
		return store.Suppressions().SuppressRecipient(ctx, r.kind.Suppress, row.DedupeKey, "")
	})
}

func (s *Service) recordForRow(ctx context.Context, r report, row delivery.Row, c copies.Copy, waitUntil time.Time) (resendhook.Result, error) {
	if err := s.write(ctx, r, row, c); err != nil {
		return "", err
	}
	row, res, err := s.settle(ctx, row, r.providerID)
	if err != nil || res == resendhook.Against || r.kind == feedback.Complaint { // an email with a complaint has arrived
		return res, err
	}
	for row.Status == delivery.Sending {
		if time.Now().After(waitUntil) {
			return resendhook.NotYet, nil
		}
		err := retry.Sleep(ctx, 50*time.Millisecond)
		if err == nil {
			row, err = s.Store.Get(ctx, row.ID)
		}
		if err != nil {
			return "", err
		}
	}
	return resendhook.Bounced, s.Store.Outcomes().Reported(ctx, row.DedupeKey)
}

// settle treats a report as the proof that a server accepted the email. An UNKNOWN or waiting row becomes SENT
// at once, and a SENDING one when its attempt or its lease ends.
func (s *Service) settle(ctx context.Context, row delivery.Row, providerID string) (delivery.Row, resendhook.Result, error) {
	if row.Status == delivery.Sent {
		return row, resendhook.Known, nil
	}
	out, err := s.Store.Attempts().Accepted(ctx, row.ID, noClaim, providerID)
	switch {
	case out.Applied:
		return out.Row, resendhook.Found, err
	case out.Row.Status == delivery.Sent || out.Row.Status == delivery.Sending:
		return out.Row, resendhook.Known, err
	}
	return out.Row, resendhook.Against, err
}

// write stores the report and its suppression together, so that a repeat does not bring back
// a suppression that an operator has lifted.
func (s *Service) write(ctx context.Context, r report, row delivery.Row, c copies.Copy) error {
	reason := r.kind.Label
	if erased := row.Recipient == ""; r.detail != "" && !erased {
		reason += ": " + logging.Mask(strings.Join(strings.Fields(logging.Plain(r.detail, maxReason)), " "))
	}
	isRelaysWord := r.mayBeOfRelay && r.kind == feedback.HardBounce && row.Recipient != ""
	if isRelaysWord {
		if err := s.countAgainstRelay(ctx, row, c); err != nil {
			return err
		}
	}
	var first bool
	err := pgx.BeginFunc(ctx, s.DB, func(tx pgx.Tx) error {
		if r.kind != feedback.Complaint {
			if err := copies.WriteBounce(ctx, tx, c); err != nil {
				return err
			}
		}
		err := tx.QueryRow(ctx, sqlWriteReport, row.ID, r.kind.Event, r.providerID, reason).Scan(&first)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil || r.kind.Suppress == "" || isRelaysWord {
			return err
		}
		return s.Store.On(tx).Suppressions().SuppressRecipient(ctx, r.kind.Suppress, row.DedupeKey, "")
	})
	if err == nil && first {
		s.Count.ProviderReport(row.Type.Lane(), r.kind.Event)
	}
	return err
}

// countAgainstRelay leaves the suppression to [suppressions.Relays]. It comes before the report is stored, because
// after that a crash would lose the suppression.
func (s *Service) countAgainstRelay(ctx context.Context, row delivery.Row, c copies.Copy) error {
	var isRepeat bool
	if err := s.DB.QueryRow(ctx, sqlHasHardBounce, row.ID).Scan(&isRepeat); err != nil || isRepeat {
		return err
	}
	if err := copies.WriteBounce(ctx, s.DB, c); err != nil {
		return err
	}
	return s.Relays.Rejected(ctx, row)
}
