package delivery

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
)

// NewRequest is a valid request that is to be stored.
type NewRequest struct {
	Request contract.Request
	// Expired makes its row EXPIRED from the start.
	Expired bool
	// Scheduled is set if its send_after was ahead when it was made. Only a time that has passed since needs it.
	Scheduled bool
	// OccurredAt is [NewRow.OccurredAt].
	OccurredAt time.Time
	// WantsState asks for [Requested.State].
	WantsState bool
}

// Prepared has the first two arguments of the SQL function store_requests. Programs that were built with package send
// pass them to later releases, so a member may be added, and none changed.
type Prepared struct {
	// JSON is an array of the SQL type prepared_request.
	JSON string
	// Contents has the bytes of all attachments.
	Contents [][]byte
}

type preparedRequest struct {
	ID          uuid.UUID              `json:"id"`
	DedupeKey   string                 `json:"dedupe_key"`
	Digest      string                 `json:"digest"`
	Reference   string                 `json:"reference,omitempty"`
	BookingID   string                 `json:"booking_id,omitempty"`
	Generation  int                    `json:"generation,omitempty"`
	Type        contract.MailType      `json:"type"`
	Channel     contract.Channel       `json:"channel"`
	Recipient   string                 `json:"recipient"`
	Payload     contract.StoredPayload `json:"payload"`
	Attachments []preparedAttachment   `json:"attachments,omitempty"`
	SendAfter   *time.Time             `json:"send_after,omitempty"`
	ExpiresAt   *time.Time             `json:"expires_at,omitempty"`
	Stale       bool                   `json:"stale,omitempty"`
	Scheduled   bool                   `json:"scheduled,omitempty"`
	OccurredAt  *time.Time             `json:"occurred_at,omitempty"`
	ErasureKey  *string                `json:"erasure_key,omitempty"`
	AddressHash string                 `json:"address_hash"`
}

type preparedAttachment struct {
	Filename    string `json:"filename"`
	ContentType string `json:"content_type"`
	ContentID   string `json:"content_id"`
	Content     int    `json:"content"` // its index in [Prepared.Contents], from 1
}

// Prepare encodes requests for Postgres.
func Prepare(all []NewRequest) (Prepared, error) {
	var contents [][]byte
	requests := make([]preparedRequest, len(all))
	for i, one := range all {
		request, err := one.prepare()
		if err != nil {
			return Prepared{}, fmt.Errorf("request %s: %w", one.Request.Key, err)
		}
		for _, file := range one.Request.Attachments {
			contents = append(contents, file.Content)
			request.Attachments = append(request.Attachments, preparedAttachment{
				Filename: file.Filename, ContentType: file.ContentType, ContentID: file.ContentID, Content: len(contents),
			})
		}
		requests[i] = request
	}
	encoded, err := json.Marshal(requests)
	return Prepared{JSON: string(encoded), Contents: contents}, err
}

// prepare leaves the attachments out.
func (n NewRequest) prepare() (preparedRequest, error) {
	r := n.Request
	digest, payload, err := r.Stored()
	if err != nil {
		return preparedRequest{}, err
	}
	recipient := address.Trim(r.To)
	prepared := preparedRequest{
		ID: uuid.NewV7(), DedupeKey: contract.RequestKey(r.Key), Digest: `\x` + hex.EncodeToString(digest), Reference: r.Reference,
		BookingID: r.BookingID, Generation: r.Generation, Type: r.Type(), Channel: r.Type().Channel(),
		Recipient: recipient, AddressHash: address.Hash(address.Canonical(recipient)), Payload: payload,
		SendAfter: forPostgres(r.SendAfter), ExpiresAt: forPostgres(r.ExpiresAt), Stale: n.Expired, Scheduled: n.Scheduled,
	}
	if !n.OccurredAt.IsZero() {
		prepared.OccurredAt = forPostgres(&n.OccurredAt)
		prepared.ErasureKey = erasureKey(recipient)
	}
	return prepared, nil
}

// forPostgres keeps Postgres from rounding a time up, and from refusing its zone or the year 0.
func forPostgres(t *time.Time) *time.Time {
	if t == nil {
		return nil
	}
	return new(time.UnixMicro(max(t.UnixMicro(), 0)).UTC())
}
