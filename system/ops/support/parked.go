package support

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/ops/trace"
)

// event is a parked event without its body.
type event struct {
	ID       int64
	Key      string
	Holds    string // what it cancels
	Reason   string
	ParkedAt time.Time
	Actions  []action
}

// linkToEvent leads to the page that starts with an event.
func linkToEvent(id int64) string { return fmt.Sprint("parked?after=", id-1) }

// addParked adds what a search finds only through parked events.
func (p *page) addParked(ctx context.Context, q trace.Query, l *list) error {
	events, err := p.tracer.Parked(ctx, q, pageSize+1)
	if err != nil {
		return err
	}
	l.MoreParked = len(events) > pageSize
	events = events[:min(len(events), pageSize)]
	tombstones, err := p.tracer.Tombstones(ctx, events)
	if err != nil {
		return err
	}
	listed := slices.Concat(l.Messages, l.Referenced)
	cancelled, err := p.summaries(ctx, slices.DeleteFunc(tombstones, func(r delivery.Row) bool {
		return slices.ContainsFunc(listed, func(s summary) bool { return s.Key == r.DedupeKey })
	}))
	l.Messages = append(l.Messages, cancelled...)
	var told []trace.Note
	for _, s := range slices.Concat(listed, cancelled) {
		told = append(told, s.Notes...)
	}
	l.Notes = trace.Untold(events, told)
	return err
}

// openEvents returns those that wait for an operator, the oldest first.
func (p *page) openEvents(ctx context.Context, after int64, limit int) ([]trace.ParkedEvent, error) {
	if p.Parked == nil {
		return nil, nil
	}
	return trace.ReadParked(ctx, p.db, sqlParked, after, limit)
}

func eventsOf(rows []trace.ParkedEvent) (events []event) {
	for _, r := range rows {
		e := event{ID: r.ID, Key: identifier(string(r.Key), nil), Reason: redact(r.Reason, nil), ParkedAt: r.ParkedAt}
		id := strconv.FormatInt(r.ID, 10)
		replay := action{Do: "replay", Label: "Replay", Effect: "Handles the event as if it arrived now. Fix the cause first.", Target: id}
		discard := action{Do: "discard", Label: "Discard", Effect: "Gives the event up.", Target: id}
		replay.Risk = notice{neutral, "No duplicate: a key is sent only once."}
		discard.Risk = notice{unsure, "Nothing is sent. If the event asks for a message, the recipient will not get it."}
		if r.Hold != nil {
			e.Holds = r.Hold.String()
			replay.Risk = notice{neutral, "Nothing is sent: this cancels the messages of " + e.Holds + "."}
			discard.Risk = notice{bad, "This sends the waiting messages of " + e.Holds + ", although it was cancelled."}
		}
		e.Actions = []action{replay, discard}
		events = append(events, e)
	}
	return events
}

var eventNotices = map[string]notice{
	"replay":  {neutral, "The event was replayed. Search for its booking or key to see the outcome."},
	"discard": {good, "Discarded."},
}

func (p *page) parkedEvents(ctx context.Context, after string, n notice) (screen, error) {
	from, _ := strconv.ParseInt(after, 10, 64) // anything else is the start
	rows, err := p.openEvents(ctx, from, pageSize+1)
	if err != nil {
		return screen{}, err
	}
	events := eventsOf(rows[:min(len(rows), pageSize)])
	l := list{Parked: events}
	if len(rows) > pageSize {
		l.Older = fmt.Sprint("?after=", events[len(events)-1].ID)
	}
	return screen{Template: "parked", Title: "Parked events", Notice: n, Body: l}, nil
}

// actOnEvent needs no state: an event is decided once.
func (p *page) actOnEvent(ctx context.Context, s submission) (screen, error) {
	id, err := strconv.ParseInt(s.target, 10, 64)
	if known := s.do == "replay" || s.do == "discard"; err != nil || !known || p.Parked == nil {
		return problem(http.StatusBadRequest, "Nothing was done", "There is no such action."), nil
	}
	events, err := parked.List(ctx, p.Pool, parked.Selection{IDs: []int64{id}})
	switch {
	case err != nil:
		return screen{}, err
	case len(events) == 0:
		return problem(http.StatusConflict, "This click did nothing", "The event was replayed or discarded before, perhaps by your own first click."), nil
	case s.do == "replay":
		err = p.Parked.Replay(ctx, events[0], nil, s.Audit)
	default:
		err = p.Parked.Discard(ctx, events[0], s.Audit)
	}
	if err != nil {
		reason := redact(strings.TrimPrefix(err.Error(), fmt.Sprintf("event %d stays parked: ", id)), events[0].Body)
		return problem(http.StatusConflict, "This did not succeed", fmt.Sprintf(
			"Event %d stays parked: %s. The command “%s parked %s %d” prints the whole reason.", id, reason, p.Program, s.do, id)), nil
	}
	return screen{redirect: "parked?done=" + s.do}, nil
}
