package request

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/keybatch"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
)

// Crash points, each after a commit.
const (
	fpAfterInsert = "request.after-insert"
	fpAfterCancel = "request.after-cancel"
)

// Outcomes, as the metric names them.
const (
	outcomeAccepted  = "accepted"
	outcomeRepeated  = "repeated"
	outcomeCancelled = "cancelled"
	outcomeInvalid   = "invalid"
	outcomeConflict  = "conflict"
)

// BatchStore is what the intake needs of [delivery.Store].
type BatchStore interface {
	RequestedEach(ctx context.Context, keys []string) (map[string]delivery.Requested, error)
	RequestEach(ctx context.Context, all []delivery.NewRequest) ([]delivery.RequestResult, error)
	CancelRequestedEach(ctx context.Context, keys []string) ([]delivery.Requested, error)
}

// Intake stores a batch of requests and of their cancellations, with the results that they would have one by one.
// It counts and logs each, and raises its alerts. [Service] decides what is valid. It is safe for concurrent use.
//
// The events of one key keep their order. Each round of [keybatch.Plan] is one call of the store for its requests,
// and one for its cancellations.
type Intake struct {
	Store BatchStore
	// Wake is called when a row of this type is due. It must not block.
	Wake    func(contract.MailType)
	Alerts  Alerts
	Metrics *metrics.Set
	Log     *slog.Logger
	// Timeout limits one call of Store or Alerts.
	Timeout time.Duration
}

// Event is a request, or the cancellation of its key.
type Event struct {
	Request contract.Request
	Cancel  bool
	// Late makes a new row EXPIRED, with an alert.
	Late bool
	// Scheduled is [delivery.NewRequest.Scheduled].
	Scheduled bool
	// OccurredAt is [delivery.NewRow.OccurredAt].
	OccurredAt time.Time
	// WantsState is [delivery.NewRequest.WantsState].
	WantsState bool
	// Unfit is why the request could not be sent. That refuses only a new key: the caller of a known one must
	// learn what became of it, also if its template was removed since.
	Unfit error
}

// Result is what became of an event.
type Result struct {
	Outcome string
	// State is zero if the event is invalid or a conflict.
	State delivery.Requested
}

// entry is an event with its result. It has no outcome until it is applied.
type entry struct {
	Event
	Result
}

// Apply returns a result for each event. After an error, any of them may be stored; the batch may be repeated.
func (in Intake) Apply(ctx context.Context, events []Event) ([]Result, error) {
	batch := make([]*entry, len(events))
	for i, e := range events {
		batch[i] = &entry{Event: e}
	}
	admitted, err := in.admit(ctx, batch)
	if err != nil {
		return nil, err
	}
	// Report also after an error, because the next attempt takes the stored requests for repeats.
	err = in.store(ctx, admitted)
	if err := errors.Join(err, in.report(ctx, batch)); err != nil {
		return nil, err
	}
	results := make([]Result, len(batch))
	for i, e := range batch {
		results[i] = e.Result
	}
	return results, nil
}

// afterCancel reports a cancellation that the caller has stored itself.
func (in Intake) afterCancel(ctx context.Context, state delivery.Requested) error {
	failpoint.At(fpAfterCancel)
	return in.report(ctx, []*entry{{Result: Result{outcomeCancelled, state}}})
}

// admit refuses each unfit request whose key is neither stored nor used by an earlier event, and returns the rest.
func (in Intake) admit(ctx context.Context, batch []*entry) (admitted []*entry, err error) {
	var unfit []string
	for _, e := range batch {
		if e.Unfit != nil {
			unfit = append(unfit, e.Request.Key)
		}
	}
	if len(unfit) == 0 {
		return batch, nil
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	stored, err := in.Store.RequestedEach(ctx, unfit)
	if err != nil {
		return nil, err
	}
	used := map[string]bool{}
	for key := range stored {
		used[key] = true
	}
	for _, e := range batch {
		key := contract.RequestKey(e.Request.Key)
		if e.Unfit != nil && !used[key] {
			e.Outcome = outcomeInvalid
			continue
		}
		used[key] = true
		admitted = append(admitted, e)
	}
	return admitted, nil
}

func (in Intake) store(ctx context.Context, batch []*entry) error {
	plan, err := planRounds(batch)
	if err != nil {
		return err
	}
	for _, round := range plan.Rounds {
		var requests, cancellations []*entry
		for _, e := range keybatch.Pick(batch, round) {
			if e.Cancel {
				cancellations = append(cancellations, e)
			} else {
				requests = append(requests, e)
			}
		}
		if err := in.storeCancellations(ctx, cancellations); err != nil {
			return err
		}
		if err := in.storeRequests(ctx, requests); err != nil {
			return err
		}
	}
	answerRepeats(batch, plan)
	return nil
}

// identity is equal for an event and its repeats.
type identity struct {
	key    string
	cancel bool
	digest string
}

func planRounds(batch []*entry) (keybatch.Plan, error) {
	eventsOfKey := make(map[string]int, len(batch))
	for _, e := range batch {
		eventsOfKey[e.Request.Key]++
	}
	identities := make([]identity, len(batch))
	for i, e := range batch {
		identities[i] = identity{key: e.Request.Key, cancel: e.Cancel}
		if e.Cancel || eventsOfKey[e.Request.Key] == 1 { // a digest reads all attachments
			continue
		}
		digest, _, err := e.Request.Stored()
		if err != nil {
			return keybatch.Plan{}, fmt.Errorf("request %s: %w", e.Request.Key, err)
		}
		identities[i].digest = string(digest)
	}
	return keybatch.Of(identities, func(id identity) []string { return []string{id.key} }), nil
}

func (in Intake) storeRequests(ctx context.Context, entries []*entry) error {
	if len(entries) == 0 {
		return nil
	}
	requests := make([]delivery.NewRequest, len(entries))
	for i, e := range entries {
		requests[i] = delivery.NewRequest{Request: e.Request, Expired: e.Late, Scheduled: e.Scheduled, OccurredAt: e.OccurredAt, WantsState: e.WantsState}
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	results, err := in.Store.RequestEach(ctx, requests)
	for i, result := range results {
		e := entries[i]
		if result.Conflict {
			e.Outcome = outcomeConflict
		}
		if stored := result.State.Row.Status != ""; !stored {
			continue
		}
		failpoint.At(fpAfterInsert)
		e.Result = Result{outcomeRepeated, result.State}
		if result.State.New {
			e.Outcome = outcomeAccepted
		}
		row := e.State.Row
		wasDue := row.SendAfter == nil || !row.SendAfter.After(row.CreatedAt)
		if wasDue && row.Status == delivery.Pending {
			in.Wake(row.Type)
		}
	}
	return err
}

func (in Intake) storeCancellations(ctx context.Context, entries []*entry) error {
	if len(entries) == 0 {
		return nil
	}
	keys := make([]string, len(entries))
	for i, e := range entries {
		keys[i] = e.Request.Key
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	states, err := in.Store.CancelRequestedEach(ctx, keys)
	for i, state := range states {
		if stored := state.Row.Status != ""; stored {
			failpoint.At(fpAfterCancel)
			entries[i].Result = Result{outcomeCancelled, state}
		}
	}
	return err
}

// answerRepeats gives each repeat the outcome of its original, and the state in which the events before it have left its key.
func answerRepeats(batch []*entry, plan keybatch.Plan) {
	latest := make(map[string]*entry, len(batch))
	for i, e := range batch {
		original := batch[plan.Original[i]]
		switch {
		case original.Outcome == outcomeConflict:
			e.Outcome = outcomeConflict
		case original == e:
			latest[e.Request.Key] = e
		case e.Cancel:
			e.Result = Result{outcomeCancelled, latest[e.Request.Key].State}
		default:
			e.Result = Result{outcomeRepeated, latest[e.Request.Key].State}
			e.State.New = false
		}
	}
}

// report counts and logs the events that are applied, and raises their alerts.
func (in Intake) report(ctx context.Context, batch []*entry) error {
	var raised []alerts.Alert
	for _, e := range batch {
		if e.Outcome == "" {
			continue
		}
		in.Metrics.Request(e.Outcome)
		if e.Outcome == outcomeInvalid || e.Outcome == outcomeConflict {
			continue
		}
		row := e.State.Row
		in.Log.Info("request stored", "result", e.Outcome, logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText(), "state", string(row.Status))
		raised = append(raised, e.alerts()...)
	}
	if len(raised) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	return in.Alerts.Raise(ctx, raised...)
}

// alerts are also raised for a repeat: the first reader may have died before it raised them.
func (e *entry) alerts() (all []alerts.Alert) {
	if e.Late && !e.State.Deleted && e.State.Row.Status == delivery.Expired {
		alert := dlq.Alert(alerts.MailExpired, e.State.Row)
		alert.Detail = "its event was read too late"
		return []alerts.Alert{alert}
	}
	if e.Outcome != outcomeCancelled {
		return nil
	}
	for _, one := range append([]delivery.Requested{e.State}, e.State.Resends...) {
		if one.Row.Status == delivery.Unknown && !one.Deleted && one.Row.DiscardedAt == nil {
			all = append(all, dlq.Alert(alerts.MailUnknown, one.Row))
		}
	}
	return all
}
