package dlq

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/pgsession"
)

// Crash points of a discard and of a second email.
const (
	fpDiscarded      = "discard.after-audit"
	fpAgainMade      = "send-again.after-insert"
	fpAgainPublished = "send-again.after-publish"
)

// Operator does what operators ask for, on the command line and over HTTP.
type Operator struct {
	Syncer
	Store *delivery.Store
	DB    *pgxpool.Pool
	// Attempts is how many more attempts a replay gives by default.
	Attempts int
	// Precondition runs first in each transaction that changes an email, and its error undoes it. It may be nil.
	Precondition interface {
		Check(context.Context, pgx.Tx) error
	}
}

// pageSize is how many rows are read and replayed together.
const pageSize = 100

type deadRow struct {
	delivery.Row
	discarded bool
}

// pages yields the selected DEAD rows, the oldest death first.
func (o Operator) pages(ctx context.Context, f delivery.DeadFilter, size int) iter.Seq2[[]deadRow, error] {
	return func(yield func([]deadRow, error) bool) {
		var after delivery.After
		for {
			rows, err := o.page(ctx, f, after, size)
			if err != nil {
				yield(nil, err)
				return
			}
			if len(rows) == 0 || !yield(rows, nil) {
				return
			}
			last := rows[len(rows)-1]
			after = delivery.After{ChangedAt: last.ChangedAt, ID: last.ID}
		}
	}
}

func (o Operator) page(ctx context.Context, f delivery.DeadFilter, after delivery.After, size int) ([]deadRow, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	rows, err := o.Store.Rows().DeadWhere(ctx, f, after, size)
	if err != nil {
		return nil, err
	}
	discarded, err := o.Discards.Discarded(ctx, rows)
	if err != nil {
		return nil, err
	}
	out := make([]deadRow, len(rows))
	for i, r := range rows {
		out[i] = deadRow{r, discarded[r.ID]}
	}
	return out, nil
}

// maxList bounds the memory of a list.
const maxList = 10_000

// List returns dead emails, the oldest death first. It leaves out discarded ones,
// unless the request names the email.
func (o Operator) List(ctx context.Context, r Request) ([]Mail, error) {
	f, err := r.filter()
	if err != nil {
		return nil, err
	}
	if r.Limit == 0 {
		r.Limit = 100
	}
	if r.Limit < 1 || r.Limit > maxList {
		return nil, invalid("limit is %d, must be from 1 to %d", r.Limit, maxList)
	}
	mails := []Mail{}
	for rows, err := range o.pages(ctx, f, pageSize) {
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if row.discarded && r.Key == "" {
				continue
			}
			if mails = append(mails, View(row.Row)); len(mails) == r.Limit {
				return mails, nil
			}
		}
	}
	return mails, nil
}

// Inspect returns one email by its key, in any state, with its audit.
func (o Operator) Inspect(ctx context.Context, r Request) (*Case, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	row, err := o.Store.ByKey(ctx, r.Key)
	if err != nil {
		return nil, o.withHint(ctx, r.Key, err)
	}
	c := &Case{Mail: View(row), Discarded: row.Status == delivery.Unknown && row.DiscardedAt != nil}
	if c.Audit, err = (Audit{DB: o.DB}).Of(ctx, row.ID); err != nil {
		return nil, err
	}
	for _, e := range c.Audit {
		c.Discarded = c.Discarded || e.Action == "discard" && e.Version == row.Version
	}
	return c, nil
}

// Discard marks dead emails as given up. Their rows stay DEAD, lists leave them
// out, and their dead letters are removed as after a replay. A replay that names the email undoes it, until
// the content is deleted after the retention. The report is nil if nothing was done.
func (o Operator) Discard(ctx context.Context, r Request) (*Report, error) {
	f, err := r.selection()
	if err == nil && !r.DryRun {
		err = r.validateAudit()
	}
	if err != nil {
		return nil, err
	}
	report := &Report{DryRun: r.DryRun}
	if err = o.discardAll(ctx, r, f, report); err == nil {
		err = o.explainNoMatch(ctx, r, report)
	}
	if report.Discarded == 0 {
		return report, err
	}
	failpoint.At(fpDiscarded)
	var syncErr error
	report.DeadLetters, syncErr = o.syncIfShort(ctx, report.Discarded, nil)
	return report, errors.Join(err, syncErr)
}

func (o Operator) discardAll(ctx context.Context, r Request, f delivery.DeadFilter, report *Report) error {
	for rows, err := range o.pages(ctx, f, pageSize) {
		if err != nil {
			return err
		}
		chosen := report.choose(rows, false)
		if r.DryRun {
			continue
		}
		for _, row := range chosen {
			done, err := o.discard(ctx, row, r)
			if err != nil {
				return fmt.Errorf("discard %s: %w", row.DedupeKey, err)
			}
			if !done {
				report.Refused++
				continue
			}
			report.Discarded++
			o.Log.Info("email discarded", logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText(),
				logging.Attempts, row.Attempts, "actor", r.Actor, "reason", r.Why)
		}
	}
	return nil
}

func (o Operator) discard(ctx context.Context, row delivery.Row, r Request) (done bool, err error) {
	err = o.transaction(ctx, func(ctx context.Context, tx pgx.Tx) error {
		if done, err = writeAudit(ctx, tx, "discard", row, r); !done {
			return err
		}
		return retention.SchedulePurge(ctx, tx, row)
	})
	return done, err
}

func (o Operator) transaction(ctx context.Context, do func(context.Context, pgx.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return pgx.BeginFunc(ctx, o.DB, func(tx pgx.Tx) error {
		if o.Precondition != nil {
			if err := o.Precondition.Check(ctx, tx); err != nil {
				return err
			}
		}
		return do(ctx, tx)
	})
}

// ErrMayBeMade is returned if the reply to the COMMIT of a second email was lost.
var ErrMayBeMade = errors.New("the database did not confirm the second email, it may be sent all the same: check notifyd trace KEY (or monolithd trace KEY) before you repeat this")

// SendAgain makes a second email of the same content under a new key (OB-12). If the
// process dies before the wake-up message, or cannot publish it, the sweeper recovers the email.
//
// A trigger on the audit ends the attempts and the alerts of the earlier sendings that are UNKNOWN (migration 00007).
func (o Operator) SendAgain(ctx context.Context, r Request) (*Mail, error) {
	if err := r.validateAudit(); err != nil {
		return nil, err
	}
	if r.To != nil {
		r.Why += correctedNote
	}
	var row delivery.Row
	committing := false
	err := o.transaction(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
		if r.To != nil {
			row, err = o.copyTo(ctx, tx, r)
		} else {
			row, err = o.Store.On(tx).Resends().SendCopy(ctx, r.Key, delivery.Copy{Note: r.Note})
		}
		if err != nil {
			return err
		}
		_, err = writeAudit(ctx, tx, "send-again", row, r)
		committing = err == nil
		return err
	})
	if committing && pgsession.MayBeCommitted(err) {
		return nil, fmt.Errorf("%w: %w", ErrMayBeMade, err)
	}
	if err != nil {
		return nil, o.withHint(ctx, r.Key, err)
	}
	failpoint.At(fpAgainMade)
	o.Log.Info("second email created", logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText(), "actor", r.Actor, "reason", r.Why)
	err = o.Messages.Publish(ctx, wakeup.Message(row))
	if err == nil {
		failpoint.At(fpAgainPublished)
		err = o.Store.Intake().MarkPublished(ctx, []uuid.UUID{row.ID})
	}
	if err != nil { // do not fail the request, because a repetition would send a third email
		o.Log.Warn("second email not marked as published, the sweeper will recover it", logging.DedupeKey, row.DedupeKey, "error", err)
	}
	mail := View(row)
	return &mail, nil
}

// Found makes an UNKNOWN email SENT, because the operator found out that the customer has it.
func (o Operator) Found(ctx context.Context, r Request) (*Mail, error) {
	if err := r.validateAudit(); err != nil {
		return nil, err
	}
	var out delivery.Outcome
	err := o.transaction(ctx, func(ctx context.Context, tx pgx.Tx) error {
		store := o.Store.On(tx)
		row, err := store.ByKey(ctx, r.Key)
		if err != nil {
			return err
		}
		out, err = store.Outcomes().Found(ctx, row.ID, "")
		if err != nil {
			return err
		}
		if !out.Applied {
			return invalid("email %s is %s, not UNKNOWN", r.Key, out.Row.Status)
		}
		_, err = writeAudit(ctx, tx, "found", out.Row, r)
		return err
	})
	if err != nil {
		return nil, o.withHint(ctx, r.Key, err)
	}
	mail := View(out.Row)
	return &mail, nil
}

// now reads the clock of the database.
func (o Operator) now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return o.Store.Now(ctx)
}
