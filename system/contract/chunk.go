package contract

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Chunks have a queue of their own: its prefetch counts hundreds of emails, and an earlier
// release, which would read one row of each, does not consume it.
const (
	QueueChunks     = "q.notify.campaign"
	RoutingKeyChunk = "notify.campaign.email"
)

// MaxChunk is the most rows that a [Chunk] names.
const MaxChunk = 250

// Chunk is the body of one wake-up message for many marketing emails.
type Chunk struct {
	NotificationIDs []string `json:"notificationIds"`
}

// DecodeChunk reads one message's body.
func DecodeChunk(body []byte) (Chunk, error) {
	var c Chunk
	if err := json.Unmarshal(body, &c); err != nil {
		return Chunk{}, fmt.Errorf("chunk: %w", err)
	}
	if len(c.NotificationIDs) == 0 {
		return Chunk{}, errors.New("chunk: notificationIds is empty")
	}
	if len(c.NotificationIDs) > MaxChunk {
		return Chunk{}, fmt.Errorf("chunk: it has %d ids, the limit is %d", len(c.NotificationIDs), MaxChunk)
	}
	return c, nil
}
