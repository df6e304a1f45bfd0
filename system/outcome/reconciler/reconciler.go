// Package reconciler resolves UNKNOWN emails: it finds out from the provider whether
// they were sent (OB-07).
//
// If the mail server deduplicates (policy idempotent), the email gets one more attempt
// under the same key while the server remembers it: that attempt returns the id of the
// first email, or sends the only one. For every other email it reads the provider's
// delivery log, or its list of emails or SMS (package resendhook is a third source):
//
//	the log shows an email of the key   found: SENT
//	absence is proven                   one more attempt, or CANCELLED if that was requested
//	everything else                     open: stays UNKNOWN, visible, asked again
//
// It guarantees that an email is sent again only on proof. "Not found so far" is no
// proof. There are two:
//
//   - each attempt is accounted for: the log shows, for every claim of the row, a
//     session that ended without storing (only where the log has at most one line per
//     attempt);
//   - the log is complete over the whole time in which an email could have been
//     stored: from before the first claim to the last lease's end + the server's
//     session timeout + its processing limit, and shows no email and no running
//     session of the key.
//
// These times are the database's, read before the log is asked: what the log may have
// missed since then does not count. An incomplete answer, an error or an unknown word
// proves nothing. The proof carries the row's token, because it covers no later
// attempt.
//
// After a crash the row may wait without a wake-up message: the sweeper publishes it.
//
// The provider's limit of requests is shared with the emails: the log is read slowly, and
// not at all for as long as the provider asks to wait (429, Retry-After).
//
// It must not send emails, and must not import a mail client.
package reconciler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
)

// Result of one look at one email.
type Result string

// The results, labels of the metric.
const (
	Found   Result = "found"    // SENT
	Absent  Result = "absent"   // PENDING again, or CANCELLED
	Asked   Result = "asked"    // gets another attempt under the same key
	Open    Result = "open"     // nothing is proven
	Moved   Result = "moved-on" // somebody else moved the row meanwhile
	Failing Result = "failed"   // the log could not be read
)

// Crash points: log read → row changed → wake-up message published.
const (
	fpAfterLookup  = "reconciler.after-lookup"
	fpAfterMove    = "reconciler.after-move"
	fpAfterPublish = "reconciler.after-publish"
)

// Store is what the reconciler needs of the row store.
type Store interface {
	Now(ctx context.Context) (time.Time, error)
	UnknownRows(ctx context.Context, after delivery.After, limit int) ([]delivery.Row, error)
	Found(ctx context.Context, id uuid.UUID, providerID string) (delivery.Outcome, error)
	ProvenAbsent(ctx context.Context, id uuid.UUID, token int64) (delivery.Outcome, error)
	AskAgain(ctx context.Context, id uuid.UUID, token int64, lifetime time.Duration) (delivery.Outcome, error)
}

// Publisher publishes messages until RabbitMQ has confirmed them.
type Publisher interface {
	Publish(ctx context.Context, msgs ...amqp.Message) error
}

// Counter counts looks by result.
type Counter interface{ Reconciled(result string) }

// Config of the reconciler. All durations are on the database's clock.
type Config struct {
	Store    Store
	Messages Publisher
	Count    Counter
	Log      *slog.Logger

	// Channel is the one whose rows a round looks at; default email. A log says nothing of another channel.
	Channel contract.Channel
	// Provider's log; nil: there is none.
	Provider Log
	Bounds   Bounds
	// Unreachable may be nil: each round then fails for a row that the provider's list does not reach.
	Unreachable Unreachable
	// Returned, which may be nil, records that a SENT email did not reach its recipient: see [Line].
	Returned func(ctx context.Context, row delivery.Row, providerID, event string) error

	// Idempotent reports the types (nil: none) that get another attempt while their key is younger
	// than KeyLifetime. A row waits Grace before it, and twice as long for each further attempt
	// that it has had.
	Idempotent  func(contract.MailType) bool
	KeyLifetime time.Duration
	Grace       time.Duration

	Batch int // rows per statement
	// Timeout bounds one statement.
	Timeout time.Duration
}

// Bounds are how long after a claim a copy may still be kept.
type Bounds struct {
	// Lease of a claim: no worker sends its dot later.
	Lease time.Duration
	// Session is the mail server's session timeout: it ends an abandoned session after this time.
	Session time.Duration
	// Processing is how long the server may take from the end of a session to
	// the line in its log.
	Processing time.Duration
}

// after is when a copy of a row that became UNKNOWN at t must appear in the log.
// The last claim was before t, so its lease ended before t + Lease.
func (b Bounds) after(t time.Time) time.Time { return t.Add(b.Lease + b.Session + b.Processing) }

type Reconciler struct{ cfg Config }

func New(cfg Config) *Reconciler {
	cfg.Channel = cmp.Or(cfg.Channel, contract.Email)
	if cfg.Idempotent == nil {
		cfg.Idempotent = func(contract.MailType) bool { return false }
	}
	return &Reconciler{cfg}
}

const readingLifetime = 2 * time.Minute

// Tally is how many rows had which result.
type Tally map[Result]int

// Round looks at the UNKNOWN rows that choose wants (nil: all), marketing last. One marketing
// email may take minutes, so the others have another turn each time that Grace has passed.
//
// All rows share one reading of a list. Only if the round outlasts readingLifetime do the others get a new one, so
// that a ticket which has become UNKNOWN meanwhile is found.
func (r *Reconciler) Round(ctx context.Context, choose func(delivery.Row) bool) (Tally, error) {
	tally := Tally{}
	of := func(tickets bool) func(delivery.Row) bool {
		return func(row delivery.Row) bool {
			return row.Type.Channel() == r.cfg.Channel && (row.Type != contract.Marketing) == tickets && (choose == nil || choose(row))
		}
	}
	first := &reading{}
	forTickets := first
	renewed := time.Now()
	var looked time.Time
	var failed error
	tickets := func() {
		if time.Since(looked) >= r.cfg.Grace {
			if time.Since(renewed) >= readingLifetime {
				forTickets = &reading{}
				renewed = time.Now()
			}
			failed = r.each(ctx, forTickets, tally, of(true), func() {})
			looked = time.Now()
		}
	}
	tickets()
	err := r.each(ctx, first, tally, of(false), tickets)
	return tally, errors.Join(failed, err)
}

// each looks once at each row that choose wants, and calls before ahead of it. A row that
// fails does not keep the others from their turn.
func (r *Reconciler) each(ctx context.Context, rd *reading, tally Tally, choose func(delivery.Row) bool, before func()) error {
	var failed error
	after := delivery.After{}
	for {
		rows, err := r.list(ctx, after)
		if err != nil {
			return errors.Join(failed, err)
		}
		for _, row := range rows {
			after = delivery.After{ChangedAt: row.ChangedAt, ID: row.ID}
			if !choose(row) {
				continue
			}
			before()
			res, err := r.look(ctx, rd, row)
			tally[res]++
			if err != nil {
				failed = err // the last error is enough
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if errors.Is(err, ErrAskedToWait) && !r.cfg.Idempotent(row.Type) {
				return err
			}
		}
		if len(rows) < r.cfg.Batch {
			return failed
		}
	}
}

func (r *Reconciler) list(ctx context.Context, after delivery.After) ([]delivery.Row, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	return r.cfg.Store.UnknownRows(ctx, after, r.cfg.Batch)
}

// One looks at one UNKNOWN row.
func (r *Reconciler) One(ctx context.Context, row delivery.Row) (Result, error) {
	return r.look(ctx, &reading{}, row)
}

func (r *Reconciler) look(ctx context.Context, rd *reading, row delivery.Row) (Result, error) {
	res, why, err := r.one(ctx, rd, row)
	r.cfg.Count.Reconciled(string(res))
	log := r.cfg.Log.With(logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText(), logging.Attempts, row.Attempts, "result", string(res))
	switch {
	case err != nil:
		log.Warn("UNKNOWN email not reconciled", "error", err)
		return res, fmt.Errorf("reconcile %s: %w", row.DedupeKey, err)
	case res == Open:
		log.Debug("email stays UNKNOWN", "why", why)
	default:
		log.Info("UNKNOWN email reconciled", "why", why)
	}
	return res, nil
}

// lookupLimit limits the log requests for one email: a list of many pages is read slowly.
const lookupLimit = 2 * time.Minute

func (r *Reconciler) one(ctx context.Context, rd *reading, row delivery.Row) (Result, string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupLimit+r.cfg.Timeout)
	defer cancel()
	// Before the log is asked: what comes into it later may be missing.
	now, err := r.cfg.Store.Now(ctx)
	if err != nil {
		return Failing, "", err
	}
	v, failed := r.askLog(ctx, rd, row, now)
	if v.result == Found || v.result == Absent {
		failpoint.At(fpAfterLookup)
	}
	switch v.result {
	case Found:
		out, err := r.cfg.Store.Found(ctx, row.ID, logging.Plain(v.providerID, 500))
		if err == nil && out.Row.Status == delivery.Sent && v.returned != "" && r.cfg.Returned != nil {
			if err := r.cfg.Returned(ctx, row, v.providerID, v.returned); err != nil {
				return Failing, "", fmt.Errorf("it is SENT, but the provider's report %q is not recorded: %w", v.returned, err)
			}
		}
		return r.moved(ctx, out, Found, v.why, err)
	case Absent:
		out, err := r.cfg.Store.ProvenAbsent(ctx, row.ID, row.Token)
		return r.moved(ctx, out, Absent, v.why, err)
	}
	if !r.mayAsk(row, now) {
		return v.result, v.why, failed
	}
	out, err := r.cfg.Store.AskAgain(ctx, row.ID, row.Token, r.cfg.KeyLifetime)
	if err == nil && !out.Applied && out.Row.Status == delivery.Unknown && out.Row.Token == row.Token {
		return v.result, "it may not be asked for under its key: " + v.why, failed
	}
	return r.moved(ctx, out, Asked, "the mail server deduplicates, so one more attempt under the same key: "+v.why, err)
}

// mayAsk skips rows that ask_again would refuse, and backs off, so that a failing mail server does
// not get an attempt in every round.
func (r *Reconciler) mayAsk(row delivery.Row, now time.Time) bool {
	if !r.cfg.Idempotent(row.Type) || row.CancelAsked {
		return false
	}
	wait := r.cfg.Grace << min(max(row.Attempts-1, 0), 10)
	return now.Sub(row.ChangedAt) >= wait
}

// moved publishes a message for a row that waits for a worker again.
func (r *Reconciler) moved(ctx context.Context, out delivery.Outcome, res Result, why string, err error) (Result, string, error) {
	if err != nil {
		return Failing, "", err
	}
	if !out.Applied {
		return Moved, "another one was faster", nil
	}
	failpoint.At(fpAfterMove)
	if out.Row.Status.Waiting() {
		if err := r.cfg.Messages.Publish(ctx, wakeup.Message(out.Row)); err != nil {
			r.cfg.Log.Warn("wake-up message not published, the sweeper will recover the email", logging.DedupeKey, out.Row.DedupeKey,
				logging.EventID, out.Row.EventIDText(), logging.Attempts, out.Row.Attempts, "error", err)
		} else {
			failpoint.At(fpAfterPublish)
		}
	}
	return res, why, nil
}
