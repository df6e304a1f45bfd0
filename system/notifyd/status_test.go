package notifyd

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/intake/bridge"
)

type sending struct {
	DedupeKey string `json:"dedupe_key"`
	Status    delivery.Status
}

type requestState struct {
	sending
	SendAfter time.Time `json:"send_after"`
	Sendings  []sending
	Holds     []struct {
		Of     string
		Parked bool
	}
}

func (s invoices) state(url string) (state requestState) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.get(url)), &state))
	return state
}

// cancel returns the status of the response, or 0.
func (invoices) cancel(url string) int {
	response, err := http.Post(url+"/cancel", "application/json", nil)
	if err != nil {
		return 0
	}
	_ = response.Body.Close()
	return response.StatusCode
}

func TestStateAndCancellationCoverEverySending(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	url := s.serve()
	sendAgain := func(key string) delivery.Row {
		require.NoError(t, s.sendAgain(s.ask(key, 1, true)))
		row, err := s.store.ByKey(t.Context(), "request:"+key+":resend:1")
		require.NoError(t, err)
		return row
	}
	sendAgain("waits")
	require.Equal(t, delivery.Pending, s.state(url+"waits").Status)
	require.Equal(t, http.StatusOK, s.cancel(url+"waits"))

	second := sendAgain("k")
	require.Equal(t, delivery.Sending, s.claim(second))
	require.Equal(t, http.StatusAccepted, s.cancel(url+"k"))
	_, err := s.store.Attempts().Accepted(t.Context(), second.ID, 1, "p")
	require.NoError(t, err)
	for _, deleted := range []string{"", "request:k", "request:k:resend:1"} { // as retention does
		s.exec(`DELETE FROM notifications WHERE dedupe_key = '` + deleted + `'`)
		state := s.state(url + "k")
		require.Equal(t, sending{"request:k", delivery.Sent}, state.sending, deleted)
		require.Equal(t, []sending{{"request:k", delivery.Expired}, {second.DedupeKey, delivery.Sent}}, state.Sendings, deleted)
		require.Equal(t, http.StatusConflict, s.cancel(url+"k"), deleted)
	}
}

func TestStateIsThatOfASendingThatHasNotBounced(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	url := s.serve() + "k"
	send := func(row delivery.Row) {
		require.Equal(t, delivery.Sending, s.claim(row))
		_, err := s.store.Attempts().Accepted(t.Context(), row.ID, 1, "p")
		require.NoError(t, err)
	}
	sendAgain := func(first delivery.Row, n string) delivery.Row {
		require.NoError(t, s.sendAgain(first))
		row, err := s.store.ByKey(t.Context(), first.DedupeKey+":resend:"+n)
		require.NoError(t, err)
		return row
	}
	bounce := func(row delivery.Row) {
		s.exec(`INSERT INTO provider_reports VALUES ('` + row.ID.String() + `', 'bounced', '', '')`)
	}
	first := s.ask("k", 1, false)
	send(first)
	bounce(first)
	second := sendAgain(first, "1")
	require.Equal(t, delivery.Pending, s.state(url).Status)
	send(second)
	third := sendAgain(first, "2")
	send(third)
	bounce(third)
	var state struct {
		Status  delivery.Status
		Reports []any `json:"provider_reports"`
	}
	require.NoError(t, json.Unmarshal([]byte(s.get(url)), &state))
	require.Equal(t, delivery.Sent, state.Status)
	require.Empty(t, state.Reports, "the second sending has arrived")
}

func TestStateOfAHeldReminderHasItsOwnTimeAndTheHold(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	url, at := s.serve()+"k", time.Now().Add(time.Hour).UTC().Truncate(time.Second)
	_, err := s.store.Requests().Request(t.Context(), contract.Request{Key: "k", To: "a@example.test", Template: "invoice", BookingID: "b1", SendAfter: &at}, false)
	require.NoError(t, err)
	s.parkCancellation("b1")
	state := s.state(url)
	require.Equal(t, at, state.SendAfter)
	require.Len(t, state.Holds, 1)
	require.Equal(t, "booking:b1", state.Holds[0].Of)
	require.True(t, state.Holds[0].Parked)

	s.exec(`UPDATE notifications SET send_after = '2200-01-01Z'`) // as an earlier release does
	require.Equal(t, at, s.state(url).SendAfter)
	s.output("parked", "discard", "--all", "--why", "a mistake")
	require.Equal(t, requestState{sending: sending{"request:k", delivery.Pending}, SendAfter: at}, s.state(url))
	require.Zero(t, s.count(`notifications WHERE send_after > '2100-01-01Z'`))
}

func TestCancellationsThatWaitForALockAreAcceptedAndFinishedLater(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	url, row, other := s.serve(), s.ask("k", 1, false), s.ask("other", 1, false)
	conn, err := s.pool.Acquire(t.Context())
	require.NoError(t, err)
	locker := conn.Hijack()
	defer func() { _ = locker.Close(context.Background()) }()
	_, err = locker.Exec(t.Context(), `BEGIN; SELECT FROM notification_requests WHERE dedupe_key = 'request:k' FOR UPDATE`)
	require.NoError(t, err)

	require.Equal(t, http.StatusAccepted, s.cancel(url+"k"))
	require.Equal(t, delivery.Pending, s.claim(row))
	require.Equal(t, delivery.Sending, s.claim(other))
	require.Contains(t, s.get(url+"k"), `"cancel_requested":true`)

	var repeats sync.WaitGroup
	for range 6 { // each ends while the row is locked
		repeats.Go(func() { s.cancel(url + "k") })
	}
	repeats.Wait()
	require.NoError(t, locker.Close(t.Context()))
	s.exec(`UPDATE cancellation_holds SET created_at = now() - interval '1 hour'`)
	require.Eventually(t, func() bool { return s.intake().requests.FinishCancellations(t.Context()) == nil }, time.Minute, time.Millisecond)
	require.Equal(t, delivery.Cancelled, s.state(url+"k").Status)
}

func TestCancellationThatOnlyAHeaderNamesIsShownAsOne(t *testing.T) {
	t.Parallel()
	corrected := filepath.Join(t.TempDir(), "event.json")
	require.NoError(t, os.WriteFile(corrected, []byte(`{"event_type":"NotificationCancelled","version":1,"notification":{"key":"another"}}`), 0o600))
	for _, decision := range [][]string{{"parked", "discard", "1", "--why=garbage"}, {"parked", "replay", "1", "--body", corrected}} {
		s := newInvoices(t)
		s.alerts = alerts.New(s.store.Incidents(), s.log, s.metrics, "")
		row := s.ask("k", 1, false)
		record := &kgo.Record{
			Topic: "t", Key: []byte("k"), Value: []byte(`{"version":1,"notif`),
			Headers: []kgo.RecordHeader{{Key: "event_type", Value: []byte("NotificationCancelled")}},
		}
		require.NoError(t, s.intake().holdCancelled(t.Context(), []*kgo.Record{record}))
		require.NoError(t, bridge.New(s.intake().bridgeConfig(s.pool, s.store, s.intake().requests)).Handle(t.Context(), []*kgo.Record{record}))
		require.Contains(t, s.output("parked", "list"), "request k")
		require.Equal(t, 1, s.count(`alerts WHERE details LIKE '%request k%'`))

		out := &firstWrite{before: func() { require.Equal(t, delivery.Pending, s.claim(row), "it says so first") }}
		require.NoError(t, s.command(out, decision...))
		require.Regexp(t, "^.*request k.* sent", out.String())
		require.Equal(t, delivery.Sending, s.claim(row))
		require.Error(t, s.command(io.Discard, "parked", "show", "1"), "it is decided")
	}
}
