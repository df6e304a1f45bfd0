package support

import (
	"fmt"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/retention"
)

func (s site) cancel(booking string) {
	s.t.Helper()
	_, err := s.store.Intake().Cancel(s.t.Context(), delivery.CancelRequest{BookingID: booking, DedupeKey: "ticket:" + booking, Generation: 1})
	require.NoError(s.t, err)
}

func (s site) erase(addresses ...string) {
	s.t.Helper()
	person, err := retention.NewPerson(addresses)
	require.NoError(s.t, err)
	_, err = retention.Erase(s.t.Context(), s.db, s.store, person, retention.EraseOptions{})
	require.NoError(s.t, err)
}

func (s site) park(key, body string) {
	s.t.Helper()
	require.NoError(s.t, parked.Park(s.t.Context(), s.db, parked.Event{Topic: "t", Key: []byte(key), Body: []byte(body), Reason: "undecodable"}))
}

func TestSearchFindsAMessageWhoseCancellationCameFirst(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	s.cancel("b1")
	require.Contains(t, s.search("b1").text(), "no request for it is on record")
	s.add("ticket:b1", "anna@example.test", "")
	for _, r := range []response{s.search("Anna@example.test"), s.open("ticket:b1")} {
		require.Contains(t, r.text(), "It was cancelled before it was sent.")
		require.NotContains(t, r.text(), "may have been sent")
	}

	s.cancel("old")
	_, err := s.store.Intake().Insert(ctx, []delivery.NewRow{{
		DedupeKey: "ticket:old", BookingID: "old", EventID: "old", Type: contract.TicketConfirmation, Channel: contract.Email,
		Recipient: "bob@example.test", Generation: 1, Stale: true,
	}})
	require.NoError(t, err)
	require.Contains(t, s.search("bob@example.test").text(), "may have been sent")

	for _, r := range []contract.Request{
		{Key: "invoice", To: "carl@example.test", Template: "invoice"},
		{Key: "code", To: "+4915112345678", Template: "code", Channel: contract.SMS},
	} {
		_, err = s.store.Requests().CancelRequested(ctx, r.Key)
		require.NoError(t, err)
		_, err = s.store.Requests().Request(ctx, r, false)
		require.NoError(t, err)
		require.Equal(t, []string{"request:" + r.Key}, s.search(r.To).keys())
	}
}

func TestSearchAndErasureFindAnAddressHoweverItWasStored(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var keys []string
	for i, recipient := range []string{"zoë@example.test.", "Zoë@example.test/", "Zoë <zoë@example.test>", "'zoë@example.test'", "zoë @example.test"} {
		keys = append(keys, fmt.Sprint("ticket:b", i))
		s.add(keys[i], recipient, "")
	}
	s.add("ticket:other", "Chloë <chlozoë@example.test>", "")
	require.ElementsMatch(t, keys, s.search("zoë@example.test").keys())

	s.erase("zoë@example.test")
	var left []string
	require.NoError(t, s.db.QueryRow(t.Context(), `SELECT array_agg(dedupe_key) FROM notifications WHERE recipient <> ''`).Scan(&left))
	require.Equal(t, []string{"ticket:other"}, left)
}

func TestSearchFindsAParkedEvent(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for i, c := range []struct {
		body         string
		finds, other []string
	}{
		{
			`{"version":9,"booking_id":"O-12","dedupe_key":"ticket:O-12","data":{"recipient":"Anna@Example.test","phone":"+4915112345678"}}`,
			[]string{"anna@example.test", "Anna <ANNA@example.test>,", "O-12", "ticket:O-12", "+49 151 12345678", "0151 12345678"},
			[]string{"hanna@example.test", "nna@example.test", "O-1", "+44 151 12345678"},
		},
		{`{"notification": {"key": "invoice-7", "to": "bob@example.test"`, []string{"bob@example.test", "invoice-7", "request:invoice-7"}, nil},
		{"\xff\x00" + `{"recipient":"jörg@bücher.test"}`, []string{"JÖRG@xn--bcher-kva.test"}, nil},
		{`{"recipient":"bj\u00F6rn@example.test"}`, []string{"björn@example.test"}, nil},
		{`{"recipient":"Carl \u003ccarl@example.test\u003e"}`, []string{"carl@example.test"}, nil},
		{`{"recipient":"@"}`, []string{"@"}, nil},
	} {
		s.park("", c.body)
		for _, typed := range c.finds {
			require.Equal(t, []string{fmt.Sprint(i + 1)}, s.search(typed).all(`parked event (\d+)`), typed)
		}
		for _, typed := range c.other {
			require.Contains(t, s.search(typed).text(), "No message found", typed)
		}
	}
}

func TestADiscardedEventShowsWhoDiscardedIt(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.park("b1", `{"data":{"recipient":"anna@example.test"}}`)
	s.park("b2", `{"data":{"recipient":"bob@example.test"}}`)
	s.do("parked", s.form(s.get("parked"), "discard"))
	s.do("parked", s.form(s.get("parked"), "replay"))
	for _, typed := range []string{"b1", "anna@example.test"} {
		text := s.search(typed).text()
		require.Contains(t, text, "olga discarded it on")
		require.NotContains(t, text, "waits for an operator")
	}
	require.NotContains(t, s.search("b2").text(), "An event about this")
}

func TestAnErasedPersonStaysUnfindable(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const anna, phone = "anna@example.test", "+4915112345678"
	_, err := s.store.Suppressions().Suppress(t.Context(), delivery.ReasonUnsubscribed, anna) // the erasure does not replace this reason
	require.NoError(t, err)
	for booking, named := range map[string]string{"b3": "", "b5": phone} {
		_, err = s.store.Intake().Cancel(t.Context(), delivery.CancelRequest{
			BookingID: booking, DedupeKey: "sms:" + booking, Generation: 1, Type: contract.TextMessage, Channel: contract.SMS, Recipient: named,
		})
		require.NoError(t, err)
	}
	s.cancel("b1")
	s.cancel("b2")
	arrive := func() {
		s.add("ticket:b1", anna, "")
		s.add("sms:b3", phone, "")
		s.park("b4", `{"recipient":"`+anna+`","phone":"`+phone+`"}`)
	}
	arrive()
	for _, typed := range []string{anna, phone} {
		require.Regexp(t, "parked event.*cancelled before it was sent", s.search(typed).text())
	}
	s.erase(anna, phone)
	arrive()
	s.add("ticket:b2", anna, "")
	s.add("sms:b5", phone, "")
	for _, typed := range []string{anna, phone} {
		require.Contains(t, s.search(typed).text(), "No message found")
	}
	require.Zero(t, s.count(`SELECT count(*) FROM notifications WHERE recipient <> ''`))
}

func TestAnAddressMayBePastedWithItsNameOrPunctuation(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test", "")
	s.add("ticket:b2", "o'anna+x@example.test", "")
	for _, form := range []string{
		"%s.", "%s,", "%s;", "%s!", "%s?", "(%s)", "[%s]", "<%s>.", `"%s"`, "'%s'", "`%s`", "**%s**", "„%s“", "‘%s’", "Sent, Anna <%s>",
		`"Sent, Anna" <%s>;`, "bob@example.test <%s>", "Anna Sent %s", "%s (Anna)", "To: %s", "to:%s", "Anna [mailto:%s]", "MAILTO:%s?subject=Hi",
	} {
		require.Equal(t, []string{"ticket:b1"}, s.search(fmt.Sprintf(form, "anna@example.test")).keys(), form)
		require.Equal(t, []string{"ticket:b2"}, s.search(fmt.Sprintf(form, "o'anna+x@example.test")).keys(), form)
	}
	require.Contains(t, s.search("Bob <bob@example.test>").text(), "Searched for the address bob@example.test")
}

func TestAnEmptyResultGivesOnlyHints(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:O-12", "anna@example.test", "")
	text := s.search("o-12").text()
	require.Contains(t, text, "capitals matter")
	require.NotContains(t, text, "has not been asked")
}

func TestDiscardDoesNotClaimToBeFinal(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for key, ends := range map[string]delivery.Status{"ticket:dead": delivery.Dead, "ticket:unknown": delivery.Unknown} {
		s.add(key, "anna@example.test", "")
		s.attempt(key, ends, "")
		require.NotContains(t, s.open(key).text(), "Closes it for good")
		require.Contains(t, s.open(key).text(), "can still send it")
	}
	require.Contains(t, s.do("message", s.form(s.open("ticket:dead"), "discard")).text(), "this overrules that decision")
}

func TestANoticeEndsWhenItIsNoLongerTrue(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const key = "ticket:b1"
	notices := func(done string) []string {
		return s.get("message?key=" + key + "&done=" + done).all(`role="status">([^<]*)`)
	}
	s.add(key, "anna@example.test", "")
	s.attempt(key, delivery.Dead, "")
	s.do("message", s.form(s.open(key), "discard"))
	require.NotEmpty(t, notices("discard"))
	s.do("message", s.form(s.open(key), "replay"))
	require.Empty(t, notices("discard"))
	require.NotEmpty(t, notices("replay"))
	s.attempt(key, delivery.Dead, "")
	require.Empty(t, notices("replay"))

	s.do("message", s.form(s.open(key), "replay"))
	s.attempt(key, delivery.Sent, "")
	s.do("message", s.form(s.open(key), "send-again"))
	require.NotEmpty(t, notices("send-again"))
	s.attempt(key+":resend:1", delivery.Dead, "")
	require.Empty(t, notices("send-again"))
}

func TestAListSaysWhichTicketOfAReopenedBookingIsCancelled(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", "anna@example.test", "")
	s.attempt("ticket:b1", delivery.Sent, "")
	s.cancel("b1")
	s.add("ticket:b1:v2", "anna@example.test", "")
	s.exec(`UPDATE notifications SET generation = 2 WHERE dedupe_key = 'ticket:b1:v2'`)
	s.attempt("ticket:b1:v2", delivery.Sent, "")
	rows := s.search("b1").all(`(?s)<li>(.*?)</li>`)
	require.Len(t, rows, 2)
	require.Contains(t, rows[0], "confirmation 2 of the reopened booking b1")
	require.NotContains(t, rows[0], "cancelled")
	require.Contains(t, rows[1], "This ticket has been cancelled.")
}

// The attempt ends after the page has read the row, and before it reads the attempts.
func TestAMessageIsShownInOneState(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	s.add("ticket:b1", "anna@example.test", "")
	row, err := s.store.ByKey(ctx, "ticket:b1")
	require.NoError(t, err)
	_, err = s.store.Attempts().Claim(ctx, row.ID, uuid.New())
	require.NoError(t, err)
	tx, err := s.db.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(ctx) }()
	_, err = tx.Exec(ctx, `LOCK failed_attempts`)
	require.NoError(t, err)
	shown := make(chan response, 1)
	go func() { shown <- s.do("message?key=ticket:b1", nil) }()
	testwait.Until(t, func() bool {
		return s.count(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) > 0
	}, "the page waits for the attempts")
	_, err = s.store.On(tx).Attempts().Permanent(ctx, row.ID, row.Token+1, delivery.Refusal{Err: "permanent at rcpt: 550 User unknown"})
	require.NoError(t, err)
	require.NoError(t, tx.Commit(ctx))
	text := (<-shown).text()
	require.Contains(t, text, "Attempt 1 was rejected for good")
	require.NotContains(t, text, "is running")
}
