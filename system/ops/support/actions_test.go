package support

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/httpserver"
)

func TestActionIsDoneOnceAndAudited(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for i, c := range []struct {
		from     delivery.Status
		do, risk string
		timeline string
	}{
		{delivery.Dead, "replay", "No duplicate is expected", "olga replayed it. Reason: they called"},
		{delivery.Dead, "discard", "nothing is sent", "olga discarded it. Reason: they called"},
		{delivery.Sent, "send-again", "Expect a duplicate", "Other sendings Not yet"},
		{delivery.Unknown, "send-again", "may cause a duplicate", "Other sendings Not yet"},
		{delivery.Unknown, "found", "nothing is sent", "olga recorded that it arrived"},
		{delivery.Unknown, "discard-unknown", "nothing is sent", "olga discarded it"},
	} {
		key := fmt.Sprint("ticket:", i)
		s.add(key, "anna@example.test", "")
		s.attempt(key, c.from, "")
		before := s.open(key)
		require.Contains(t, before.text(), c.risk)
		form, statuses := s.form(before, c.do), make([]int, 3)
		var clicks sync.WaitGroup
		for i := range statuses {
			clicks.Go(func() { statuses[i] = s.do("message", form).status })
		}
		clicks.Wait()
		require.ElementsMatch(t, []int{http.StatusOK, http.StatusConflict, http.StatusConflict}, statuses, c)
		require.Equal(t, i+1, s.count(`SELECT count(*) FROM dlq_audit WHERE actor = 'olga' AND reason = 'they called'`), c)
		require.Contains(t, s.open(key).text(), c.timeline)
	}
	require.Equal(t, 2, s.count(`SELECT count(*) FROM notifications WHERE dedupe_key LIKE '%:resend:%'`))
}

// In each case, the command line would do it again.
func TestStalePageSendsNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	refused := func(form url.Values) {
		t.Helper()
		require.Equal(t, http.StatusConflict, s.do("message", form).status)
		require.Zero(t, s.count(`SELECT count(*) FROM notifications WHERE status = 'PENDING'`))
	}
	s.add("ticket:1", "anna@example.test", "")
	s.attempt("ticket:1", delivery.Unknown, "")
	form := s.form(s.open("ticket:1"), "send-again")
	require.Equal(t, http.StatusOK, s.do("message", form).status)
	s.attempt("ticket:1:resend:1", delivery.Sent, "")
	refused(form)
	require.Equal(t, []string{"Sent"}, s.open("ticket:1").all(`<h1>(.*)</h1>`), "the copy answers for the first")

	form = s.form(s.open("ticket:1"), "send-again")
	s.do("message", s.form(s.open("ticket:1"), "found"))
	refused(form)

	s.add("ticket:2", "anna@example.test", "")
	s.attempt("ticket:2", delivery.Dead, "")
	form = s.form(s.open("ticket:2"), "replay")
	s.do("message", s.form(s.open("ticket:2"), "discard"))
	refused(form)

	form = s.form(s.open("ticket:2"), "replay")
	form.Set("shown", fmt.Sprint(time.Now().Add(-2*formLifetime).Unix()))
	refused(form)
}

func TestOnlyAnOperatorOnThePageCanAct(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:1", "anna@example.test", "")
	s.attempt("ticket:1", delivery.Dead, "")
	require.NoError(t, parked.Park(t.Context(), s.db, parked.Event{Topic: "t"}))
	for page, link := range map[string]string{"message": "message?key=ticket:1", "parked": "parked"} {
		form := s.form(s.get(link), "replay")
		require.Empty(t, s.as(readToken).get(link).actions())
		require.Equal(t, http.StatusForbidden, s.as(readToken).do(page, form).status)
		require.Equal(t, http.StatusForbidden, s.do(page, form, "Sec-Fetch-Site", "same-site").status)
		require.Equal(t, http.StatusForbidden, s.do(page, form, "Origin", "http://other.test").status)
		s.do(page+"?"+form.Encode(), nil)
		for _, token := range []string{"", "wrong", sendToken} {
			r := s.as(token).do(link, nil)
			require.Equal(t, http.StatusUnauthorized, r.status)
			require.Contains(t, r.header.Get("WWW-Authenticate"), "Basic")
			require.Equal(t, http.StatusUnauthorized, s.as(token).do(page, form).status)
		}
		for _, field := range []string{"why", "actor", "do", "target"} {
			incomplete := s.form(s.get(link), "replay")
			incomplete.Set(field, "")
			require.Equal(t, http.StatusBadRequest, s.do(page, incomplete).status, field)
		}
	}
	require.Zero(t, s.count(`SELECT (SELECT count(*) FROM dlq_audit) + (SELECT count(decided_at) FROM parked_events)`))

	for _, form := range []url.Values{nil, {}} { // the routes for programs
		require.Equal(t, http.StatusUnauthorized, s.do("/admin/dlq", form).status, "a browser adds basic authentication by itself")
		require.Equal(t, http.StatusUnauthorized, s.do("/admin/dlq", form, "Authorization", "Bearer "+readToken).status)
		require.Equal(t, http.StatusOK, s.do("/admin/dlq", form, "Authorization", "Bearer "+operatorToken).status)
	}
}

func TestWithoutATokenOnlyThisMachineGetsThePage(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(c *Config, h *httpserver.Config) { c.ReadToken, h.Token, h.SendTokens = "", "", "" }).as("")
	require.NotContains(t, s.get("").text(), "read-only")
	require.Equal(t, http.StatusForbidden, s.do("", nil, "X-Forwarded-For", "192.0.2.1").status)
	require.Equal(t, http.StatusForbidden, s.do("message", url.Values{}, "Sec-Fetch-Site", "cross-site").status)
}

func TestBusyPageDelaysNoOtherCaller(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(_ *Config, h *httpserver.Config) { h.AtOnce = 1 })
	tx, err := s.db.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `LOCK notifications`)
	require.NoError(t, err)
	statuses := make(chan int, 5)
	for range cap(statuses) {
		go func() { statuses <- s.do("?q=b1", nil).status }()
	}
	require.Equal(t, http.StatusServiceUnavailable, <-statuses)
	require.Equal(t, http.StatusOK, s.do("/admin/dlq", nil, "Authorization", "Bearer "+operatorToken).status)
	require.NoError(t, tx.Rollback(t.Context()))
	for range cap(statuses) - 1 {
		require.Equal(t, http.StatusOK, <-statuses)
	}
}

func TestParkedEventIsDecidedOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(c *Config, _ *httpserver.Config) {
		c.Parked.Handle = func(_ context.Context, r *kgo.Record) error { return errors.New("invalid value " + string(r.Value)) }
	})
	require.NoError(t, parked.Park(t.Context(), s.db, parked.Event{Topic: "t", Body: []byte("zebra"), BookingID: "b1", Generation: 1}))
	list := s.get("parked")
	require.Contains(t, list.text(), "This sends the waiting messages of booking b1")
	failed := s.do("parked", s.form(list, "replay"))
	require.Equal(t, http.StatusConflict, failed.status)
	require.Contains(t, failed.text(), "Event 1 stays parked: invalid value […]")
	require.Equal(t, http.StatusOK, s.do("parked", s.form(list, "discard")).status)
	require.Equal(t, http.StatusConflict, s.do("parked", s.form(list, "replay")).status)
	require.Equal(t, 1, s.count(`SELECT count(*) FROM parked_events WHERE decision = 'discarded' AND actor = 'olga' AND why = 'they called'`))
}
