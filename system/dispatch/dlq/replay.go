package dlq

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"github.com/jackc/pgx/v5"
	"golang.org/x/time/rate"

	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
)

// Crash points of a replay.
const (
	fpReplayMoved     = "replay.after-move"
	fpReplayPublished = "replay.after-publish"
	fpReplaySynced    = "replay.after-letters"
)

var errPurged = invalid("the email was discarded, and %s: it cannot be replayed; ask for it again under a new key", retention.PurgeReason)

// replay is one replay in progress.
type replay struct {
	Operator
	request Request
	report  *Report
	// published holds the rows whose wake-up message was published.
	published map[uuid.UUID]bool
}

// Replay gives the selected dead emails more attempts. For each email the order is:
// row PENDING and audit committed → wake-up message confirmed → dead letter removed.
// After a crash in between, the dead letter is still there, and the next [Syncer.Sync]
// does the rest. So a replay may be repeated. An email that was sent meanwhile is not
// DEAD, and is not sent again (AC7). In a long queue, the dead letter stays until the next [Syncer.Round].
//
// It includes the emails that were dead when it began, so it replays none twice. The report is nil
// if nothing was done.
func (o Operator) Replay(ctx context.Context, r Request) (*Report, error) {
	if r.Attempts == 0 {
		r.Attempts = o.Attempts
	}
	f, err := r.selection()
	if err == nil {
		err = r.validateReplay()
	}
	if err == nil {
		f.Until, err = o.now(ctx)
	}
	if err != nil {
		return nil, err
	}
	p := replay{Operator: o, request: r, report: &Report{DryRun: r.DryRun}, published: map[uuid.UUID]bool{}}
	if err = p.run(ctx, f); err == nil {
		err = o.explainNoMatch(ctx, r, p.report)
	}
	if r.DryRun {
		return p.report, err
	}
	// Also if no email was replayed: of two replays at once, each may have held the
	// dead letters of emails that the other one replayed.
	var syncErr error
	p.report.DeadLetters, syncErr = o.syncIfShort(ctx, p.report.Replayed, p.published)
	failpoint.At(fpReplaySynced)
	return p.report, errors.Join(err, syncErr)
}

// run spreads the emails, so that a mail server that has just come back does not
// receive all of them at once (OB-10).
func (p replay) run(ctx context.Context, f delivery.DeadFilter) error {
	limit, size := rate.Inf, pageSize
	if p.request.Rate > 0 {
		limit, size = rate.Limit(p.request.Rate), min(max(int(p.request.Rate), 1), pageSize)
	}
	pace := rate.NewLimiter(limit, size)
	for rows, err := range p.pages(ctx, f, size) {
		if err != nil {
			return err
		}
		chosen := p.report.choose(rows, p.request.Key != "")
		if len(chosen) == 1 && retention.IsPurged(chosen[0]) { // only its key selects a discarded email
			p.report.Refused++
			return errPurged
		}
		if p.request.DryRun {
			continue
		}
		if err := pace.WaitN(ctx, len(chosen)); err != nil {
			return err
		}
		if err := p.batch(ctx, chosen); err != nil {
			return err
		}
	}
	return nil
}

// batch publishes the wake-up messages of all its rows together.
func (p replay) batch(ctx context.Context, rows []delivery.Row) error {
	var moved []delivery.Row
	var msgs []amqp.Message
	for _, r := range rows {
		out, err := p.move(ctx, r)
		if err != nil {
			return fmt.Errorf("replay %s: %w", r.DedupeKey, err)
		}
		if !out.Applied {
			p.report.Refused++
			continue
		}
		moved, msgs = append(moved, out.Row), append(msgs, wakeup.Message(out.Row))
	}
	failpoint.At(fpReplayMoved)
	if err := p.Messages.Publish(ctx, msgs...); err != nil {
		return err
	}
	failpoint.At(fpReplayPublished)
	for _, r := range moved {
		p.published[r.ID] = true
		p.report.Replayed++
		p.Log.Info("email replayed", logging.DedupeKey, r.DedupeKey, logging.EventID, r.EventIDText(),
			logging.Attempts, r.Attempts, "limit", r.AttemptLimit, "actor", p.request.Actor)
	}
	return nil
}

func (p replay) move(ctx context.Context, r delivery.Row) (out delivery.Outcome, err error) {
	err = p.transaction(ctx, func(ctx context.Context, tx pgx.Tx) error {
		store := p.Store.On(tx)
		out, err = store.Resends().Replay(ctx, r.ID, p.request.Attempts)
		if err != nil || !out.Applied {
			return err
		}
		if retention.IsPurged(out.Row) { // since it was listed
			return errPurged
		}
		if p.request.RenderAnew {
			if err := store.Resends().ForgetMail(ctx, r.ID); err != nil {
				return err
			}
		}
		_, err = writeAudit(ctx, tx, "replay", out.Row, p.request)
		return err
	})
	if errors.Is(err, delivery.ErrNoRow) {
		return delivery.Outcome{}, nil // deleted meanwhile
	}
	return out, err
}
