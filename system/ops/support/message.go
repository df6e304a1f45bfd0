package support

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/failover"
	"mailproof/system/ops/trace"
)

// message is the screen of one row.
type message struct {
	summary
	Remarks  []string
	Others   []summary // the other sendings
	Timeline []moment
	Actions  []action

	Booking, Status, Lane, Provider, ProviderID string
	Attempts, AttemptLimit                      int
}

type moment struct {
	At    time.Time
	Text  string
	Reply quote
}

// Hides reports that the screen has hidden a part of a text.
func (m message) Hides() bool {
	return strings.Contains(m.ProviderID, hidden) || m.Tone == bad && strings.Contains(m.Reply.Text, hidden) ||
		slices.ContainsFunc(m.Timeline, func(t moment) bool { return strings.Contains(t.Text+t.Reply.Text, hidden) }) ||
		slices.ContainsFunc(m.Others, func(s summary) bool { return strings.Contains(s.Reply.Text, hidden) })
}

func isCopy(r delivery.Row) bool { return strings.Contains(r.DedupeKey, ":resend:") }

func unlessNoRow(err error) error {
	if errors.Is(err, delivery.ErrNoRow) {
		return nil
	}
	return err
}

// message shows one state of a message: it reads again if that has changed between its statements.
// done is the action that has led here, if any.
func (p *page) message(ctx context.Context, key, done string) (screen, error) {
	var s screen
	var shown string
	for {
		state, err := stateOf(ctx, p.db, key)
		if err != nil || state == shown {
			return s, err
		}
		s, err = p.messageIn(ctx, state, key, done)
		if err != nil {
			return s, err
		}
		shown = state
	}
}

func (p *page) messageIn(ctx context.Context, state, key, done string) (screen, error) {
	sendings, err := p.store.Rows().Sendings(ctx, key)
	i := slices.IndexFunc(sendings, func(r delivery.Row) bool { return r.DedupeKey == key })
	if i < 0 {
		return problem(http.StatusNotFound, "No message has this key", "Finished messages are deleted after "+trace.Span(p.Retention)+"."), err
	}
	r := sendings[i]
	traced, err := p.tracer.Mail(ctx, r)
	if err != nil {
		return screen{}, err
	}
	m := message{
		summary: summarise(traced.Facts), Timeline: timelineOf(r, traced), Booking: r.BookingID, Status: string(r.Status), Lane: r.Type.Lane(),
		ProviderID: identifier(traced.ProviderID, r.Payload), Attempts: r.Attempts, AttemptLimit: r.AttemptLimit,
	}
	if r.Provider != "" || p.Router != nil && r.Token > 0 && r.Channel == contract.Email {
		m.Provider = failover.Label(r.Provider)
	}
	if m.Others, err = p.summaries(ctx, slices.Delete(sendings, i, i+1)); err != nil {
		return screen{}, err
	}
	for i := range m.Others {
		m.Others[i].Notes = nil // they stand above
	}
	if err := p.addCancellation(ctx, traced.Facts, &m); err != nil {
		return screen{}, err
	}
	suppression, err := p.suppression(ctx, r.Recipient)
	m.Actions = actionsOf(r, traced, m, state)
	m.addRemarks(r, traced, suppression)
	slices.SortStableFunc(m.Timeline, func(a, b moment) int { return a.At.Compare(b.At) })
	return screen{Template: "message", Title: m.Kind, Notice: noticeOf(done, traced, m), Body: m}, err
}

// addCancellation adds to the timeline when one was received.
func (p *page) addCancellation(ctx context.Context, facts trace.Facts, m *message) error {
	r := facts.Row
	c, err := p.store.Rows().CancelOf(ctx, r.BookingID)
	if err != nil {
		return err
	}
	if c != nil && c.Generation >= r.Generation {
		text := "The cancellation of " + r.BookingID + " was received."
		if c.Generation > r.Generation { // only the time of the latest one is kept
			text = "The latest cancellation of " + r.BookingID + " was received, after the booking was reopened."
		}
		m.Timeline = append(m.Timeline, moment{At: c.CancelledAt, Text: text})
	}
	if len(facts.Holds) > 0 {
		m.Timeline = append(m.Timeline, moment{At: facts.Holds[0].Since, Text: "A cancellation was received, and put it on hold."})
	}
	return nil
}

func (m *message) addRemarks(r delivery.Row, traced trace.Mail, suppression string) {
	if traced.Copies != "" {
		m.Remarks = append(m.Remarks, traced.Copies)
	}
	if m.Tone == good && r.Channel == contract.Email {
		m.Remarks = append(m.Remarks, "If they cannot find it, check the address with them, and ask them to look in their spam folder.")
	}
	if suppression != "" {
		m.Remarks = append(m.Remarks, suppression)
	}
	hasArrived := func(s summary) bool {
		hadWrongAddress := s.To != m.To && s.Created.Before(m.Created)
		return s.Tone == good && !hadWrongAddress
	}
	if i := slices.IndexFunc(m.Others, hasArrived); i >= 0 && m.Tone != good {
		m.Remarks = append([]string{"About this sending: " + strings.Replace(m.Text, trace.AskRecipient, "", 1)}, m.Remarks...)
		m.answer = answer{Tone: good, Short: m.Others[i].Short, Text: anotherSucceeded + " " + m.Others[i].Text}
	}
}

var (
	auditVerbs = map[string]string{
		"replay": "replayed it", "discard": "discarded it", "send-again": "sent this copy", "found": "recorded that it arrived",
		"handled": "marked it as handled", "not-sent": "recorded that it had not arrived",
	}
	alertTopics = map[alerts.Kind]string{
		alerts.MailDead: "it was not delivered", alerts.MailUnknown: "its outcome is unknown", alerts.MailExpired: "it expired",
	}
	reportTexts = map[string]string{
		"bounced": "It bounced.", "complained": "The recipient marked it as spam.",
		"suppressed": "The provider dropped it.", "failed": "The provider could not deliver it.",
	}
	outcomes = map[string]string{
		"EmailSent": "was sent", "EmailFailed": "failed", "EmailCancelled": "was cancelled",
		"EmailCancelTooLate": "was cancelled too late", "EmailBounced": "bounced",
	}
)

// timelineOf has the moments of the command trace, unsorted.
func timelineOf(r delivery.Row, m trace.Mail) (all []moment) {
	add := func(at *time.Time, text string, reply quote) {
		if at != nil {
			all = append(all, moment{*at, text, reply})
		}
	}
	if r.EventID != nil {
		add(&r.CreatedAt, "It was requested.", quote{})
	}
	for _, e := range m.Audit {
		text := fmt.Sprintf("%s %s.", e.Actor, cmp.Or(auditVerbs[e.Action], e.Action))
		if e.Reason != "" {
			text += " Reason: " + withoutSecrets(e.Reason, r.Payload)
		}
		add(&e.At, text, quote{})
	}
	for _, step := range m.Facts.Steps() {
		add(&step.At, step.Text, quoteOf(step.Reply, r.Payload))
	}
	for _, a := range m.Alerts {
		var reply quote
		if a.CreatedAt.Before(r.ChangedAt) && len(m.FailedAttempts) == 0 { // the row has moved on, so only the alert still has that reply
			reply = quoteOf(a.Details, r.Payload)
		}
		add(&a.CreatedAt, "Operators were alerted: "+cmp.Or(alertTopics[alerts.Kind(a.Kind)], a.Kind)+".", reply)
	}
	add(m.DeliveredAt, "The provider reported that it arrived.", quote{})
	for _, report := range m.Reports {
		add(&report.ReportedAt, cmp.Or(reportTexts[report.Event], "The provider reported: "+report.Event+"."), quoteOf(report.Reason, r.Payload))
	}
	for _, e := range m.Events {
		outcome := cmp.Or(outcomes[e.Type], "ended")
		if e.Replayed {
			outcome = "was replayed"
		}
		if e.Replayed && isCopy(r) {
			outcome = "is on its way"
		}
		add(e.PublishedAt, "Your services were told that it "+outcome+".", quote{})
	}
	return all
}
