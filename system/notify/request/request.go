// Package request takes the notifications that any service asks for, over HTTP or from Kafka.
//
// It guarantees that an accepted request is committed, with its attachments, and was rendered once
// without an error. A refused one leaves nothing, so its key stays free. A repeat is recognised also
// when the request would be refused today.
//
// It needs no broker, and must not publish or send: [delivery.Store.Scheduled] returns the new rows.
package request

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/failpoint"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/dlq"
	"mailproof/system/notify/logging"
	"mailproof/system/notify/metrics"
	"mailproof/system/notify/webhook"
)

// Crash points, each after a commit.
const (
	fpAfterHold   = "request.after-hold"
	fpAfterInsert = "request.after-insert"
	fpAfterCancel = "request.after-cancel"
)

// Alerts raises alerts.
type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
}

// Config of a service.
type Config struct {
	Store     *delivery.Store
	Templates *mail.Templates
	// Reports of the provider are part of a request's state. Zero: it has none.
	Reports webhook.Reports
	// NoSMS is the reason why an SMS is refused; empty if SMS are sent.
	NoSMS string
	// Wake is called when a row of this type is due. It must not block.
	Wake    func(contract.MailType)
	Alerts  Alerts
	Metrics *metrics.Set
	Log     *slog.Logger
	// Timeout limits the database calls of one request.
	Timeout time.Duration
	// Holds is the database of Store. If it is nil, a cancellation that fails over HTTP stops nothing.
	Holds delivery.DB
}

// Service is safe for concurrent use.
type Service struct {
	cfg Config
	// Places for callers over HTTP: see http.go.
	usual, urgent, large places
	holding, cancelling  places
	uploads              uploads
}

// New returns a service.
func New(cfg Config) *Service {
	cfg.Metrics.StartRequests(accepted, repeated, cancelled, invalid, conflict)
	return &Service{
		cfg: cfg, usual: make(places, atOnce), urgent: make(places, atOnce), large: make(places, atOnce),
		holding: make(places, atOnce/2), cancelling: make(places, atOnce),
		uploads: uploads{places: make(places, maxUploads)},
	}
}

// Results, as the metric names them.
const (
	accepted  = "accepted"
	repeated  = "repeated"
	cancelled = "cancelled"
	invalid   = "invalid"
	conflict  = "conflict"
)

// Refusal is the error for a request that would be refused again.
type Refusal struct {
	Reason   string
	Conflict bool // its key was used for another request
}

func (r *Refusal) Error() string { return r.Reason }

// Refused tells the bridge to park the event.
func (*Refusal) Refused() {}

// Apply carries out an event, which may be repeated. A request that is read after its expires_at, or
// more than staleAfter after it was due, leaves an EXPIRED row and an alert. A zero OccurredAt has no age.
func (s *Service) Apply(ctx context.Context, e contract.RequestEvent, staleAfter time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	r := e.Notification
	if e.EventType == contract.NotificationCancelled {
		_, err := s.storeCancel(ctx, r.Key) // the bridge has written its hold
		return err
	}
	now, err := s.cfg.Store.Now(ctx)
	if err != nil {
		return err
	}
	old := func(t *time.Time) bool { return t == nil || now.Sub(*t) > staleAfter }
	late := expired(r, now) || !e.OccurredAt.IsZero() && old(&e.OccurredAt) && old(r.SendAfter)
	got, err := s.store(ctx, r, now, late, s.check(r))
	if err != nil || !late || got.Deleted || got.Row.Status != delivery.Expired {
		return err
	}
	// Also when it is not new: the first reader may have died before this.
	alert := dlq.Alert(alerts.MailExpired, got.Row)
	alert.Detail = "its event was read too late"
	return s.cfg.Alerts.Raise(ctx, alert)
}

// ask is Apply for a caller that waits, and can be told that its request has expired.
func (s *Service) ask(ctx context.Context, r contract.Request) (delivery.Requested, error) {
	now, err := s.cfg.Store.Now(ctx)
	if err != nil {
		return delivery.Requested{}, err
	}
	unfit := s.check(r)
	if unfit == nil && expired(r, now) {
		unfit = fmt.Errorf("expires_at is in the past: it is %s now", now.UTC().Format(time.RFC3339))
	}
	return s.store(ctx, r, now, false, unfit)
}

func expired(r contract.Request, now time.Time) bool {
	return r.ExpiresAt != nil && !r.ExpiresAt.After(now)
}

// check returns why this process could not send a valid request.
func (s *Service) check(r contract.Request) error {
	if r.Channel == contract.SMS && s.cfg.NoSMS != "" {
		return errors.New(s.cfg.NoSMS)
	}
	return s.cfg.Templates.CheckRequest(mail.Rendering{
		Template: r.Template, DedupeKey: contract.RequestKey(r.Key), To: r.To, Fields: r.Data, Locale: r.Locale,
		Channel: r.Type().Channel(), Attachments: r.Attachments, Name: r.Name, ReplyTo: r.ReplyTo,
	})
}

// store makes or finds the row. unfit refuses only a new key: the caller of a known one must learn
// what became of it, also if its template was removed since.
func (s *Service) store(ctx context.Context, r contract.Request, now time.Time, late bool, unfit error) (delivery.Requested, error) {
	if unfit != nil {
		_, err := s.cfg.Store.Requested(ctx, r.Key)
		if errors.Is(err, delivery.ErrNoRow) {
			s.cfg.Metrics.Request(invalid)
			err = &Refusal{Reason: logging.Plain(unfit.Error(), 1000)}
		}
		if err != nil {
			return delivery.Requested{}, err
		}
	}
	got, err := s.cfg.Store.Request(ctx, r, now, late)
	if errors.Is(err, delivery.ErrOtherRequest) {
		s.cfg.Metrics.Request(conflict)
		return got, &Refusal{Reason: fmt.Sprintf("key %q was used for another request: repeat that one exactly, or use a new key", r.Key), Conflict: true}
	}
	if err != nil {
		return got, err
	}
	failpoint.At(fpAfterInsert)
	if got.Row.Status == delivery.Pending && (r.SendAfter == nil || !r.SendAfter.After(now)) {
		s.cfg.Wake(got.Row.Type)
	}
	if got.New {
		s.note(accepted, got.Row)
	} else {
		s.note(repeated, got.Row)
	}
	return got, nil
}

func (s *Service) note(result string, r delivery.Row) {
	s.cfg.Metrics.Request(result)
	s.cfg.Log.Info("request stored", "result", result, logging.DedupeKey, r.DedupeKey, logging.EventID, r.EventIDText(), "state", string(r.Status))
}
