package faults

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestTheLogHidesOnlyAttemptsThatHaveJustEnded(t *testing.T) {
	t.Parallel()
	old, running := `{"event":"stored","at":-9000000000}`+"\n", `{"event":"running"}`+"\n"
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Log-Reach", "60")
		_, _ = fmt.Fprintf(w, "%s%s{\"event\":\"closed\",\"at\":%d}\n", old, running, evidence.Now()+int64(time.Hour))
	}))
	defer source.Close()
	log, err := StartProviderLog(source.URL)
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	_, body, err := request(t.Context(), http.MethodGet, log.URL, http.Header{}, nil)
	require.NoError(t, err)
	require.Equal(t, old+running, string(body))

	log.failing.Add(1)
	for range brokenAnswers {
		resp, body, err := request(t.Context(), http.MethodGet, log.URL, http.Header{}, nil)
		require.False(t, err == nil && resp.StatusCode == http.StatusOK && len(body) == 0 && resp.Header.Get("Log-Reach") != "", "this proves absence")
		require.NotContains(t, string(body), "stored")
	}
}

func TestTheLogCountsWhoAsksBeforeItsRetryAfter(t *testing.T) {
	t.Parallel()
	source := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer source.Close()
	log, err := StartProviderLog(source.URL)
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	ask := func(from string) int {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		log.answer(w, r)
		return w.Code
	}
	log.failing.Add(1)
	log.failed.Store(-1)
	require.Equal(t, http.StatusTooManyRequests, ask("told"))
	_, waits := log.waits.Swap("told", time.Now().Add(time.Hour)) // so that a slow machine is early too
	require.True(t, waits)
	log.waits.Store("waited", time.Now())
	ask("another")
	ask("waited")
	require.Zero(t, log.early.Load())
	ask("told")
	require.EqualValues(t, 1, log.early.Load())
}

func TestAWebhookIsRepeatedUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	got, answers := make(chan string, 3), make(chan int, 3)
	for _, status := range []int{http.StatusUnauthorized, http.StatusServiceUnavailable, http.StatusOK} {
		answers <- status
	}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- r.Header.Get("Svix-Signature") + " " + string(body)
		w.WriteHeader(<-answers)
	}))
	defer receiver.Close()
	h, err := StartWebhooks(nil, func() []string { return []string{receiver.URL} })
	require.NoError(t, err)
	defer func() { require.NoError(t, h.Close()) }()
	h.forging.Add(1)
	resp, _, err := request(t.Context(), http.MethodPost, h.URL, http.Header{"Svix-Signature": {"v1"}}, []byte(`"email.delivered"`))
	require.NoError(t, err)
	require.Equal(t, http.StatusAccepted, resp.StatusCode)
	require.Equal(t, []string{`v1 "email.bounced"`, `v1 "email.delivered"`, `v1 "email.delivered"`}, []string{<-got, <-got, <-got})
}
