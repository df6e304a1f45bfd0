package request

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/httpserver"
)

// lockTimeout is how long a cancellation with a hold waits for a lock: long enough for a concurrent statement.
const lockTimeout = time.Second

func (s *Service) serveCancel(w http.ResponseWriter, r *http.Request) {
	got, stored, err := s.cancel(r, r.PathValue("key"))
	switch {
	case err != nil:
		s.fail(w, err)
	case got.Status == delivery.Sent:
		got.Error = "too late: it was sent"
		httpserver.JSON(w, http.StatusConflict, got)
	case stored && (got.Status == delivery.Cancelled || got.Status == delivery.Expired):
		httpserver.JSON(w, http.StatusOK, got)
	default:
		httpserver.JSON(w, http.StatusAccepted, got)
	}
}

// cancel writes the hold, and then stores the cancellation unless it would have to wait. Each step has its own
// places, so one that waits for a lock delays neither a request nor the hold of another key.
func (s *Service) cancel(r *http.Request, key string) (got state, stored bool, err error) {
	if s.cfg.Holds != nil {
		err := s.inPlace(r, s.holding, key, func(ctx context.Context) error { return holds.Put(ctx, s.cfg.Holds, holds.Hold{Key: key}) })
		if err != nil {
			return state{}, false, err
		}
	}
	failpoint.At(fpAfterHold)
	got, err = s.stateInPlace(r, s.cancelling, key, s.storeHeld)
	if mustWait := errors.Is(err, errBusy) || isLockTimeout(err); !mustWait || s.cfg.Holds == nil {
		return got, true, err
	}
	got, err = s.stateInPlace(r, s.holding, key, s.cfg.Store.Requested)
	if errors.Is(err, delivery.ErrNoRow) || errors.Is(err, errBusy) {
		got, err = state{Key: key, sending: sending{DedupeKey: contract.RequestKey(key)}, CancelRequested: true}, nil
	}
	return got, false, err
}

func isLockTimeout(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == "55P03"
}

// FinishCancellations stores those that came over HTTP or from package send, and are only held. If their callers do
// not repeat them, the messages would wait for ever.
func (s *Service) FinishCancellations(ctx context.Context) error {
	if s.cfg.Holds == nil {
		return nil
	}
	finding, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	keys, err := holds.Abandoned(finding, s.cfg.Holds, 2*lockTimeout)
	for _, key := range keys {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
		_, failed := s.storeHeld(ctx, key)
		cancel()
		err = errors.Join(err, failed)
	}
	return err
}

// storeHeld is storeCancel with [lockTimeout].
func (s *Service) storeHeld(ctx context.Context, key string) (got delivery.Requested, err error) {
	db, ok := s.cfg.Holds.(interface {
		Begin(context.Context) (pgx.Tx, error)
	})
	if !ok {
		return s.storeCancel(ctx, key)
	}
	err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) (err error) {
		if _, err = tx.Exec(ctx, fmt.Sprint("SET LOCAL lock_timeout = ", lockTimeout.Milliseconds())); err == nil {
			got, err = s.cfg.Store.On(tx).CancelRequested(ctx, key)
		}
		return err
	})
	if err != nil {
		return got, err
	}
	return got, s.intake.afterCancel(ctx, got)
}

func (s *Service) storeCancel(ctx context.Context, key string) (delivery.Requested, error) {
	got, err := s.cfg.Store.CancelRequested(ctx, key)
	if err != nil {
		return got, err
	}
	return got, s.intake.afterCancel(ctx, got)
}
