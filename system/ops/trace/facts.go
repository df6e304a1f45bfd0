package trace

import (
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/delivery/holds"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/logging"
)

// Facts are what is known about a message. Their methods say in plain words what happened to it, for each screen of the
// support page and for the command trace, so that these agree. The texts hold nothing that a server wrote: replies stand
// apart, for the caller to redact.
type Facts struct {
	Row                    delivery.Row
	Attempts               []Attempt
	Audit                  []dlq.Entry
	Reports                []resendhook.Report
	DeliveredAt            *time.Time
	DeliveredDespiteBounce bool
	Holds                  []holds.Summary

	cancellation holds.Cancellation
	parked       []ParkedEvent // about its booking or its request
	pause        string        // why its lane waits
}

// IsCancelled reports that a cancellation was received, be it stored or held. The message then cannot be sent.
func (m Facts) IsCancelled() bool {
	return m.cancellation == holds.Stored || m.cancellation == holds.Held
}

// Facts reads all that decides what is said about a row.
func (t Tracer) Facts(ctx context.Context, r delivery.Row) (m Facts, err error) {
	m.Row = r
	if t.Pause != nil {
		m.pause = t.Pause(r.Type)
	}
	m.Audit, err = t.Audit.Of(ctx, r.ID)
	if err != nil {
		return m, err
	}
	m.Attempts, err = attemptsOf(ctx, t.Audit.DB, r.ID)
	if err != nil {
		return m, err
	}
	if err = t.addReports(ctx, &m); err != nil {
		return m, err
	}
	if err = t.addCancellation(ctx, &m); err != nil {
		return m, err
	}
	m.parked, err = t.parkedAbout(ctx, r)
	return m, err
}

func (t Tracer) addReports(ctx context.Context, m *Facts) (err error) {
	m.Reports, err = t.Reports.Of(ctx, m.Row.ID)
	if err != nil {
		return err
	}
	for i, report := range m.Reports {
		m.Reports[i].Reason = logging.Mask(report.Reason)
	}
	delivered, err := copies.Of(ctx, t.Reports.DB, m.Row.ID)
	m.DeliveredAt = delivered.ReportedAt
	m.DeliveredDespiteBounce = delivered.DespiteBounce
	return err
}

func (t Tracer) addCancellation(ctx context.Context, m *Facts) (err error) {
	m.cancellation, err = holds.Received(ctx, t.Audit.DB, m.Row)
	if m.IsCancelled() {
		m.Holds, err = holds.OfRow(ctx, t.Audit.DB, m.Row)
	}
	return err
}

// mostParked limits the parked events that are told of one key or booking.
const mostParked = 5

// parkedAbout returns the events that name the row's key or its booking.
func (t Tracer) parkedAbout(ctx context.Context, r delivery.Row) (all []ParkedEvent, err error) {
	if r.CampaignID != nil { // no event asks for it
		return nil, nil
	}
	firstKey, _, _ := strings.Cut(r.DedupeKey, again)
	for _, name := range []string{firstKey, r.BookingID} {
		if name == "" {
			continue
		}
		events, err := t.Parked(ctx, Query{Text: name}, mostParked)
		if err != nil {
			return nil, err
		}
		for _, e := range events {
			if !slices.ContainsFunc(all, func(other ParkedEvent) bool { return other.ID == e.ID }) {
				all = append(all, e)
			}
		}
	}
	return all, nil
}
