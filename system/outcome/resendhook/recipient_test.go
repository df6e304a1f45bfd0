package resendhook

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// deliverEvent hands over an event with the key of an email to Anna. to is JSON.
func deliverEvent(t *testing.T, status delivery.Status, eventType, to string) (*rows, *suppressed) {
	t.Helper()
	store := &rows{
		all:     map[string]*delivery.Row{"k": {DedupeKey: "k", Recipient: "Anna@Bücher.test", Status: status}},
		bounced: map[string]int{}, reports: map[string]Report{}, results: map[Result]int{},
	}
	list := &suppressed{}
	h := Handler{cfg: Config{
		Store: store, Reports: store, Count: store, Suppressions: list, Log: slog.New(slog.DiscardHandler),
		KeyOf: func(string) (string, bool) { return "k", true },
	}}
	var e event
	require.NoError(t, json.Unmarshal(fmt.Appendf(nil, `{"type":%q,"data":{"email_id":"1","to":%s}}`, eventType, to), &e))
	response := httptest.NewRecorder()
	h.handleEvent(t.Context(), response, e)
	require.Equal(t, http.StatusOK, response.Code)
	return store, list
}

func TestAnEventAboutAnotherRecipientChangesNothing(t *testing.T) {
	t.Parallel()
	for _, to := range []string{
		`["tester@x.test"]`, `"tester@x.test"`, `["joanna@bücher.test"]`, `["anna+staging@bücher.test"]`,
		`["\"anna@bücher.test\" <tester@x.test>"]`, `["Tester, T. <tester@x.test>"]`, `["a@x.test","b@x.test"]`,
	} {
		for _, status := range []delivery.Status{delivery.Unknown, delivery.Sent, delivery.Pending, delivery.Dead} {
			for eventType := range meanings {
				store, list := deliverEvent(t, status, eventType, to)
				require.Equal(t, status, store.status("k"), to)
				require.Empty(t, list.got, to)
				require.Empty(t, store.bounced, to)
				require.Empty(t, store.reports, to)
				require.Equal(t, 1, store.count(Ignored), to)
			}
		}
	}
}

func TestAnEventThatMayBeAboutTheRecipientCounts(t *testing.T) {
	t.Parallel()
	for _, to := range []string{
		`["anna@bücher.test"]`, `["ANNA@xn--bcher-kva.test"]`, `["Lee, <Anna> <anna@bücher.test>"]`, `["\"anna\"@bücher.test"]`,
		`["b@x.test","anna@bücher.test"]`, `["hidden"]`, `[]`, `null`, `{}`,
	} {
		store, list := deliverEvent(t, delivery.Unknown, "email.bounced", to)
		require.Equal(t, delivery.Sent, store.status("k"), to)
		require.NotEmpty(t, list.got, to)
	}
}
