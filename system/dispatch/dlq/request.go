package dlq

import (
	"errors"
	"fmt"

	"mailproof/internal/duration"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// ErrInvalid marks a request that must be corrected before it is repeated.
var ErrInvalid = errors.New("invalid request")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrInvalid}, args...)...)
}

// Request is what an operator asks for, on the command line or over HTTP. An
// operation ignores the fields that it does not need.
type Request struct {
	// These select dead emails; empty ones select all.
	Type      string `json:"type"`       // ticket or marketing
	Reason    string `json:"reason"`     // part of the last error, such as 451
	OlderThan string `json:"older_than"` // dead for at least this long: 90s, 10m, 24h
	Key       string `json:"key"`        // the dedupe key
	Booking   string `json:"booking"`
	// All is required for a replay or discard without a filter.
	All bool `json:"all"`
	// Limit of a list; 0 means 100.
	Limit int `json:"-"`

	DryRun bool `json:"dry_run"`
	// Attempts is how many more attempts each replayed email gets; 0 means as many
	// as a new one.
	Attempts int `json:"attempts"`
	// Rate of a replay in emails per second; 0 means no limit.
	Rate float64 `json:"rate"`
	// RenderAnew forgets the rejected bytes, for emails that a bad deploy rendered.
	// No customer has a copy of a dead email. A provider that remembers the keys of
	// rejected requests would reject other bytes under the same key.
	RenderAnew bool `json:"render_anew"`

	// Note begins a second email with a line that asks its reader to ignore it if the first one arrived.
	Note bool `json:"note"`
	// To is a corrected address or number for a second email. An empty one is refused, and does not mean the old one.
	To *string `json:"to,omitempty"`

	// These go into the audit.
	Actor string `json:"actor"`
	Why   string `json:"why"`
}

func (r Request) filter() (delivery.DeadFilter, error) {
	f := delivery.DeadFilter{Reason: r.Reason, DedupeKey: r.Key, BookingID: r.Booking}
	for _, t := range contract.MailTypes() {
		if r.Type == t.Lane() || r.Type == string(t) {
			f.Type = string(t)
		}
	}
	if f.Type == "" && r.Type != "" {
		return f, invalid("type is %q, must be ticket or marketing, or another lane: transactional, urgent, sms, urgent-sms", r.Type)
	}
	if r.OlderThan == "" {
		return f, nil
	}
	d, err := duration.Parse(r.OlderThan)
	if err != nil {
		return f, invalid("older than: %v", err)
	}
	if d < 0 {
		return f, invalid("older than is %q, must not be negative", r.OlderThan)
	}
	f.OlderThan = d
	return f, nil
}

// selection returns the filter of a request that changes emails.
func (r Request) selection() (delivery.DeadFilter, error) {
	f, err := r.filter()
	if err == nil && f == (delivery.DeadFilter{}) && !r.All {
		err = invalid("no emails selected: set a filter, or set all")
	}
	return f, err
}

func (r Request) validateReplay() error {
	switch {
	case r.Attempts < 1:
		return invalid("attempts is %d, must be at least 1", r.Attempts)
	case r.Rate < 0:
		return invalid("rate is %g, must not be negative", r.Rate)
	case r.Actor == "" && !r.DryRun:
		return invalid("actor is missing: name who decides this (--actor NAME, or the field actor)")
	}
	return nil
}

func (r Request) validateAudit() error {
	if r.Actor == "" || r.Why == "" {
		return invalid("actor or why is missing: name who decides this, and the reason (--actor NAME --why TEXT, or the fields actor and why)")
	}
	return nil
}

// Report counts what a replay or a discard did with the selected emails.
type Report struct {
	Matched     int      `json:"matched"`             // DEAD and selected
	Replayed    int      `json:"replayed,omitempty"`  // got more attempts, and a confirmed wake-up message
	Discarded   int      `json:"discarded,omitempty"` // given up
	Refused     int      `json:"refused"`             // not DEAD any more, or the booking was cancelled
	Skipped     int      `json:"skipped"`             // discarded earlier
	DeadLetters Tally    `json:"dead_letters"`
	DryRun      bool     `json:"dry_run"`
	Keys        []string `json:"keys,omitempty"` // the first 20
	Hint        string   `json:"hint,omitempty"` // why a key matched nothing
}

const maxKeys = 20

// choose counts the rows and returns those to change. Rows that were discarded
// earlier are left out, unless the operator named the email.
func (r *Report) choose(rows []deadRow, named bool) []delivery.Row {
	var out []delivery.Row
	for _, row := range rows {
		r.Matched++
		if row.discarded && !named {
			r.Skipped++
			continue
		}
		if len(r.Keys) < maxKeys {
			r.Keys = append(r.Keys, row.DedupeKey)
		}
		out = append(out, row.Row)
	}
	return out
}
