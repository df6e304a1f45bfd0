package delivery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestRequestsWithoutABookingHaveTheirOwnTopic(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	for _, topics := range [][]string{{"first", "second"}, {"first", ""}, {"", "second"}} {
		b.exec(`DELETE FROM outbox; DELETE FROM notifications; DELETE FROM notification_requests`)
		cfg := b.cfg
		cfg.Events, cfg.RequestEvents = topics[0], topics[1]
		b.Store = New(b.pool, cfg)

		ofBooking := invoice("r")
		ofBooking.BookingID = "b1"
		b.send(b.request(ofBooking).Row)
		row := b.request(invoice("a:1")).Row
		must(b.Attempts().Permanent(t.Context(), row.ID, b.claim(row.ID).Token, Refusal{Err: "550"}))(t)
		must(b.Resends().Replay(t.Context(), row.ID, 1))(t)
		b.send(row)
		require.NoError(t, b.Outcomes().Bounced(t.Context(), row.DedupeKey))
		b.request(invoice("c"))
		must(b.Requests().CancelRequested(t.Context(), "c"))(t)

		want := slices.DeleteFunc([]string{
			"first b1 EmailSent", "second a:1 EmailFailed a:1", "second a:1 EmailFailed a:1 true", "second a:1 EmailSent a:1",
			"second a:1 EmailBounced a:1", "second c EmailCancelled c",
		}, func(event string) bool { return !slices.Contains(topics, strings.Fields(event)[0]) })
		rows := must(b.pool.Query(t.Context(), `SELECT concat_ws(' ', topic, key, event_type, payload->>'key', payload->>'replayed') FROM outbox ORDER BY id`))(t)
		require.Equal(t, want, must(pgx.CollectRows(rows, pgx.RowTo[string]))(t))
	}
}

// The id of an event has only a part of its row's id, and these rows are made within a few milliseconds.
func TestEachRequestOfABatchHasItsOwnEvent(t *testing.T) {
	t.Parallel()
	const each = 3000
	b := eventsBench(t, AtLeastOnce)
	cfg := b.cfg
	cfg.RequestEvents = "requests"
	b.Store = New(b.pool, cfg)
	var expired []NewRequest
	var unknown []string
	for i := range each {
		expired = append(expired, NewRequest{Request: contract.Request{Key: fmt.Sprint("e", i), To: "a@example.test", Template: "t"}, Expired: true})
		unknown = append(unknown, fmt.Sprint("u", i))
	}
	must(b.Requests().RequestEach(t.Context(), expired))(t)
	must(b.Requests().CancelRequestedEach(t.Context(), unknown))(t)
	require.Equal(t, 2*each, b.number(`SELECT count(*) FROM outbox`))
}
