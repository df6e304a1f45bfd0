package request

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/platform/failpoint"
)

// heldPatience is how long a cancellation with a hold waits for a lock: long enough for a concurrent statement.
const heldPatience = time.Second

func (s *Service) serveCancel(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	isStored, err := s.cancel(r, key)
	if err != nil {
		s.fail(w, err)
		return
	}
	state, err := s.stateAfterCancel(r, key)
	if err != nil {
		s.fail(w, err)
		return
	}
	status, _ := state["status"].(string)
	switch status := delivery.Status(status); {
	case status == delivery.Sent:
		state["error"] = "too late: it was sent"
		s.succeed(w, r, key, http.StatusConflict, state)
	case isStored && (status == delivery.Cancelled || status == delivery.Expired):
		s.succeed(w, r, key, http.StatusOK, state)
	default:
		s.succeed(w, r, key, http.StatusAccepted, state)
	}
}

// cancel writes the hold, and then stores the cancellation unless it would have to wait. Each step has its own
// places, so a flood of one kind delays neither a request nor the hold of another key.
func (s *Service) cancel(r *http.Request, key string) (isStored bool, err error) {
	if err := checkKey(r, key); err != nil {
		return false, err
	}
	err = untilUnlocked(r.Context(), s.cfg.Timeout, func() error {
		return s.inPlace(r, s.holding, func(ctx context.Context) error { return s.hold(ctx, key) })
	})
	if err != nil {
		return false, err
	}
	failpoint.At(fpAfterHold)
	err = untilUnlocked(r.Context(), heldPatience, func() error {
		return s.inPlace(r, s.cancelling, func(ctx context.Context) error { return s.storeCancel(ctx, key) })
	})
	if mustWait := errors.Is(err, errBusy) || delivery.IsLockTimeout(err); mustWait {
		return false, nil
	}
	return err == nil, err
}

func (s *Service) hold(ctx context.Context, key string) error {
	isMistaken, err := s.cfg.Store.Requests().IsMistakenKey(ctx, key)
	if err != nil {
		return err
	}
	if isMistaken {
		return &Refusal{Reason: fmt.Sprintf(`%q is a dedupe_key: give the key, without "request:"`, key)}
	}
	return holds.Put(ctx, delivery.Impatient{Pool: s.cfg.Pool}, holds.Hold{Key: key})
}

// stateAfterCancel says only that a cancellation is on record, if the key has no state yet or the service is busy.
func (s *Service) stateAfterCancel(r *http.Request, key string) (state map[string]any, err error) {
	err = s.inPlace(r, s.cancelling, func(ctx context.Context) error {
		encoded, err := s.cfg.Store.Requests().State(ctx, key)
		if err != nil {
			return err
		}
		return json.Unmarshal(encoded, &state)
	})
	if errors.Is(err, delivery.ErrNoRow) || errors.Is(err, errBusy) {
		return map[string]any{"key": key, "dedupe_key": contract.RequestKey(key), "cancel_requested": true}, nil
	}
	return state, err
}

// FinishCancellations stores those that came over HTTP or from an application's transaction, and are only held. If their
// callers do not repeat them, the messages would wait for ever.
func (s *Service) FinishCancellations(ctx context.Context) error {
	finding, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	keys, err := holds.Abandoned(finding, s.cfg.Pool, 2*heldPatience)
	for _, key := range keys {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
		failed := untilUnlocked(ctx, heldPatience, func() error { return s.storeCancel(ctx, key) })
		cancel()
		err = errors.Join(err, failed)
	}
	return err
}

func (s *Service) storeCancel(ctx context.Context, key string) error {
	got, err := s.impatient.Requests().CancelRequested(ctx, key)
	if err != nil {
		return err
	}
	return s.intake.afterCancel(ctx, got)
}
