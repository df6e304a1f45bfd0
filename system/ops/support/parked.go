package support

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"mailproof/system/delivery/holds"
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

	DiscardedAt *time.Time
	DiscardedBy string
}

// Previous is the position of the page that starts with the event.
func (e event) Previous() int64 { return e.ID - 1 }

type parkedRow struct {
	ID         int64
	Key        []byte
	Reason     string
	ParkedAt   time.Time
	BookingID  string
	Generation int
	DecidedAt  *time.Time
	Actor      string
}

func (p *page) parkedRows(ctx context.Context, after int64, limit int) ([]parkedRow, error) {
	if p.Parked == nil {
		return nil, nil
	}
	return collect[parkedRow](ctx, p.db, sqlParked, after, limit)
}

// eventsAbout returns a page of the open and the discarded events that a search finds.
func (p *page) eventsAbout(ctx context.Context, q trace.Query) (events []event, more bool, err error) {
	if p.Parked == nil {
		return nil, false, nil
	}
	rows, err := collect[parkedRow](ctx, p.db, sqlParkedAbout, append(q.ParkedArgs(), q.Text, pageSize+1)...)
	if err != nil {
		return nil, false, err
	}
	return p.events(ctx, rows)
}

// events returns a page of the rows.
func (p *page) events(ctx context.Context, rows []parkedRow) (events []event, more bool, err error) {
	if len(rows) == 0 {
		return nil, false, nil
	}
	bare := make([]parked.Event, min(len(rows), pageSize))
	for i := range bare {
		bare[i] = parked.Event{ID: rows[i].ID, BookingID: rows[i].BookingID, Generation: rows[i].Generation}
	}
	held, err := holds.OfEvents(ctx, p.db, bare)
	for _, r := range rows[:len(bare)] {
		e := event{ID: r.ID, Key: identifier(string(r.Key), nil), Reason: redact(r.Reason, nil), ParkedAt: r.ParkedAt}
		e.DiscardedAt = r.DecidedAt
		e.DiscardedBy = r.Actor
		id := strconv.FormatInt(r.ID, 10)
		replay := action{Do: "replay", Label: "Replay", Effect: "Handles the event as if it arrived now. Fix the cause first.", Target: id}
		discard := action{Do: "discard", Label: "Discard", Effect: "Gives the event up.", Target: id}
		replay.Risk = notice{neutral, "No duplicate: a key is sent only once."}
		discard.Risk = notice{unsure, "Nothing is sent. If the event asks for a message, the recipient will not get it."}
		if h, ok := held[r.ID]; ok {
			e.Holds = h.String()
			replay.Risk = notice{neutral, "Nothing is sent: this cancels the messages of " + e.Holds + "."}
			discard.Risk = notice{bad, "This sends the waiting messages of " + e.Holds + ", although it was cancelled."}
		}
		e.Actions = []action{replay, discard}
		events = append(events, e)
	}
	return events, len(rows) > pageSize, err
}

var eventNotices = map[string]notice{
	"replay":  {neutral, "The event was replayed. Search for its booking or key to see the outcome."},
	"discard": {good, "Discarded."},
}

func (p *page) parkedEvents(ctx context.Context, after string, n notice) (screen, error) {
	from, _ := strconv.ParseInt(after, 10, 64) // anything else is the start
	rows, err := p.parkedRows(ctx, from, pageSize+1)
	if err != nil {
		return screen{}, err
	}
	events, more, err := p.events(ctx, rows)
	l := list{Parked: events}
	if more {
		l.Older = fmt.Sprint("?after=", events[len(events)-1].ID)
	}
	return screen{Template: "parked", Title: "Parked events", Notice: n, Body: l}, err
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
