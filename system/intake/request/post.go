package request

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/httpserver"
)

// largeBodyPatience is how long a request with a large body waits for a locked key, because it keeps its place in memory.
const largeBodyPatience = 200 * time.Millisecond

var errTooLarge = fmt.Errorf("%w: the body has more than %d bytes", contract.ErrTooLarge, contract.MaxRequestBytes)

// posted is the request in a body.
type posted struct {
	contract.Request
	isLarge bool
}

func (s *Service) servePost(w http.ResponseWriter, r *http.Request) {
	asked, done, err := s.read(r)
	defer done()
	if err != nil {
		if !errors.Is(err, errBusy) {
			s.cfg.Metrics.Request(outcomeInvalid)
		}
		s.fail(w, err)
		return
	}
	got, err := s.post(r, asked)
	switch {
	case err != nil:
		s.fail(w, err)
	case got.New && got.Row.Status != delivery.Cancelled:
		w.Header().Set("Location", "/notifications/"+asked.Key)
		s.succeed(w, r, asked.Key, http.StatusCreated, got.State)
	default:
		s.succeed(w, r, asked.Key, http.StatusOK, got.State)
	}
}

// read returns the request. The caller calls done when it no longer needs it.
func (s *Service) read(r *http.Request) (asked posted, done func(), err error) {
	done = func() {}
	if r.ContentLength > contract.MaxRequestBytes {
		return asked, done, errTooLarge
	}
	body, free, err := s.uploads.read(r.Context(), r.Body, r.ContentLength)
	defer free()
	switch {
	case errors.Is(err, errBusy):
		return asked, done, err
	case err != nil:
		return asked, done, &Refusal{Reason: "the body did not arrive whole: " + err.Error()}
	case len(body) > contract.MaxRequestBytes:
		return asked, done, errTooLarge
	}
	asked.isLarge = len(body) >= smallBody
	if asked.isLarge {
		leave, err := s.large.take(r.Context())
		if err != nil {
			return asked, done, err
		}
		size := len(body)
		done = func() {
			leave()
			s.uploads.collect(size)
		}
	}
	asked.Request, err = contract.DecodeRequest(body)
	if err != nil && !errors.Is(err, contract.ErrTooLarge) {
		err = &Refusal{Reason: err.Error()}
	}
	return asked, done, err
}

// post checks and stores a request. The usual ones share a statement, and are repeated alone if Postgres refuses that.
func (s *Service) post(r *http.Request, asked posted) (got delivery.Requested, err error) {
	if err := checkKey(r, asked.Key); err != nil {
		return got, err
	}
	own := s.usual
	if asked.Urgent {
		own = s.urgent
	}
	var event Event
	err = s.inPlace(r, own, func(ctx context.Context) (err error) {
		event, err = s.eventOf(ctx, asked.Request)
		return err
	})
	if err != nil {
		return got, err
	}
	if mayShare := event.Unfit == nil && !asked.Urgent && len(asked.Attachments) == 0; mayShare {
		httpserver.Aside(r.Context(), func() { got, err = s.applyInPlace(r, s.sharing, s.batcher, event) })
		if _, isRefused := errors.AsType[*pgconn.PgError](err); !isRefused {
			return got, err
		}
	}
	patience := s.cfg.Timeout
	if asked.isLarge {
		patience = largeBodyPatience
	}
	err = untilUnlocked(r.Context(), patience, func() (err error) {
		got, err = s.applyInPlace(r, own, s.impatient.Requests(), event)
		return err
	})
	return got, err
}

// eventOf checks the request of a caller that waits, and so can be told that its request has expired.
func (s *Service) eventOf(ctx context.Context, r contract.Request) (Event, error) {
	unfit := s.check(r)
	if unfit == nil && r.ExpiresAt != nil {
		now, err := s.cfg.Store.Now(ctx)
		if err != nil {
			return Event{}, err
		}
		unfit = r.CheckExpiry(now)
	}
	batch := []Event{{Request: r, Unfit: unfit, WantsState: true}}
	err := s.markReopened(ctx, batch)
	return batch[0], err
}

func (s *Service) applyInPlace(r *http.Request, p places, store BatchStore, event Event) (got delivery.Requested, err error) {
	intake := s.intake
	intake.Store = store
	err = s.inPlace(r, p, func(ctx context.Context) error {
		results, err := intake.Apply(ctx, []Event{event})
		if err != nil {
			return err
		}
		got = results[0].State
		return refusalOf(event, results[0])
	})
	return got, err
}
