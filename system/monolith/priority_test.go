package monolith

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// overtakers store a backlog, and then the email that must go first, whose key they return.
var overtakers = map[string]func(s *shop, backlog int) string{
	"urgent request before orders": func(s *shop, backlog int) string {
		s.placeMany(backlog)
		s.request("code", `,"urgent":true`, http.StatusCreated)
		return "request:code"
	},
	"order before other requests": func(s *shop, backlog int) string {
		for i := range backlog {
			s.request(fmt.Sprint("invoice", i), "", http.StatusCreated)
		}
		s.order("o1", "ann")
		return "ticket:o1"
	},
}

// firstClaimed waits for an email to arrive. Only the first claim is certain, because a slow attempt lets others run in parallel.
func (s *shop) firstClaimed() string {
	s.t.Helper()
	s.eventually("an email is sent", func() bool { return s.mail.Totals().Stored > 0 })
	return one[string](s, `SELECT dedupe_key FROM notifications ORDER BY first_claimed_at LIMIT 1`)
}

// As after a restart, one read finds all emails. The worker starts the first one before the lane has the last one.
func TestPriorityAmongEmailsOfOneRead(t *testing.T) {
	t.Parallel()
	for name, store := range overtakers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "WORKERS": "1", "POLL": "1h"})
			require.NoError(t, s.loop.Pause(t.Context()))
			want := store(s.run(), 60)
			s.loop.Resume()
			require.Equal(t, want, s.firstClaimed())
		})
	}
}

func TestPriorityAmongEmailsThatWaitForAConnection(t *testing.T) {
	t.Parallel()
	for name, store := range overtakers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const backlog = 5
			vars := map[string]string{"TEMPLATES": resetTemplate(t), "WORKERS": "1", "SEND_DEADLINE": "1h", "LEASE": "2h"}
			s := startShop(t, vars, smtp.On(smtp.StageConnect, smtp.HoldUntilReleased))
			want := store(s, backlog)
			// The loop counts this email only after the lane has all earlier ones.
			s.request("last", "", http.StatusCreated)
			s.eventually("the emails wait for the greeting", func() bool { return s.loop.Emails() == backlog+2 && len(s.mail.Holds()) > 0 })
			s.mail.ClearRules()
			s.mail.ReleaseAll()
			require.Equal(t, want, s.firstClaimed())
		})
	}
}

func TestAReceiptPassesMoreRemindersThanTheWindowHas(t *testing.T) {
	t.Parallel()
	const window = 1 + 1 + 32 // the worker, the slow attempt and the spare rows
	vars := map[string]string{"TEMPLATES": resetTemplate(t), "WORKERS": "1", "SLOW_SENDS": "1", "SEND_DEADLINE": "1h", "LEASE": "2h"}
	s := startShop(t, vars, smtp.On(smtp.StageConnect, smtp.HoldUntilReleased))
	for i := range 2 * window {
		s.request(fmt.Sprint("reminder", i), `,"send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
	}
	s.exec(`UPDATE notifications SET send_after = now()`)
	s.eventually("the window is full", func() bool { return s.loop.Emails() == window && len(s.mail.Holds()) > 0 })
	s.request("receipt", "", http.StatusCreated)
	s.request("last", "", http.StatusCreated) // the loop counts it only after the lane has the receipt
	s.eventually("the receipts are in the lane", func() bool { return s.loop.Emails() == window+2 })
	s.mail.ClearRules()
	s.mail.ReleaseAll()
	require.Equal(t, "request:receipt", s.firstClaimed())
}
