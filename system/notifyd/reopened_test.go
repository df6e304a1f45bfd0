package notifyd

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/platform/httpserver"
)

// post returns the status and the body of the response to POST /notifications.
func (s bridged) post(t *testing.T, r contract.Request) (int, string) {
	t.Helper()
	server, err := httpserver.Listen(t.Context(), httpserver.Config{Addr: "127.0.0.1:0", Auth: httpserver.AuthLoopback, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	mux := http.NewServeMux()
	s.intake().requests.Routes(mux, server)
	go func() { _ = server.Run(t.Context(), mux, time.Second) }()
	body, err := json.Marshal(r)
	require.NoError(t, err)
	response, err := http.Post("http://"+server.Addr()+"/notifications", "application/json", bytes.NewReader(body))
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(text)
}

func TestOnlyARequestThatWillBeSentGets201(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	requirePost := func(key string, generation, wantStatus int, wantText string) {
		t.Helper()
		r := requestEvent(key, "b").Notification
		r.Generation = generation
		status, text := s.post(t, r)
		require.Equal(t, wantStatus, status, text)
		require.Contains(t, text, wantText)
	}
	apply := func(kind contract.EventType, generation int) {
		require.NoError(t, s.poll(recordsOf(t, bookingEvent(kind, "b", generation))...))
	}
	apply(contract.BookingConfirmed, 1)
	requirePost("first", 0, http.StatusCreated, "PENDING")
	apply(contract.BookingCancelled, 1)
	requirePost("refund", 0, http.StatusOK, "CANCELLED")

	apply(contract.BookingReopened, 2)
	requirePost("second", 0, http.StatusConflict, "at least 2")
	requirePost("second", 2, http.StatusCreated, "PENDING")
	requirePost("late", 1, http.StatusOK, "CANCELLED")
	requirePost("first", 0, http.StatusOK, "CANCELLED")

	s.texts(t, `DELETE FROM notifications`)
	requirePost("after-the-retention", 0, http.StatusConflict, "at least 2")
	apply(contract.BookingCancelled, 2)
	requirePost("cancelled-again", 0, http.StatusOK, "CANCELLED")
}

func TestAnEventWithoutTheGenerationOfAReopenedBookingIsParked(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	require.NoError(t, s.poll(recordsOf(t, requestEvent("stored", "b"))...))
	require.NoError(t, s.poll(recordsOf(t,
		bookingEvent(contract.BookingCancelled, "b", 1), bookingEvent(contract.BookingReopened, "b", 2),
		requestEvent("stored", "b"), requestEvent("new", "b"), requestEvent("other", "c"),
	)...))
	parked := s.texts(t, `SELECT reason FROM parked_events`)
	require.Len(t, parked, 1)
	require.Contains(t, parked[0], "booking b was reopened")
	require.Equal(t, []string{"request:other", "request:stored"}, s.texts(t, `SELECT dedupe_key FROM notification_requests ORDER BY 1`))
}
