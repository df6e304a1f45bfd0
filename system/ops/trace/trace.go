// Package trace shows what happened to one email, or to all emails of a booking,
// and explains it: for support staff with a customer on the phone (CASE-1: two
// confirmations, CASE-6: a cancelled booking that got its email).
//
// The support page shares its search ([Query]) and its answers ([Facts]).
//
// It only reads. It derives causes from the rows alone. Where rows cannot tell, such
// as which process made an attempt, it says where to look.
package trace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/logging"
)

type Tracer struct {
	Store   *delivery.Store
	Audit   dlq.Audit
	Reports resendhook.Reports
	// Log of the provider; nil if there is none.
	Log reconciler.Log
	// Monolith is set for the database of monolithd, whose orders reach their emails without events.
	Monolith bool
	// Pause returns why this process holds a lane back, or "". It is nil in a process that sends nothing.
	Pause func(contract.MailType) string
}

// most limits the emails of one booking.
const most = 50

// Report is about a dedupe key or a booking.
type Report struct {
	Asked     string                  `json:"asked"`
	BookingID string                  `json:"booking_id,omitempty"`
	Cancel    *delivery.BookingCancel `json:"cancel,omitempty"` // the newest that notifyd has received
	Mails     []Mail                  `json:"mails"`
	Deleted   []DeletedMail           `json:"deleted,omitempty"`
	Timeline  []Moment                `json:"timeline"`
	Findings  []string                `json:"findings"`
	Advice    []Advice                `json:"advice,omitempty"`

	monolith bool
}

func (s Report) program() string {
	if s.monolith {
		return "monolithd"
	}
	return "notifyd"
}

func (s Report) variable(name string) string { return strings.ToUpper(s.program()) + "_" + name }

// Mail is a row with everything that belongs to it.
type Mail struct {
	dlq.Mail
	Type         string                 `json:"type"`
	Generation   int                    `json:"generation"`
	Unsettled    int                    `json:"unsettled"` // attempts that were not rejected for certain, the accepted one included
	CancelAsked  bool                   `json:"cancel_requested"`
	FirstClaimed *time.Time             `json:"first_claimed_at,omitempty"`
	ProviderID   string                 `json:"provider_id,omitempty"`
	Via          string                 `json:"provider,omitempty"` // of the last attempt, unless it is the primary
	Alerts       []delivery.RaisedAlert `json:"alerts,omitempty"`
	Events       []delivery.OutboxEvent `json:"mail_events,omitempty"`
	Audit        []dlq.Entry            `json:"audit,omitempty"`
	Reports      []resendhook.Report    `json:"provider_reports,omitempty"`
	DeliveredAt  *time.Time             `json:"delivered_at,omitempty"` // when the provider reported its delivery
	Provider     []ProviderLine         `json:"provider_log,omitempty"`
	ProviderNote string                 `json:"provider_note,omitempty"`
	Erased       bool                   `json:"erased,omitempty"` // its recipient and data

	// DeliveredDespiteBounce says that the bounces in Reports are not about a copy that was delivered.
	DeliveredDespiteBounce bool `json:"delivered_despite_bounce,omitempty"`

	// Answer says whether the recipient got it, and Copies whether they may have it twice.
	Answer string `json:"answer"`
	Copies string `json:"copies,omitempty"`
	// FailedAttempts are the first and the latest attempts that did not succeed.
	FailedAttempts []Attempt `json:"failed_attempts,omitempty"`

	Facts Facts `json:"-"`

	tone      string
	policy    delivery.Policy
	discarded bool
}

// ProviderLine is an entry of the provider's log about the key.
type ProviderLine struct {
	Event      string `json:"event"`
	Session    string `json:"session"` // its session and time, as the log names them
	ProviderID string `json:"provider_id,omitempty"`
}

type Moment struct {
	At   time.Time `json:"at"`
	Key  string    `json:"dedupe_key,omitempty"`
	What string    `json:"what"`
}

// Of reports on a dedupe key and the other emails of its booking, or on a booking if
// there is no such key, or else on the request with that key, or on the newest messages to that address or number.
// It adds the requests with that reference. If nothing is found, the report says so.
func (t Tracer) Of(ctx context.Context, asked string) (Report, error) {
	s, err := t.ofKeyOrBooking(ctx, asked)
	q := ParseQuery(asked)
	if err == nil && len(s.Mails) == 0 && q.IsRecipient() {
		s, err = t.ofRecipient(ctx, q, s)
	}
	if err == nil {
		err = t.addRequests(ctx, q, &s)
	}
	if err == nil {
		err = t.addParked(ctx, q, &s)
	}
	slices.SortStableFunc(s.Timeline, func(a, b Moment) int { return a.At.Compare(b.At) })
	s.Advice = advise(s)
	return s, err
}

// ofRecipient returns none if nothing is found.
func (t Tracer) ofRecipient(ctx context.Context, q Query, none Report) (Report, error) {
	ids, err := q.Newest(ctx, t.Audit.DB, most)
	if err != nil || len(ids) == 0 {
		return none, err
	}
	rows, err := t.Store.Rows().ByIDs(ctx, ids)
	if err != nil {
		return none, err
	}
	slices.SortFunc(rows, func(a, b delivery.Row) int { return a.CreatedAt.Compare(b.CreatedAt) })
	all := Report{Asked: none.Asked, monolith: t.Monolith}
	for _, r := range rows {
		if err := t.addMail(ctx, r, &all); err != nil {
			return all, err
		}
	}
	if len(ids) == most {
		all.Findings = append(all.Findings, fmt.Sprintf("these are the newest %d messages; the support page lists all", most))
	}
	return all, nil
}

// addMail adds a row with its other sendings, or with the other emails of its booking.
func (t Tracer) addMail(ctx context.Context, r delivery.Row, all *Report) error {
	if all.has(r.DedupeKey) {
		return nil
	}
	hasBooking := r.BookingID != "" && slices.ContainsFunc(all.Mails, func(m Mail) bool { return m.BookingID == r.BookingID })
	if !hasBooking {
		part, err := t.ofKeyOrBooking(ctx, r.DedupeKey)
		if err != nil {
			return err
		}
		all.Mails = append(all.Mails, part.Mails...)
		all.Timeline = append(all.Timeline, part.Timeline...)
		all.Findings = append(all.Findings, part.Findings...)
		if len(part.Mails) == 0 {
			return nil // the retention has just deleted it
		}
	}
	if all.has(r.DedupeKey) {
		return nil
	}
	// Its booking has more emails than are read together.
	m, err := t.Mail(ctx, r)
	if err != nil {
		return err
	}
	all.Mails = append(all.Mails, m)
	all.Timeline = append(all.Timeline, timeline(Report{Mails: []Mail{m}})...)
	return nil
}

func (s Report) has(key string) bool {
	return slices.ContainsFunc(s.Mails, func(m Mail) bool { return m.DedupeKey == key })
}

func (t Tracer) ofKeyOrBooking(ctx context.Context, asked string) (Report, error) {
	s := Report{Asked: asked, BookingID: asked, monolith: t.Monolith}
	row, err := t.Store.ByKey(ctx, asked)
	switch {
	case err == nil:
		s.BookingID = row.BookingID
	case !errors.Is(err, delivery.ErrNoRow):
		return s, err
	}
	rows, err := t.rows(ctx, row, s.BookingID)
	if err != nil {
		return s, err
	}
	if len(rows) == 0 && !contract.IsRequestKey(asked) {
		if request, err := t.ofKeyOrBooking(ctx, contract.RequestKey(asked)); err != nil || len(request.Mails) > 0 {
			return request, err
		}
	}
	if s.BookingID != "" {
		s.Cancel, err = t.Store.Rows().CancelOf(ctx, s.BookingID)
		if err != nil {
			return s, err
		}
	}
	for _, r := range rows {
		m, err := t.Mail(ctx, r)
		if err != nil {
			return s, err
		}
		s.Mails = append(s.Mails, m)
	}
	s.Timeline = timeline(s)
	s.Findings = explain(s)
	return s, nil
}

func (t Tracer) rows(ctx context.Context, asked delivery.Row, booking string) ([]delivery.Row, error) {
	if booking == "" {
		return t.Store.Rows().Sendings(ctx, asked.DedupeKey)
	}
	return t.Store.Rows().ByBooking(ctx, booking, most)
}

// Mail reads everything that belongs to one row.
func (t Tracer) Mail(ctx context.Context, r delivery.Row) (Mail, error) {
	m := Mail{
		Mail: dlq.View(r), Type: string(r.Type), Generation: r.Generation, Unsettled: r.Unresolved, CancelAsked: r.CancelAsked,
		Via: r.Provider, FirstClaimed: r.FirstClaimedAt, Erased: r.EventID != nil && r.Recipient == "" && string(r.Payload) == "{}",
	}
	if r.ProviderMsgID != nil {
		m.ProviderID = *r.ProviderMsgID
	}
	var err error
	m.Alerts, err = t.Store.Rows().AlertsOf(ctx, alerts.Kinds(), r.DedupeKey)
	if err != nil {
		return m, err
	}
	for i := range m.Alerts {
		m.Alerts[i].Details = logging.Mask(m.Alerts[i].Details)
	}
	m.Events, err = t.Store.Rows().MailEventsOf(ctx, r)
	if err != nil {
		return m, err
	}
	facts, err := t.Facts(ctx, r)
	if err != nil {
		return m, err
	}
	m.Provider, m.ProviderNote = t.provider(ctx, r)
	t.tell(facts, &m)
	return m, nil
}

// tell adds the facts, and the words that the support page has too.
func (t Tracer) tell(facts Facts, m *Mail) {
	r := facts.Row
	m.Facts = facts
	m.Audit = facts.Audit
	m.Reports = facts.Reports
	m.FailedAttempts = facts.Attempts
	m.DeliveredAt = facts.DeliveredAt
	m.DeliveredDespiteBounce = facts.DeliveredDespiteBounce
	answer := facts.Answer()
	m.Answer = answer.Short + ". " + answer.Text
	if answer.Tone == Bad && answer.Reply != "" {
		m.Answer += " The reason: " + logging.Mask(WithoutStage(answer.Reply))
	}
	for _, note := range answer.Notes {
		m.Answer = strings.TrimSuffix(m.Answer, ".") + ". " + note.String()
	}
	m.tone = answer.Tone
	m.policy = t.Store.PolicyOf(r.Type)
	m.Copies = copiesNote(r, m.policy)
	if stored := m.storedCopies(); stored > 1 && m.Copies != "" {
		m.Copies = fmt.Sprintf("They have it more than once: the provider's log has %d copies, because it was sent again after an attempt without a reply.", stored)
	}
	m.discarded = facts.IsDiscarded() || r.DiscardedAt != nil
}

// provider asks the provider's log. If the log does not answer, the report says so.
func (t Tracer) provider(ctx context.Context, r delivery.Row) ([]ProviderLine, string) {
	if r.Channel == contract.SMS {
		return nil, "look the provider id up in Twilio's log of messages"
	}
	if r.Provider != "" {
		return nil, "look it up at the " + r.Provider + " provider"
	}
	if t.Log == nil {
		return nil, "its log is unknown: " + Report{monolith: t.Monolith}.variable("PROVIDER_LOG_URL") + " is not set"
	}
	page, err := t.Log.Lookup(ctx, r)
	if err != nil {
		return nil, "its log did not respond: " + err.Error()
	}
	var out []ProviderLine
	for _, l := range page.Lines {
		out = append(out, ProviderLine{Event: string(l.Event), Session: l.ID, ProviderID: l.ProviderID})
	}
	if len(out) == 0 {
		return nil, "its log has no entry for the key"
	}
	return out, ""
}

func timeline(s Report) []Moment {
	var out []Moment
	add := func(at *time.Time, key, format string, args ...any) {
		if at != nil && !at.IsZero() {
			out = append(out, Moment{At: at.UTC(), Key: key, What: fmt.Sprintf(format, args...)})
		}
	}
	if s.Cancel != nil {
		add(&s.Cancel.CancelledAt, "", "cancellation of generation %d received", s.Cancel.Generation)
	}
	for _, m := range s.Mails {
		if at, ok := madeAt(m.EventID); ok {
			add(&at, m.DedupeKey, "event %s written by the booking service (by its own clock)", m.EventID)
		}
		if m.EventID == "" {
			add(&m.Created, m.DedupeKey, "tombstone created: there was no row when the cancellation came")
		} else {
			add(&m.Created, m.DedupeKey, "row created")
		}
		for _, step := range m.Facts.Steps() {
			if step.Reply != "" {
				step.Text += " [" + logging.Mask(WithoutStage(step.Reply)) + "]"
			}
			add(&step.At, m.DedupeKey, "%s", step.Text)
		}
		for _, a := range m.Alerts {
			add(&a.CreatedAt, m.DedupeKey, "alert %s: %s", a.Kind, WithoutStage(a.Details))
		}
		add(m.DeliveredAt, m.DedupeKey, "delivered, reported by the provider")
		for _, r := range m.Reports {
			add(&r.ReportedAt, m.DedupeKey, "%s, reported by the provider: %s", r.Event, orNone(r.Reason))
		}
		for _, e := range m.Audit {
			add(&e.At, m.DedupeKey, "%s by %s: %s", e.Action, e.Actor, cmp.Or(e.Reason, "no reason given"))
		}
		for _, e := range m.Events {
			if e.Replayed {
				e.Type = "notice of a new sending (" + e.Type + ", replayed)"
			}
			add(&e.CreatedAt, m.DedupeKey, "%s written, event %s", e.Type, e.EventID)
			add(e.PublishedAt, m.DedupeKey, "%s published", e.Type)
		}
	}
	slices.SortStableFunc(out, func(a, b Moment) int { return a.At.Compare(b.At) })
	return out
}

// madeAt reads the time in a UUIDv7.
func madeAt(event string) (time.Time, bool) {
	id, err := uuid.Parse(event)
	if err != nil {
		return time.Time{}, false
	}
	if version := id[6] >> 4; version != 7 {
		return time.Time{}, false
	}
	var ms int64
	for _, b := range id[:6] {
		ms = ms<<8 | int64(b)
	}
	return time.UnixMilli(ms), true
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}
