package request

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/retention"
	"mailproof/system/delivery/sendagain"
	"mailproof/system/platform/logging"
)

// state is a request as its caller sees it. It has neither the recipient nor the data.
type state struct {
	Error string `json:"error,omitempty"`
	Key   string `json:"key"`
	// The outcome is that of the decisive sending, but DedupeKey and CreatedAt are always those of the first.
	sending
	Reason          string           `json:"reason,omitempty"`
	Channel         contract.Channel `json:"channel,omitempty"`
	Lane            string           `json:"lane,omitempty"`
	Template        string           `json:"template,omitempty"`
	BookingID       string           `json:"booking_id,omitempty"`
	CancelRequested bool             `json:"cancel_requested,omitempty"`
	SendAfter       time.Time        `json:"send_after,omitzero"`
	ExpiresAt       time.Time        `json:"expires_at,omitzero"`
	Holds           []holds.Summary  `json:"holds,omitempty"`
	// Sendings is empty unless an operator has sent the message again.
	Sendings []sending `json:"sendings,omitempty"`

	isNew bool
}

// sending is one row of a request.
type sending struct {
	DedupeKey  string          `json:"dedupe_key"`
	Status     delivery.Status `json:"status,omitempty"`
	Attempts   *int            `json:"attempts,omitempty"`
	ProviderID *string         `json:"provider_id,omitempty"`
	LastError  *string         `json:"last_error,omitempty"`
	Reports    []report        `json:"provider_reports,omitempty"`
	CreatedAt  time.Time       `json:"created_at,omitzero"`
	ChangedAt  time.Time       `json:"changed_at,omitzero"`
	SentAt     time.Time       `json:"sent_at,omitzero"`
	Discarded  bool            `json:"discarded,omitempty"`
	Deleted    bool            `json:"deleted,omitempty"`
}

// report is what the provider said about a message after it had accepted it.
type report struct {
	Event      string    `json:"event"`
	ProviderID string    `json:"provider_id"`
	Reason     string    `json:"reason,omitempty"`
	ReportedAt time.Time `json:"reported_at"`
}

func (s sending) outcome() sendagain.Outcome {
	var events []string
	for _, r := range s.Reports {
		events = append(events, r.Event)
	}
	return sendagain.OfRow(string(s.Status), events)
}

func (s *Service) stateOf(ctx context.Context, key string, got delivery.Requested) (state, error) {
	r := got.Row
	out := state{Key: key, BookingID: r.BookingID, SendAfter: sendAfterOf(r), ExpiresAt: inUTC(r.ExpiresAt), isNew: got.New}
	if r.EventID != nil { // no tombstone
		var p contract.RequestPayload
		_ = json.Unmarshal(r.Payload, &p) // an erased payload has no template
		out.Channel, out.Lane, out.Template = r.Channel, r.Type.Lane(), p.Template
	}
	var all []sending
	for _, one := range append([]delivery.Requested{got}, got.Resends...) {
		shown, err := s.sendingOf(ctx, one)
		if err != nil {
			return state{}, err
		}
		all, out.CancelRequested = append(all, shown), out.CancelRequested || one.Row.CancelAsked
	}
	out.sending = sendagain.Decisive(all, sending.outcome)
	out.DedupeKey, out.CreatedAt = r.DedupeKey, r.CreatedAt.UTC()
	if len(all) > 1 {
		out.Sendings = all
	}
	if out.Status == delivery.Cancelled {
		out.Reason = s.whyCancelled(ctx, r)
	}
	// The rows show neither a cancellation that is held, nor one that came after their expiry.
	ended := len(all) == 1 && (out.Status == delivery.Sent || out.Status == delivery.Cancelled && out.CancelRequested)
	if s.cfg.Holds == nil || ended || got.New && r.BookingID == "" {
		return out, nil
	}
	if n := len(got.Resends); got.Deleted && n > 0 {
		r = got.Resends[n-1].Row // it may still have the booking
	}
	received, err := holds.Received(ctx, s.cfg.Holds, r)
	if received {
		out.CancelRequested = true
		out.Holds, err = holds.OfRow(ctx, s.cfg.Holds, r)
	}
	return out, err
}

func (s *Service) sendingOf(ctx context.Context, got delivery.Requested) (sending, error) {
	r := got.Row
	out := sending{
		DedupeKey: r.DedupeKey, Status: r.Status, ProviderID: r.ProviderMsgID, LastError: r.LastError,
		CreatedAt: r.CreatedAt.UTC(), ChangedAt: r.ChangedAt.UTC(), SentAt: inUTC(r.SentAt),
		Discarded: r.Status == delivery.Unknown && r.DiscardedAt != nil, Deleted: got.Deleted || retention.IsPurged(r),
	}
	if !got.Deleted {
		out.Attempts = &r.Attempts
	}
	if r.Token == 0 || s.cfg.Reports.DB == nil { // token 0: no attempt was made
		return out, nil
	}
	stored, err := s.cfg.Reports.Of(ctx, r.ID)
	if err != nil || len(stored) == 0 {
		return out, err
	}
	delivered, err := copies.Of(ctx, s.cfg.Reports.DB, r.ID)
	for _, one := range stored {
		if delivered.DespiteBounce && sendagain.IsBounce(one.Event) {
			continue // a caller takes a listed bounce for the outcome
		}
		out.Reports = append(out.Reports, report{one.Event, one.ProviderID, logging.Mask(one.Reason), one.ReportedAt.UTC()})
	}
	return out, err
}

// sendAfterOf returns the caller's send_after, or zero.
func sendAfterOf(r delivery.Row) time.Time {
	after := inUTC(r.SendAfter)
	if r.BookingID != "" && after.Equal(holds.PostponedUntil()) {
		// An earlier release has overwritten it. It is also in next_attempt_at, until the first attempt.
		if after = inUTC(r.NextAttemptAt); r.Token > 0 {
			return time.Time{}
		}
	}
	if !after.After(r.CreatedAt) { // the time of the request
		return time.Time{}
	}
	return after
}

// whyCancelled names the cancellation of the booking, which the caller may not know of. Without
// an answer of the database it is empty: the request itself is done.
func (s *Service) whyCancelled(ctx context.Context, r delivery.Row) string {
	if r.BookingID == "" {
		return ""
	}
	c, err := s.cfg.Store.CancelOf(ctx, r.BookingID)
	if err != nil || c == nil || c.Generation < r.Generation {
		return ""
	}
	return fmt.Sprintf("it belongs to generation %d of booking %s, which was cancelled. If the booking was reopened, "+
		"ask with a new key and its present generation, which is at least %d", r.Generation, r.BookingID, c.Generation+1)
}

func inUTC(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.UTC()
}
