package request

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/retry"
)

const (
	// uncheckedBatch is how many rows share their statements.
	uncheckedBatch = 200
	// templatePatience is how long a row that this process's templates refuse is left to the other processes. During a
	// rolling deployment, one of them may have the template or the field.
	templatePatience = 30 * time.Second
)

// Admission checks the rows that services have written in their own transactions, as a POST is checked.
// It admits each, or makes it DEAD.
type Admission struct {
	Service *Service
	// Dead raises the alerts of rows that have become DEAD.
	Dead func(context.Context, ...delivery.Row) error

	// The rows that this round and the last one have refused. They are not rendered again while they wait.
	refused, refusedBefore map[uuid.UUID]delivery.Unfit
}

// Round looks at every unchecked row, and returns how many it has left unchecked. Calls must come one at a time.
func (a *Admission) Round(ctx context.Context) (left int, failed error) {
	a.refusedBefore = a.refused
	a.refused = map[uuid.UUID]delivery.Unfit{}
	after := uuid.Nil()
	for {
		reading, cancel := context.WithTimeout(ctx, a.Service.cfg.Timeout)
		rows, err := a.Service.cfg.Store.Unchecked(reading, after, uncheckedBatch)
		cancel()
		if err != nil {
			return left, err
		}
		decided, err := a.decideAllOrEach(ctx, rows)
		failed = cmp.Or(failed, err)
		left += len(rows) - decided
		if len(rows) < uncheckedBatch {
			return left, failed
		}
		after = rows[len(rows)-1].ID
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
	var fit []uuid.UUID
	unfit := map[uuid.UUID]delivery.Unfit{}
	for _, row := range rows {
		if known, ok := a.refusedBefore[row.ID]; ok && row.UnrenderableSince != nil {
			unfit[row.ID] = known
			continue
		}
		reading, cancel := context.WithTimeout(ctx, a.Service.cfg.Timeout)
		row.Attachments, err = a.Service.cfg.Store.Attachments(reading, row)
		cancel()
		if err != nil {
			return 0, err
		}
		if why := retry.Safely(func() error { return a.Service.checkRow(row) }); why != nil {
			unfit[row.ID] = unfitOf(why)
		} else {
			fit = append(fit, row.ID)
		}
	}
	maps.Copy(a.refused, unfit)
	return a.store(ctx, fit, unfit)
}

func unfitOf(why error) delivery.Unfit {
	unfit := delivery.Unfit{Reason: logging.Plain(why.Error(), 1000)}
	if _, ok := errors.AsType[*mail.TemplateMismatchError](why); ok {
		unfit.Patience = templatePatience
	}
	return unfit
}

func (a *Admission) store(ctx context.Context, fit []uuid.UUID, unfit map[uuid.UUID]delivery.Unfit) (decided int, err error) {
	cfg := a.Service.cfg
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	admitted, err := cfg.Store.Admit(ctx, fit)
	if err != nil {
		return 0, err
	}
	for _, row := range admitted {
		cfg.Wake(row.Type)
		cfg.Metrics.Request(outcomeAccepted)
		cfg.Log.Info("request admitted", logging.DedupeKey, row.DedupeKey)
	}
	refused, err := cfg.Store.Refuse(ctx, unfit)
	if err != nil {
		return len(admitted), err
	}
	var dead []delivery.Row
	for _, row := range refused {
		cfg.Log.Warn("request refused", logging.DedupeKey, row.DedupeKey, "state", string(row.Status), "error", unfit[row.ID].Reason)
		if row.Status == delivery.Dead {
			cfg.Metrics.Request(outcomeInvalid)
			dead = append(dead, row)
		}
	}
	return len(admitted) + len(dead), a.Dead(ctx, dead...) // after an error, the sweeper raises the alerts
}

// checkRow returns why a POST of the row's request would be refused. The sweeper looks after its expiry.
func (s *Service) checkRow(row delivery.Row) error {
	key, isRequest := strings.CutPrefix(row.DedupeKey, contract.RequestKey(""))
	if !isRequest {
		return errors.New("it has an attempt limit of 0, and is not a request")
	}
	var p contract.RequestPayload
	if err := json.Unmarshal(row.Payload, &p); err != nil {
		return fmt.Errorf("payload: %w", err)
	}
	key, _, _ = strings.Cut(key, ":resend:")
	r := contract.Request{
		Key: key, To: row.Recipient, Channel: row.Channel, Attachments: row.Attachments,
		Template: p.Template, Data: p.Data, Locale: p.Recipient.Locale, Name: p.Name, ReplyTo: p.ReplyTo,
	}
	if err := r.Validate(); err != nil {
		return err
	}
	return s.check(r)
}
