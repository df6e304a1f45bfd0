package alerts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"mailproof/system/platform/logging"
	"mailproof/system/platform/terminal"
)

// postTimeout is how long the webhook may take to answer.
const postTimeout = 5 * time.Second

type webhook struct {
	url    string
	client *http.Client
}

func (w *webhook) post(ctx context.Context, a Alert, raisedAt time.Time) error {
	body, err := json.Marshal(map[string]any{
		"kind": a.Kind, "subject": terminal.Text(a.Subject), "event_id": a.EventID,
		"attempts": a.Attempts, "detail": terminal.Text(logging.Mask(a.Detail)),
		"raised_at": raisedAt.UTC().Format(time.RFC3339),
	})
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("request: %w", errors.Unwrap(err)) // without the URL, which is a secret
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true // a POST fails on a kept connection that the server closes, and is not repeated
	resp, err := w.client.Do(req)
	if err != nil {
		return fmt.Errorf("post to %s: %w", req.URL.Host, errors.Unwrap(err))
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode >= 300 {
		return fmt.Errorf("webhook returned %s", resp.Status)
	}
	return nil
}
