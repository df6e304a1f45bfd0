package send

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// ErrNotFound marks a key that was neither requested nor cancelled.
var ErrNotFound = errors.New("no email has this key")

// State is what GET /notifications/{key} returns. Its [Sending] is the most successful one.
type State struct {
	Key string `json:"key"`
	Sending
	Lane            string    `json:"lane"`
	Template        string    `json:"template"`
	Reference       string    `json:"reference"`
	CancelRequested bool      `json:"cancel_requested"`
	SendAfter       time.Time `json:"send_after"`
	ExpiresAt       time.Time `json:"expires_at"`
	// Sendings is empty unless an operator has sent the email again.
	Sendings []Sending `json:"sendings"`
}

// Sending is the email, or an operator's copy of it.
type Sending struct {
	DedupeKey string `json:"dedupe_key"`
	// Status is PENDING, SENDING, FAILED, SENT, UNKNOWN, DEAD, CANCELLED or EXPIRED.
	Status          string    `json:"status"`
	Attempts        int       `json:"attempts"`
	ProviderID      string    `json:"provider_id"`
	LastError       string    `json:"last_error"`
	ProviderReports []Report  `json:"provider_reports"`
	CreatedAt       time.Time `json:"created_at"`
	ChangedAt       time.Time `json:"changed_at"`
	SentAt          time.Time `json:"sent_at"`
	// Discarded is set if an operator has given it up as UNKNOWN.
	Discarded bool `json:"discarded"`
	// Deleted is set after the retention.
	Deleted bool `json:"deleted"`
}

// Report is a bounce or a complaint.
type Report struct {
	Event      string    `json:"event"`
	ProviderID string    `json:"provider_id"`
	Reason     string    `json:"reason"`
	ReportedAt time.Time `json:"reported_at"`
}

// Status returns the state of a key, as tx sees it. It locks nothing.
// Its own errors are [ErrNotFound], [ErrInvalid] and [ErrNoMonolithd].
func Status(ctx context.Context, tx pgx.Tx, key string) (state State, err error) {
	if err := contract.CheckRequestKey(key); err != nil {
		return state, invalid(err)
	}
	encoded, err := callForOne[[]byte](ctx, tx, `SELECT mailproof.email_status($1)`, key)
	if err != nil {
		return state, err
	}
	if encoded == nil {
		return state, fmt.Errorf("send: %w: %q", ErrNotFound, key)
	}
	err = json.Unmarshal(encoded, &state)
	return state, err
}
