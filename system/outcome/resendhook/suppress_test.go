package resendhook

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

type suppressed struct {
	got string
	err error
}

func (s *suppressed) SuppressOnce(_ context.Context, _ []byte, reason delivery.SuppressionReason, key, sentTo string) error {
	s.got = string(reason) + " " + key + " " + sentTo
	return s.err
}

// The email has no row any more.
func TestHardBouncesAndComplaintsSuppress(t *testing.T) {
	t.Parallel()
	answer := func(s *suppressed, kind, bounce string) int {
		store := &rows{results: map[Result]int{}}
		h := Handler{cfg: Config{
			Store: store, Count: store, Suppressions: s, Log: slog.New(slog.DiscardHandler),
			KeyOf: func(string) (string, bool) { return "k", true },
		}}
		var e event
		require.NoError(t, json.Unmarshal([]byte(`{"type":"email.`+kind+`","data":{"email_id":"1","to":["Anna <a@x.test>"],"bounce":{"type":"`+bounce+`"}}}`), &e))
		w := httptest.NewRecorder()
		h.handleEvent(t.Context(), w, e)
		return w.Code
	}
	for _, c := range [][3]string{
		{"complained", "", "complained k a@x.test"},
		{"bounced", "Permanent", "bounced k a@x.test"},
		{"suppressed", "", "bounced k a@x.test"},
		{"bounced", "Transient", ""},
		{"bounced", "Undetermined", ""},
		{"failed", "", ""},
		{"delivered", "", ""},
	} {
		var s suppressed
		assert.Equal(t, http.StatusOK, answer(&s, c[0], c[1]), c)
		assert.Equal(t, c[2], s.got, c)
	}
	var full suppressed
	assert.Equal(t, http.StatusOK, answer(&full, "bounced", `Permanent","diagnosticCode":["smtp; 552 5.1.1 Recipient overquota"],"subType":"General`))
	assert.Empty(t, full.got, "a full mailbox")
	assert.Equal(t, http.StatusServiceUnavailable, answer(&suppressed{err: errUnavailable}, "complained", ""))
}
