package support

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
)

const pageSize = 25

// position is a row's place in a list, which has the newest first.
type position struct {
	At time.Time
	ID uuid.UUID
}

func (p position) String() string { return fmt.Sprintf("%d_%s", p.At.UnixMicro(), p.ID) }

// parsePosition returns the start of a list for anything but a position.
func parsePosition(text string) position {
	start := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	at, id, _ := strings.Cut(text, "_")
	micros, atErr := strconv.ParseUint(at, 10, 57) // until the year 6536
	parsed, idErr := uuid.Parse(id)
	if atErr != nil || idErr != nil {
		return position{At: start}
	}
	return position{time.UnixMicro(int64(micros)), parsed}
}

// list is one page of messages.
type list struct {
	Intro       string
	Messages    []summary
	Older       string // the link to the next page
	Parked      []event
	Notes       []trace.Note // about the parked events that a search has found, and no message tells of
	MoreParked  bool
	Address     string // that was searched for, if more was typed
	Suppression string
	Retention   time.Duration

	Referenced      []summary // the requests with the reference that was searched for
	OlderReferenced string    // the link to their next page
}

// IsEmpty reports that a search has found nothing.
func (l list) IsEmpty() bool { return len(l.Messages)+len(l.Referenced)+len(l.Notes) == 0 }

// list runs a statement that returns positions. link is the query string of its first page.
func (p *page) list(ctx context.Context, link url.Values, after, sql string, args ...any) (list, error) {
	l, from := list{Retention: p.Retention}, parsePosition(after)
	found, err := collect[position](ctx, p.db, sql, append([]any{from.At, from.ID, pageSize + 1}, args...)...)
	if err != nil {
		return l, err
	}
	if len(found) > pageSize {
		found = found[:pageSize]
		link.Set("after", found[pageSize-1].String())
		l.Older = "?" + link.Encode()
	}
	ids := make([]uuid.UUID, len(found))
	for i, f := range found {
		ids[i] = f.ID
	}
	rows, err := p.store.Rows().ByIDs(ctx, ids)
	if err != nil {
		return l, err
	}
	slices.SortFunc(rows, func(a, b delivery.Row) int { return slices.Index(ids, a.ID) - slices.Index(ids, b.ID) })
	l.Messages, err = p.summaries(ctx, rows)
	return l, err
}

func (p *page) summaries(ctx context.Context, rows []delivery.Row) ([]summary, error) {
	var all []summary
	for _, r := range rows {
		facts, err := p.tracer.Facts(ctx, r)
		var arrived bool
		if err == nil && r.Status == delivery.Unknown {
			err = p.Pool.QueryRow(ctx, sqlArrived, r.ID).Scan(&arrived)
		}
		if err != nil {
			return nil, err
		}
		s := summarise(facts)
		if arrived {
			s.Text = strings.Replace(s.Text, trace.AskRecipient, " "+anotherSucceeded, 1)
		}
		all = append(all, s)
	}
	return all, nil
}

func (p *page) search(ctx context.Context, q trace.Query, after string) (screen, error) {
	var l list
	var err error
	if contract.IsRequestKey(after) {
		err = p.addReferenced(ctx, q, after, &l)
	} else {
		l, err = p.find(ctx, q, after)
	}
	return screen{Template: "results", Title: "Messages for " + q.Text, Query: q.Text, Body: l}, err
}

// find returns one page of the messages of a recipient, a booking or a key. The first page has all else that is found.
func (p *page) find(ctx context.Context, q trace.Query, after string) (list, error) {
	q, err := q.WithMisspelt(ctx, p.db)
	if err != nil {
		return list{}, err
	}
	l, err := p.list(ctx, url.Values{"q": {q.Text}}, after, trace.SearchSQL, q.Args()...)
	if err == nil && after == "" {
		err = p.addContext(ctx, q, &l)
	}
	if err == nil && after == "" {
		err = p.addReferenced(ctx, q, "", &l)
	}
	if err == nil && after == "" {
		err = p.addParked(ctx, q, &l)
	}
	if q.Address != q.Text {
		l.Address = q.Address
	}
	return l, err
}

// addContext adds what explains a missing message: a suppression, or the retention.
func (p *page) addContext(ctx context.Context, q trace.Query, l *list) (err error) {
	l.Suppression, err = p.suppression(ctx, q.Address)
	if err != nil {
		return err
	}
	request, err := p.store.Requests().Requested(ctx, q.CallersKey())
	if err != nil {
		return unlessNoRow(err)
	}
	for _, r := range append(request.Resends, request) {
		if r.Deleted {
			l.Messages = append(l.Messages, summariseDeleted(r.Row))
		}
	}
	return nil
}

var suppressionReasons = map[delivery.SuppressionReason]string{
	delivery.ReasonBounced:      "an email to it bounced",
	delivery.ReasonImported:     "it is on an imported list",
	delivery.ReasonErased:       "its data was erased",
	delivery.ReasonUnsubscribed: "its owner unsubscribed",
	delivery.ReasonComplained:   "its owner marked an email as spam",
}

func (p *page) suppression(ctx context.Context, recipient string) (string, error) {
	if !strings.Contains(recipient, "@") {
		return "", nil
	}
	s, err := p.store.Suppressions().SuppressionOf(ctx, recipient)
	if s == nil {
		return "", err
	}
	text := fmt.Sprintf("This address has had no marketing since %s, because %s. Other emails are still sent to it.",
		trace.Clock(s.Since), suppressionReasons[s.Reason])
	if !slices.Contains(p.Lanes, contract.Marketing) { // monolithd has no such command
		return text, nil
	}
	condition := "Only if its owner asks for it"
	if s.Reason == delivery.ReasonBounced {
		condition = "Once the address works"
	}
	return fmt.Sprintf("%s %s, an operator can lift this with the command “%s suppressions lift --reason %s ADDRESS”.",
		text, condition, p.Program, s.Reason), nil
}

// messageList is a list of messages that need a person.
type messageList struct {
	pile
	intro, sql string
}

var messageLists = []messageList{
	{
		pile{Link: "dead", Title: "Not delivered", Text: "Refused, or out of attempts (DEAD)", Tone: bad},
		"These were refused, or ran out of attempts (DEAD). Fix the cause, then replay or discard each. " +
			"For many at once, use the command dlq replay.", sqlDead,
	},
	{
		pile{Link: "unknown", Title: "Perhaps delivered", Text: "The reply was lost (UNKNOWN)", Tone: unsure},
		"The server's reply was lost, so these may have arrived (UNKNOWN). If the provider has a log, most settle by themselves.", sqlUnknown,
	},
	{
		pile{Link: "bounced", Title: "Bounced", Text: "Accepted, and then returned", Tone: bad},
		"These were accepted, and then returned. If the cause has passed, send each again. " +
			"Otherwise reach the recipient in another way, and mark it as handled. Marketing is not listed.", sqlBounced,
	},
	{
		pile{Link: "expired", Title: "Expired", Text: "Too late to be sent (EXPIRED)", Tone: bad},
		"These expired before they could be sent. Send each again if it is still useful, or mark it as handled. Marketing is not listed.", sqlExpired,
	},
}

func (p *page) undecided(ctx context.Context, kind messageList, after string) (screen, error) {
	l, err := p.list(ctx, url.Values{}, after, kind.sql)
	l.Intro = kind.intro
	return screen{Template: "undecided", Title: kind.Title, Body: l}, err
}
