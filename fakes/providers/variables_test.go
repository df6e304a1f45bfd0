package providers

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

// emailsOf returns what was stored, by recipient.
func emailsOf(t *testing.T, s *Server, a ask) map[string]decode.Message {
	t.Helper()
	r := a.do(t, s)
	require.Less(t, r.status, 300, r.body)
	emails := map[string]decode.Message{}
	for _, row := range s.Ledger() {
		raw, ok := s.Mail(row.ID)
		require.True(t, ok)
		emails[row.Recipient] = decode.Email(raw)
		require.Empty(t, emails[row.Recipient].Problems)
		require.NotContains(t, row.Subject, "%")
	}
	return emails
}

func TestMailgunFillsInHeadersAndTemplateData(t *testing.T) {
	emails := emailsOf(t, NewMailgun(t), form(gunSend,
		"from", "%recipient.agent% <s@x.test>", "to", "a@x.test,b@x.test", "subject", "Hi", "template", "news",
		"t:variables", `{"links": [{"url": "https://x.test/%recipient.user.id%"}]}`,
		"h:List-Unsubscribe", "%recipient.h:List-Unsubscribe%", "h:Reply-To", "reply+%recipient.user.id%@x.test",
		"recipient-variables", `{"a@x.test": {"agent": "Jo", "user.id": 1, "h:List-Unsubscribe": "<https://x.test/1>"},
			"b@x.test": {"agent": "Lee, Al", "user": {"id": 2}, "h:List-Unsubscribe": ""}}`))
	a, b := emails["a@x.test"], emails["b@x.test"]
	require.Equal(t, "<https://x.test/1>", a.Header.Get("List-Unsubscribe"))
	require.NotContains(t, b.Header, "List-Unsubscribe")
	require.Equal(t, "reply+1@x.test", a.Header.Get("Reply-To"))
	require.Equal(t, "reply+2@x.test", b.Header.Get("Reply-To"))
	require.Equal(t, `"Lee, Al" <s@x.test>`, b.Header.Get("From"))
	require.Contains(t, a.Text, "https://x.test/1")
	require.Contains(t, b.Text, "https://x.test/2")
}

func TestMailgunFillsInAMIMEMessage(t *testing.T) {
	const variables = `{"a@x.test": {"n": "Ann"},` + "\r\n " + `"b@x.test": {"n": "Zoë\r\nX-Added: 1"}}`
	message := strings.Join([]string{
		"From: s@x.test", "To: %recipient%", "Subject: =?utf-8?q?F=C3=BCr_=25recipient?=", " =?utf-8?q?=2En=25?=",
		"Content-Type: multipart/mixed; boundary=b", "", "--b", "Content-Type: multipart/alternative; boundary=b2", "",
		"--b2", "Content-Type: text/plain; charset=iso-8859-1", "Content-Transfer-Encoding: quoted-printable", "", "Gr=FC=DFe, %recip=", "ient.n%",
		"--b2", "Content-Type: text/html", "Content-Transfer-Encoding: base64", "", base64.StdEncoding.EncodeToString([]byte("<p>%recipient_email%")),
		"--b2--", "--b", "Content-Type: text/plain", "Content-Disposition: attachment; filename=a.txt", "", "%recipient.n%", "--b--", "",
	}, "\r\n")
	for name, fields := range map[string][]string{
		"in a field":  {"message@m", message, "recipient-variables", variables},
		"in a header": {"message@m", "X-Mailgun-Recipient-Variables: " + variables + "\r\n" + message},
	} {
		t.Run(name, func(t *testing.T) {
			emails := emailsOf(t, NewMailgun(t), parts(gunSend+".mime", append(fields, "to", "a@x.test,b@x.test")...))
			a, b := emails["a@x.test"], emails["b@x.test"]
			require.Equal(t, "a@x.test", a.Header.Get("To"))
			require.Equal(t, "Für Ann", decode.Header(a.Header.Get("Subject")))
			require.Equal(t, "Grüße, Ann", a.Text)
			require.Equal(t, "<p>b@x.test", b.HTML)
			require.Equal(t, "Grüße, Zoë\r\nX-Added: 1", b.Text)
			require.Equal(t, "%recipient.n%", b.Attachments[0].Text())
			require.NotContains(t, b.Header, "X-Added")
			require.NotContains(t, b.Header, "X-Mailgun-Recipient-Variables")
		})
	}
}

func TestSendGridSubstitutesInReplyTo(t *testing.T) {
	emails := emailsOf(t, NewSendGrid(t), post(gridSend, `{"from": {"email": "s@x.test"}, "subject": "Hi",
		"reply_to": {"email": "reply+-n-@x.test", "name": "-agent-"}, "content": [{"type": "text/plain", "value": "Hi"}], "personalizations": [
		{"to": [{"email": "a@x.test"}], "substitutions": {"-n-": "1", "-agent-": "Jo"}},
		{"to": [{"email": "b@x.test"}], "substitutions": {"-n-": "2", "-agent-": "\"Al\""}}]}`))
	require.Equal(t, `"Jo" <reply+1@x.test>`, emails["a@x.test"].Header.Get("Reply-To"))
	require.Equal(t, `"\"Al\"" <reply+2@x.test>`, emails["b@x.test"].Header.Get("Reply-To"))
}
