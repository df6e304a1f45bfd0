package request

import (
	"cmp"
	"context"
	"errors"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

const (
	// uncheckedBatch is how many rows share their statements.
	uncheckedBatch = 200
	// templatePatience is how long a row that this process's templates refuse is left to the other processes. During a
	// rolling deployment, one of them may have the template or the field.
	templatePatience = 30 * time.Second
	// longestRound is when a round leaves the other scheduled rows to the next one, which begins with the refused rows.
	longestRound = 2 * time.Second
)

// Admission checks the rows of [delivery.Requests.Unchecked] as a POST is checked. It admits each, or makes it DEAD.
type Admission struct {
	Service *Service
	// Dead raises the alerts of rows that have become DEAD.
	Dead func(context.Context, ...delivery.Row) error
	// Yield is called between two batches of scheduled rows. It waits while the process has other work.
	Yield func(context.Context)

	// The requests that this round and the last one have refused. They are not rendered again while they wait.
	refused, refusedBefore map[requestID]delivery.Unfit
}

// requestID changes when the row's request is replaced.
type requestID struct {
	row       uuid.UUID
	createdAt int64
}

func requestIDOf(row delivery.Row) requestID { return requestID{row.ID, row.CreatedAt.UnixMicro()} }

// Progress says what a round has left.
type Progress struct {
	// Undecided rows wait for another process, or are locked.
	Undecided int
	// HasMore is set if the round has not read all rows.
	HasMore bool
}

// Round looks at each refused row, and then at the scheduled ones. Calls must come one at a time.
func (a *Admission) Round(ctx context.Context) (left Progress, failed error) {
	a.refusedBefore = a.refused
	a.refused = map[requestID]delivery.Unfit{}
	began := time.Now()
	var last *delivery.Row
	for {
		reading, cancel := context.WithTimeout(ctx, a.Service.cfg.Timeout)
		rows, err := a.Service.cfg.Store.Requests().Unchecked(reading, last, uncheckedBatch)
		cancel()
		if err != nil {
			return left, err
		}
		decided, err := a.decideAllOrEach(ctx, rows)
		failed = cmp.Or(failed, err)
		left.Undecided += len(rows) - decided
		if len(rows) < uncheckedBatch {
			return left, failed
		}
		last = &rows[len(rows)-1]
		if last.UnrenderableSince != nil {
			continue
		}
		a.Yield(ctx)
		if time.Since(began) > longestRound {
			left.HasMore = true
			return left, failed
		}
	}
}

// decideAllOrEach keeps a row for which Postgres rejects a statement, as with a damaged page, from stopping the others.
func (a *Admission) decideAllOrEach(ctx context.Context, rows []delivery.Row) (decided int, err error) {
	decided, err = a.decide(ctx, rows)
	if _, isRejected := errors.AsType[*pgconn.PgError](err); !isRejected {
		return decided, err
	}
	for i := range rows {
		n, _ := a.decide(ctx, rows[i:i+1]) // the error of the batch is reported
		decided += n
	}
	return decided, err
}

// decide returns how many of the rows are admitted or DEAD now.
func (a *Admission) decide(ctx context.Context, rows []delivery.Row) (decided int, err error) {
	var fit []delivery.Row
	var unfit []delivery.Unfit
	for _, row := range rows {
		refusal, isRefused := a.refusedBefore[requestIDOf(row)]
		if !isRefused {
			refusal, isRefused, err = a.check(ctx, row)
		}
		switch {
		case err != nil:
			return 0, err
		case isRefused:
			refusal.Version = row.Version
			a.refused[requestIDOf(row)] = refusal
			unfit = append(unfit, refusal)
		default:
			fit = append(fit, row)
		}
	}
	return a.store(ctx, fit, unfit)
}

func (a *Admission) check(ctx context.Context, row delivery.Row) (refusal delivery.Unfit, isRefused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Service.cfg.Timeout)
	defer cancel()
	row.Attachments, err = a.Service.cfg.Store.Rows().Attachments(ctx, row)
	if err != nil {
		return refusal, false, err
	}
	why := retry.Safely(func() error { return a.Service.checkRow(row) })
	if why == nil {
		return refusal, false, nil
	}
	refusal = delivery.Unfit{ID: row.ID, Reason: logging.Plain(why.Error(), 1000)}
	if isTemplateMismatch(why) {
		refusal.Patience = templatePatience
	}
	return refusal, true, nil
}

func (a *Admission) store(ctx context.Context, fit []delivery.Row, unfit []delivery.Unfit) (decided int, err error) {
	cfg := a.Service.cfg
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	admitted, err := cfg.Store.Requests().Admit(ctx, fit)
	if err != nil {
		return 0, err
	}
	for _, row := range admitted {
		if row.Token > 0 { // a worker has given it back, and it is due now
			cfg.Wake(row.Type)
		}
		cfg.Metrics.Request(outcomeAccepted)
		cfg.Log.Info("request admitted", logging.DedupeKey, row.DedupeKey)
	}
	refused, err := cfg.Store.Requests().Refuse(ctx, unfit)
	if err != nil {
		return len(admitted), err
	}
	var dead []delivery.Row
	for _, row := range refused {
		cfg.Log.Warn("request refused", logging.DedupeKey, row.DedupeKey, "state", string(row.Status), "error", *row.LastError)
		if row.Status == delivery.Dead {
			cfg.Metrics.Request(outcomeInvalid)
			dead = append(dead, row)
		}
	}
	return len(admitted) + len(dead), a.Dead(ctx, dead...) // after an error, the sweeper raises the alerts
}
