package support

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

func TestTheHeadlineNamesAnOutageUntilAnEmailIsAccepted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, name := range []string{"ann", "bob", "cy"} {
		s.add("ticket:"+name, name+"@example.test", "")
		s.attempt("ticket:"+name, delivery.Failed, "transient at dot: 451 4.3.5: Server configuration problem <b>482913</b>")
	}
	s.exec(`UPDATE failed_attempts SET ended_at = now() - interval '10 min';
		INSERT INTO alerts (kind, dedupe_key, incident, details, resolved_at) VALUES ('mail-outage', 'email', '1', 'Own words. Its last reply: 451 code 482913', now())`)
	require.Equal(t, "Needs a person: Emails are not being sent", s.headline())
	page := s.get("").text()
	require.Regexp(t, `has been accepted for 1\d minutes.*The last reply: 451 4.3.5: Server configuration problem \[…\]`, page)
	require.NotContains(t, page, "482913")

	s.add("ticket:di", "di@example.test", "")
	s.exec(`UPDATE notifications SET created_at = now() - interval '1 h' WHERE dedupe_key = 'ticket:di'`)
	require.Equal(t, "Needs a person: Emails are not being sent. Confirmations are late", s.headline())

	s.attempt("ticket:di", delivery.Sent, "")
	require.Equal(t, calm, s.headline())
	require.Contains(t, s.get("").text(), "Emails failed, and none was accepted", "the day's alerts keep it")
}
