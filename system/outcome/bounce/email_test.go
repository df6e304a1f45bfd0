package bounce

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func multipartReport(parts ...string) string {
	return "From MAILER-DAEMON  Mon Jan  5 10:00:00 2026\r\nFrom: MAILER-DAEMON@mx.test\r\nAuto-Submitted: auto-replied\r\n" +
		"Content-Type: multipart/report; report-type=delivery-status;\r\n\tboundary=\"b/1\"\r\n\r\n--b/1\r\n\r\nFor people.\r\n--b/1\r\n" +
		strings.Join(parts, "\r\n--b/1\r\n") + "\r\n--b/1--\r\n"
}

func part(mediaType, body string) string { return "Content-Type: " + mediaType + "\r\n\r\n" + body }

func statusPart(recipients ...string) string {
	return part("message/delivery-status", "Reporting-MTA: dns; mx.test\r\n\r\n"+strings.Join(recipients, "\r\n"))
}

func recipient(to, action, status, diagnostic string) string {
	return fmt.Sprintf("Final-Recipient: rfc822; %s\r\nAction: %s\r\nStatus: %s\r\nDiagnostic-Code: %s\r\n", to, action, status, diagnostic)
}

func unknownUser(to string) string {
	return recipient(to, "failed", "5.1.1", "smtp; 550 5.1.1 <"+to+">:\r\n    User unknown")
}

func (m message) dsn(recipients ...string) string {
	return multipartReport(statusPart(recipients...), part("message/rfc822", m.raw))
}

func (m message) hardBounce() string { return m.dsn(unknownUser(m.to)) }

func (m message) softBounce() string {
	return m.dsn(recipient(m.to, "failed", "5.2.2", "smtp; 552 5.2.2 Mailbox full"))
}

func (m message) feedback(feedbackType string) string {
	return multipartReport(part("message/feedback-report", "Feedback-Type: "+feedbackType+"\r\nVersion: 1\r\n"), part("message/rfc822", m.raw))
}

func (m message) headers() string {
	head, _, _ := strings.Cut(m.raw, "\r\n\r\n")
	return head + "\r\n"
}

func TestEmails(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	failure := func(status, diagnostic string) func(message) string {
		return func(m message) string { return m.dsn(recipient(m.to, "failed", status, diagnostic)) }
	}
	quoting := func(original func(message) string) func(message) string {
		return func(m message) string { return multipartReport(statusPart(unknownUser(m.to)), original(m)) }
	}
	for i, c := range []struct {
		name  string
		email func(message) string
		want  string
	}{
		{"unknown user", message.hardBounce, hard},
		{"bare line feeds", func(m message) string { return strings.ReplaceAll(m.hardBounce(), "\r\n", "\n") }, hard},
		{"a vague status", failure("5.0.0", "smtp; 550-5.1.1 The account does not exist"), hard},
		{"only a status", failure("5.1.1 (bad destination)", ""), hard},
		{"no such domain", failure("5.4.4", "X-Postfix; Host or domain name not found. Name service error"), hard},
		{"a policy behind a gateway", failure("5.0.0", "smtp; 5.1.0 - Unknown address error 550-'5.7.1 Not from you'"), soft},
		{"Sendmail's guessed status", failure("5.1.3", "SMTP; 553 See https://list.test/query"), soft},
		{"a broken name server", failure("5.4.4", "X-Postfix; Name service error for name=example.test type=MX: Malformed name server reply"), soft},
		{"a full mailbox", message.softBounce, soft},
		{"a policy", failure("5.7.1", "smtp; 550 5.7.1 Unknown user or not allowed"), soft},
		{"the sender's limit", failure("5.1.1", "smtp; 550 5.1.1 Too many recipients this hour"), soft},
		{"expired in the queue", failure("4.4.7", "smtp; 450 4.1.1 User unknown"), soft},
		{"bytes that Postgres refuses", failure("5.1.1", "smtp; 550 5.1.1 \x00\xff"), hard},
		{"a delay", func(m message) string { return m.dsn(recipient(m.to, "delayed", "4.4.1", "X-Postfix; timed out")) }, nothing},
		{"a success", func(m message) string { return m.dsn(recipient(m.to, "delivered", "2.0.0", "")) }, nothing},
		{"forwarded to a dead address", func(m message) string { return m.dsn(unknownUser("other@else.test")) }, soft},
		{"the only dead member of an alias", func(m message) string {
			return m.dsn("Original-Recipient: rfc822;" + m.to + "\r\n" + unknownUser("member@example.test"))
		}, soft},
		{"a dead member at Sendmail", func(m message) string {
			return m.dsn("X-Actual-Recipient: RFC822; member@else.test\r\n" + unknownUser(m.to))
		}, soft},
		{"the recipient in capitals", func(m message) string { return m.dsn(unknownUser(strings.ToUpper(m.to))) }, hard},
		{"the recipient in quotes", func(m message) string { return m.dsn(unknownUser(`"` + strings.Replace(m.to, "@", `"@`, 1))) }, hard},
		{"a dead address with 552", failure("5.0.0", "smtp; 552 1 Requested mail action aborted, mailbox not found"), hard},
		{"a full mailbox with 5.1.1", failure("5.1.1", "smtp; 552 5.1.1 Recipient overquota"), soft},
		{"one member of an alias", func(m message) string {
			return m.dsn(recipient("alive@else.test", "delivered", "2.0.0", ""), unknownUser("other@else.test"))
		}, soft},
		{"only headers", quoting(func(m message) string { return part("text/rfc822-headers", m.headers()) }), hard},
		{"headers as plain text", quoting(func(m message) string { return part("text/plain", m.headers()) }), hard},
		{"only the Message-ID, folded", quoting(func(m message) string {
			return part("text/rfc822-headers", "Message-Id:\r\n "+m.header.Get("Message-ID"))
		}), hard},
		{"a replaced Message-ID", quoting(func(m message) string {
			return part("message/rfc822", strings.Replace(m.raw, m.header.Get("Message-ID"), "<1@relay.test>", 1))
		}), hard},
		{"headers in base64", quoting(func(m message) string {
			return "Content-Transfer-Encoding: base64\r\n" + part("text/rfc822-headers", base64.StdEncoding.EncodeToString([]byte(m.headers())))
		}), hard},
		{"a large attachment", quoting(func(m message) string { return part("message/rfc822", m.raw+strings.Repeat("AAAA\r\n", 400_000)) }), hard},
		{"only In-Reply-To", func(m message) string {
			return "In-Reply-To: " + m.header.Get("Message-ID") + "\r\n" + multipartReport(statusPart(unknownUser(m.to)))
		}, hard},
		{"a complaint", func(m message) string { return m.feedback("abuse") }, complained},
		{"not spam", func(m message) string { return m.feedback("not-spam") }, nothing},
		{"a DMARC report", func(m message) string { return m.feedback("auth-failure") }, nothing},
		{"out of office", func(m message) string {
			return "From: " + m.to + "\r\nAuto-Submitted: auto-replied\r\nIn-Reply-To: " + m.header.Get("Message-ID") + "\r\n\r\n550 5.1.1 I am away"
		}, nothing},
		{"the bounce of a reply", quoting(func(m message) string {
			return part("message/rfc822", "Message-ID: <1@shop.test>\r\nIn-Reply-To: "+m.header.Get("Message-ID")+"\r\n\r\n"+m.raw)
		}), nothing},
		{"a bounce as an attachment", func(m message) string {
			return "Content-Type: multipart/mixed; boundary=x\r\n\r\n--x\r\n" + part("message/rfc822", m.hardBounce()) + "\r\n--x--\r\n"
		}, nothing},
		{"the Message-ID that anybody can compute", quoting(func(m message) string {
			sum := sha256.Sum256([]byte(m.row.DedupeKey))
			return part("text/rfc822-headers", fmt.Sprintf("Message-ID: <%x@shop.test>\r\nX-Dedupe-Key: %s\r\n", sum[:16], m.row.DedupeKey))
		}), nothing},
		{"another email's signature", quoting(func(m message) string {
			signature, _, _ := strings.Cut(f.sent("own").header.Get(refHeader), ".")
			return part("text/rfc822-headers", refHeader+": "+signature+"."+encoding.EncodeToString([]byte(m.row.DedupeKey)))
		}), nothing},
	} {
		m := f.sent(fmt.Sprint("guest", i))
		f.postEmail(c.email(m))
		assert.Equal(t, c.want, f.effects(m), c.name)
	}
	require.Equal(t, "0", f.query(`SELECT count(*)::text FROM suppressions WHERE address NOT LIKE 'guest%'`))
	require.Equal(t, "hard bounce: 5.1.1, smtp; 550 5.1.1 <g***@example.test>: User unknown",
		f.query(`SELECT reason FROM provider_reports ORDER BY told_at LIMIT 1`))
}

func TestUnreadableInputIsCountedWithoutItsContent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.postEmail("")
	f.postEmail("Subject: confidential\r\nContent-Type: confidential/;;\r\n\r\nconfidential")
	f.postEmail(strings.Repeat("Content-Type: multipart/mixed; boundary=confidential\r\n\r\n--confidential\r\n", 1000))
	require.Equal(t, http.StatusOK, f.post("ses", `{"Type":"Notification","Message":"confidential"}`, basic(testToken)))
	require.Equal(t, http.StatusOK, f.post("postmark", `["confidential"]`, basic(testToken)))
	require.Equal(t, 5, f.seen.count(Unreadable))
	require.Equal(t, 5, strings.Count(f.seen.text(), "not readable"))
	require.NotContains(t, f.seen.text(), "confidential")
}

func TestSizesAreLimited(t *testing.T) {
	t.Parallel()
	large := make(chan struct{}, 1)
	read := func(path string, size, declared int64) (int, func(), error) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, path, io.LimitReader(zeros{}, size))
		require.NoError(t, err)
		request.ContentLength = declared
		body, release, err := handler{large: large}.readBody(request)
		return len(body), release, err
	}
	for path, limit := range map[string]int64{emailPath: maxEmail, "/webhooks/sendgrid": maxBody} {
		size, release, err := read(path, limit, limit)
		require.NoError(t, err)
		require.Equal(t, maxBody, size)
		_, _, err = read(path, limit, limit)
		require.ErrorIs(t, err, errBusy)
		_, _, err = read(path, 1000, 1000)
		require.NoError(t, err, "a small body needs no place")
		_, _, err = read(path, 0, limit+1)
		require.ErrorIs(t, err, errTooLarge)
		release()
		_, release, err = read(path, limit+1, -1)
		require.ErrorIs(t, err, errTooLarge)
		release()
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestCommandFailsTemporarily(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	run := func(email string, args ...string) error {
		cmd := Command("notifyd")
		cmd.SetArgs(append([]string{}, args...))
		cmd.SetIn(strings.NewReader(email))
		cmd.SilenceUsage, cmd.SilenceErrors = true, true
		return cmd.ExecuteContext(t.Context())
	}
	for _, args := range [][]string{{}, {"--url"}, {"localhost"}, {f.url + "/wrong"}} {
		require.Equal(t, 75, ExitCode(run(m.hardBounce(), args...)), args)
	}
	require.NoError(t, run("Subject: no report\n\n", f.url))
	require.NoError(t, run(m.hardBounce()+strings.Repeat("\n", 2*maxBody), f.url))
	require.Equal(t, hard, f.effects(m))
	f.DB.Close()
	require.Equal(t, 75, ExitCode(run(m.hardBounce(), f.url)))
	require.Equal(t, 1, ExitCode(io.EOF))
}

func FuzzReadEmail(f *testing.F) {
	f.Add(message{to: "a@b.test", raw: "Message-ID: <1@b.test>\r\n"}.hardBounce())
	f.Fuzz(func(t *testing.T, raw string) {
		reports, err := readEmail(nil, []byte(raw))
		require.True(t, (err == nil) == (len(reports) == 1))
		_, genuine := (&secret{key: []byte(testToken)}).find(first(reports).refs)
		require.False(t, genuine)
	})
}

// After retention, only the header To may say who complained. Shops use the address as the name if they have no other.
func TestRecipientIsNotTakenFromTheName(t *testing.T) {
	t.Parallel()
	for _, to := range []string{`anna@example.test`, `"anna@example.test" <anna@example.test>`, `"Anna <a@home>" <anna@example.test>`} {
		reports, err := readEmail(nil, []byte(message{raw: "To: " + to + "\r\n"}.feedback("abuse")))
		require.NoError(t, err)
		assert.Equal(t, "anna@example.test", reports[0].recipient, to)
	}
}
