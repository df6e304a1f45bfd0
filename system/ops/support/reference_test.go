package support

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/resendhook"
)

func (s site) trace(asked string) trace.Report {
	s.t.Helper()
	report, err := trace.Tracer{Store: s.store, Audit: dlq.Audit{DB: s.db}, Reports: resendhook.Reports{DB: s.db}}.Of(s.t.Context(), asked)
	require.NoError(s.t, err)
	return report
}

func TestAReferenceFindsItsEmailsAlsoAfterTheRetention(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const reference = `<b>order</b>&"42"`
	s.request("receipt", typo, reference)
	s.attempt("request:receipt", delivery.Sent, "")
	require.NoError(t, s.sendAgain("request:receipt", new(corrected)))
	s.request("reminder", typo, reference)
	_, err := s.store.Requests().CancelRequested(t.Context(), "reminder")
	require.NoError(t, err)
	s.request("other", typo, "order-43")

	found := s.search(reference)
	require.Equal(t, []string{"request:reminder", "request:receipt:resend:1", "request:receipt"}, found.keys())
	require.NotContains(t, found.html, "<b>order")
	require.Len(t, s.trace(reference).Mails, 3)

	s.exec(`DELETE FROM notifications WHERE status IN ('SENT', 'CANCELLED')`)
	found = s.search(reference)
	require.Equal(t, []string{"request:receipt:resend:1"}, found.keys())
	require.Regexp(t, "request:reminder .* it was cancelled on .* request:receipt .* It was sent on", found.text())
	require.Len(t, s.trace(reference).Deleted, 2)
	for _, asked := range []string{"receipt", "request:receipt", "request:receipt:resend:1"} {
		report := s.trace(asked)
		require.Len(t, report.Mails, 1, asked)
		require.Len(t, report.Deleted, 1, asked)
		require.Contains(t, report.Deleted[0].Answer, "Sent. It was sent on")
	}
	report := s.trace("reminder")
	require.Empty(t, report.Findings)
	require.Empty(t, report.Advice)
	require.Contains(t, s.trace("order-44").Findings[0], "no email found")
}

func TestAReferenceWithManyEmailsIsPaged(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var all []string
	for i := range 2*pageSize + 3 {
		key := fmt.Sprint("reminder-", i)
		s.request(key, corrected, "20270108") // it looks like a phone number
		all = append(all, "request:"+key)
	}
	s.exec(`UPDATE notification_requests SET created_at = now()`)

	var listed []string
	for links := []string{"?q=20270108"}; len(links) > 0; {
		found := s.get(links[0])
		require.LessOrEqual(t, len(found.keys()), pageSize)
		listed = append(listed, found.keys()...)
		links = found.all(`href="([^"]*)" rel="next"`)
	}
	require.ElementsMatch(t, all, listed)

	report := s.trace("20270108")
	require.Len(t, report.Mails, 50)
	require.Contains(t, report.Findings, "these are the newest 50 requests with this reference; the support page lists all")
}
