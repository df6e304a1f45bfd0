package reconciler

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// wrapped puts wrap, which may be nil, between a [logClient] and the network.
func wrapped(client *http.Client, wrap func(http.RoundTripper) http.RoundTripper) *http.Client {
	if polite, ok := client.Transport.(*politeTransport); ok && wrap != nil {
		polite.next = wrap(polite.Transport)
	}
	return client
}

// getJSON reads one answer of a provider's list, of at most so many bytes.
func getJSON(ctx context.Context, client *http.Client, url string, header http.Header, most int, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return errors.New("request cannot be made")
	}
	req.Header = header
	resp, err := client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(most)+1))
	switch {
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("the list returned %s", resp.Status)
	case err != nil:
		return fmt.Errorf("read the list: %w", err)
	case len(body) > most:
		return fmt.Errorf("more than %d bytes in one response of the list", most)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("the list's response is no JSON: %w", err)
	}
	return nil
}
