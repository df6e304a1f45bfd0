package booking

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery/parked"
)

func mailEvent(booking string, version int64, kind contract.MailEventType) contract.MailEvent {
	return contract.MailEvent{
		EventID: "e", EventType: kind, Schema: 1, Version: version, OccurredAt: time.Now(),
		DedupeKey: contract.TicketKey(booking, 1), BookingID: booking, Generation: 1,
	}
}

func TestTheNewestMailEventCounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	mails := Mails{Pool: f.pool}
	b := Booking{ID: "b1", Generation: 1, Status: Cancelled}
	told := []contract.MailEvent{
		mailEvent("b1", 3, contract.EmailFailed),
		mailEvent("b1", 6, contract.EmailSent),
		mailEvent("b1", 6, contract.EmailCancelTooLate),
	}
	rapid.Check(t, func(t *rapid.T) {
		told, want := told, MailTooLate
		if rapid.Bool().Draw(t, "it came back") {
			told, want = append(told[:len(told):len(told)], mailEvent("b1", 6, contract.EmailBounced)), MailBounced
		}
		if _, err := f.pool.Exec(context.Background(), `DELETE FROM booking_mails`); err != nil {
			t.Fatal(err)
		}
		order := append(rapid.Permutation(told).Draw(t, "order"), rapid.SliceOfN(rapid.SampledFrom(told), 0, 3).Draw(t, "repeated")...)
		for batch := range slices.Chunk(order, rapid.IntRange(1, len(order)).Draw(t, "batch")) {
			if err := mails.Save(context.Background(), batch); err != nil {
				t.Fatal(err)
			}
		}
		mail, err := f.service.Mail(context.Background(), b)
		if err != nil || mail.Status != want {
			t.Fatalf("%v, %v", mail, err)
		}
	})
}

// notifyd deletes the row of an old email. A later cancellation makes a new one, whose events
// begin at version 1 again.
func TestCancellationAfterTheRetention(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id, c := range map[string]struct {
		told contract.MailEventType
		want MailStatus
	}{
		"sent": {contract.EmailSent, MailTooLate}, "failed": {contract.EmailFailed, MailCancelled}, "bounced": {contract.EmailBounced, MailBounced},
	} {
		_, _, err := f.service.Create(t.Context(), Request{ID: id, Recipient: "a@example.test"})
		require.NoError(t, err)
		for _, op := range []Op{Confirm, Cancel} {
			_, _, err = f.service.Transition(t.Context(), op, id, 0)
			require.NoError(t, err)
		}
		told := []contract.MailEvent{mailEvent(id, 3, c.told), mailEvent(id, 1, contract.EmailCancelled)}
		for _, e := range append(told, told...) { // Kafka may deliver both again
			require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), []contract.MailEvent{e}))
		}
		mail, err := f.service.Mail(t.Context(), Booking{ID: id, Generation: 1, Status: Cancelled})
		require.NoError(t, err)
		require.Equal(t, c.want, mail.Status, id)
	}
	left, err := f.service.Unanswered(t.Context(), 0)
	require.NoError(t, err)
	require.Empty(t, left)

	// A reopened booking has an email of its own.
	b, _, err := f.service.Transition(t.Context(), Reopen, "sent", 0)
	require.NoError(t, err)
	second := mailEvent("sent", 3, contract.EmailSent)
	second.DedupeKey, second.Generation = contract.TicketKey("sent", b.Generation), b.Generation
	require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), []contract.MailEvent{second, mailEvent("sent", 1, contract.EmailCancelled)}))
	mail, err := f.service.Mail(t.Context(), b)
	require.NoError(t, err)
	require.Equal(t, MailSent, mail.Status)
}

// TRAP-C2-6: what is not known is not told, and a reopened booking's email is
// another one.
func TestGetReportsTheEmailOnlyWhenItIsKnown(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := newAPI(t, f.service)
	mail := func() string {
		t.Helper()
		resp, err := http.Get(a.url + "/bookings/b1")
		require.NoError(t, err)
		status, body := read(t, resp)
		require.Equal(t, http.StatusOK, status)
		var got struct{ Mail *Mail }
		require.NoError(t, json.Unmarshal([]byte(body), &got))
		if got.Mail == nil {
			return ""
		}
		return string(got.Mail.Status)
	}
	a.post(t, "/bookings", `{"id":"b1","recipient":"a@example.test"}`)
	require.Empty(t, mail())
	a.post(t, "/bookings/b1/confirm", "")
	require.Equal(t, "pending", mail())
	a.post(t, "/bookings/b1/cancel", "")
	require.Equal(t, "pending", mail(), "cancelled is the booking; of the email nobody knows")
	require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), []contract.MailEvent{mailEvent("b1", 2, contract.EmailCancelled)}))
	require.Equal(t, "cancelled", mail())
	a.post(t, "/bookings/b1/reopen", "")
	require.Equal(t, "pending", mail())
}

// An event that nobody can read or store does not hold the partition up.
func TestMailEventsAreConsumed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "mail.events"))
	require.NoError(t, err)
	defer kafka.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("mail.events"))
	require.NoError(t, err)
	defer producer.Close()
	_, err = f.pool.Exec(t.Context(), `
CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'too many connections' USING ERRCODE = '53300'; END $$;
CREATE TRIGGER reject BEFORE INSERT ON booking_mails FOR EACH ROW WHEN (NEW.booking_id = 'always-fails') EXECUTE FUNCTION reject()`)
	require.NoError(t, err)
	values := []string{"not JSON", `{"schema":99}`}
	huge := mailEvent("huge", 3, contract.EmailSent)
	huge.Generation = 1 << 31
	for _, e := range []contract.MailEvent{huge, mailEvent("a\x00b", 3, contract.EmailSent), mailEvent("always-fails", 3, contract.EmailSent), mailEvent("b1", 3, contract.EmailSent)} {
		body, err := json.Marshal(e)
		require.NoError(t, err)
		values = append(values, string(body))
	}
	for _, value := range values {
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
	}
	m := NewMailEvents(MailEventsConfig{
		Brokers: kafka.ListenAddrs(), Topic: "mail.events", Group: "booking", Instance: "t",
		Mails: Mails{Pool: f.pool}, Log: slog.New(slog.DiscardHandler), Timeout: time.Hour,
	}, prometheus.NewRegistry())
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	testwait.Until(t, func() bool {
		mail, err := f.service.Mail(t.Context(), Booking{ID: "b1", Generation: 1, Status: Confirmed})
		return err == nil && mail.Status == MailSent
	}, "the good event is stored")
	var aside int
	testwait.Until(t, func() bool {
		err := f.pool.QueryRow(t.Context(), `SELECT count(*) FROM parked_events`).Scan(&aside)
		return err == nil && aside == len(values)-1
	}, "the other events are parked")
	stop()
	require.NoError(t, <-done)

	_, err = f.pool.Exec(t.Context(), `DROP TRIGGER reject ON booking_mails`)
	require.NoError(t, err)
	events, err := parked.List(t.Context(), f.pool, parked.Selection{})
	require.NoError(t, err)
	replayed, operator := 0, Mails{Pool: f.pool}.ParkedOperator()
	for _, e := range events {
		if operator.Replay(t.Context(), e, nil, parked.Audit{Actor: "ann", Why: "the table is repaired"}) == nil {
			replayed++
		}
	}
	require.Equal(t, 1, replayed, "the others are still malformed")
	mail, err := f.service.Mail(t.Context(), Booking{ID: "always-fails", Generation: 1, Status: Confirmed})
	require.NoError(t, err)
	require.Equal(t, MailSent, mail.Status)
}
