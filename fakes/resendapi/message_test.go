package resendapi

import (
	"bytes"
	"mime"
	netmail "net/mail"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

// mailWith is an email to Ann with further fields, which replace those of the same name.
func mailWith(fields string) string {
	return strings.TrimSuffix(mailTo("ann@x.test"), "}") + "," + fields + "}"
}

// written sends an email, and returns it as the fake hands it on.
func (c *client) written(body string) []byte {
	c.t.Helper()
	c.ok(c.do("POST", "/emails", body))
	raw, ok := c.srv.Mail(c.last().ID)
	require.True(c.t, ok)
	return raw
}

// headerOf reads an email with a strict parser.
func headerOf(t *testing.T, raw []byte) netmail.Header {
	t.Helper()
	require.NotRegexp(t, `[^[:ascii:]]`, string(raw))
	for line := range bytes.Lines(raw) {
		require.LessOrEqual(t, len(line), 1000)
	}
	m, err := netmail.ReadMessage(bytes.NewReader(raw))
	require.NoError(t, err)
	return m.Header
}

func TestNamesArriveWhole(t *testing.T) {
	c := start(t, Options{})
	for sent, want := range map[string]string{
		`Ann`:                   `Ann`,
		`Zoë Müller`:            `Zoë Müller`,
		`Müller, Zoë`:           `Müller, Zoë`,
		`"Müller, \"Zoë\""`:     `Müller, "Zoë"`,
		`Doe, Ann (Sales)`:      `Doe, Ann (Sales)`,
		`"Doe, Ann"`:            `Doe, Ann`,
		`=?utf-8?q?Zo=C3=AB?=`:  `Zoë`,
		strings.Repeat("ễ", 40): strings.Repeat("ễ", 40),
	} {
		address := string(marshal(sent + " <a@x.test>"))
		fields := strings.ReplaceAll(`"from":$,"to":$,"cc":$,"reply_to":$`, "$", address)
		header := headerOf(t, c.written(mailWith(fields)))
		for _, name := range []string{"From", "To", "Cc", "Reply-To"} {
			got, err := header.AddressList(name)
			require.NoError(t, err, sent)
			require.Equal(t, []*netmail.Address{{Name: want, Address: "a@x.test"}}, got)
		}
	}
}

func TestSubjectIsEncodedInTheEmailOnly(t *testing.T) {
	c := start(t, Options{})
	subject := strings.Repeat("Vé của bạn  ", 10) + "=?utf-8?q?a?="
	raw := c.written(mailWith(`"subject":"` + subject + `"`))
	got, err := new(mime.WordDecoder).DecodeHeader(headerOf(t, raw).Get("Subject"))
	require.NoError(t, err)
	require.Equal(t, subject, got)
	require.Equal(t, subject, decode.Header(decode.Email(raw).Header.Get("Subject")))
	require.Equal(t, subject, c.last().Subject)
}

func TestNoHeaderIsWrittenTwice(t *testing.T) {
	c := start(t, Options{})
	raw := c.written(mailWith(`"bcc":"cy@x.test","headers":{"message-ID":"<7@shop.test>","X-Entity-Ref-ID":"7",
		"Date":"Fri, 01 Jan 2027 10:00:00 +0000","subject":"Other","Reply-To":"help@shop.test","Content-Type":"text/html"}`))
	header := headerOf(t, raw)
	for name, values := range header {
		require.Len(t, values, 1, name)
	}
	require.Equal(t, "<7@shop.test>", header.Get("Message-ID"))
	require.Equal(t, "Your ticket", header.Get("Subject"))
	require.Equal(t, "help@shop.test", header.Get("Reply-To"))
	require.Contains(t, string(raw), "X-Entity-Ref-ID: 7\r\n")
	require.NotContains(t, string(raw), "cy@x.test")
}

func TestTextAndHTMLAreAlternatives(t *testing.T) {
	c := start(t, Options{})
	m := decode.Email(c.written(mailWith(`"html":"<p>Hi</p>"`)))
	require.Contains(t, m.Header.Get("Content-Type"), "multipart/alternative")
	require.Equal(t, []string{"text/plain; charset=utf-8", "text/html; charset=utf-8"}, m.Parts)

	m = decode.Email(c.written(mailWith(`"html":"<p>Hi</p>","attachments":[{"filename":"a","content":"not base64!"}]`)))
	require.Contains(t, m.Header.Get("Content-Type"), "multipart/mixed")
	require.Contains(t, m.Parts[0], "multipart/alternative")
	require.Equal(t, "<p>Hi</p>", m.HTML)
	require.Len(t, m.Problems, 1, "the client's mistake in the attachment is shown")
}

func TestStoredTemplateIsShownWithItsVariables(t *testing.T) {
	const (
		link = "https://shop.test/reset?a=1&token=7f3a"
		data = `{"LINK":"` + link + `","N":12345678901234567890}`
	)
	c := start(t, Options{})
	m := decode.Email(c.written(`{"to":"ann@x.test","template":{"id":"reset",
		"variables":{"N":12345678901234567890,"LINK":"https:\/\/shop.test\/reset?a=1\u0026token=7f3a"}}}`))
	require.Equal(t, "template reset "+data, c.last().Subject)
	require.Equal(t, "reset", m.Header.Get("X-Mailproof-Template"))
	require.Equal(t, data, m.Text)
	require.Equal(t, []string{link}, m.Links())

	for _, none := range []string{``, `,"variables":{}`, `,"variables":[]`, `,"variables":null`} {
		m = decode.Email(c.written(`{"to":"ann@x.test","subject":"Hello","template":{"id":"welcome"` + none + `}}`))
		require.Equal(t, "Hello", c.last().Subject)
		require.Equal(t, "welcome", m.Header.Get("X-Mailproof-Template"))
	}
}

func TestTwoTemplatesAreTwoEmails(t *testing.T) {
	c := start(t, rules(On(StageRequest, Reply).Code(503).First(1)))
	for _, id := range []string{"receipt", "ticket"} {
		body := `{"to":"ann@x.test","template":{"id":"` + id + `"}}`
		require.Equal(t, 503, c.do("POST", "/emails", body).status, "the first attempt of the %s", id)
		c.ok(c.do("POST", "/emails", body))
	}
}

func TestMalformedTemplateIsRefused(t *testing.T) {
	c := start(t, Options{})
	for _, template := range []string{`{}`, `"reset"`, `{"id":"a","variables":[1]}`, `{"id":"a"},"html":"Hi"`} {
		r := c.do("POST", "/emails", `{"to":"ann@x.test","template":`+template+`}`)
		require.Equal(t, 422, r.status, template)
		require.Contains(t, r.body, "`template")
	}
	c.ok(c.do("POST", "/emails", mailWith(`"template":null`)))
}
