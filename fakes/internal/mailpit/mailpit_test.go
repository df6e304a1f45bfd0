package mailpit_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	netsmtp "net/smtp"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"

	"mailproof/fakes/internal/mailpit"
	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
)

// server is Mailpit or a fake.
type server struct {
	t         testing.TB
	url, smtp string
}

type fake struct {
	server
	*smtp.Server
}

func start(t testing.TB, rules ...smtp.Builder) fake {
	s := smtp.New(t, rules...)
	web := httptest.NewServer(s.Control())
	t.Cleanup(web.Close)
	return fake{server{t, web.URL, s.Addr()}, s}
}

type response struct {
	status int
	header http.Header
	body   string
}

// do takes further headers as names and values.
func (s server) do(method, path, body string, headers ...string) response {
	s.t.Helper()
	req, err := http.NewRequest(method, s.url+path, strings.NewReader(body))
	require.NoError(s.t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	require.NoError(s.t, err)
	data, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	require.NoError(s.t, resp.Body.Close())
	return response{resp.StatusCode, resp.Header, string(data)}
}

func (s server) get(path string, v any) {
	s.t.Helper()
	r := s.do("GET", path, "")
	require.Equal(s.t, http.StatusOK, r.status, r.body)
	require.NoError(s.t, json.Unmarshal([]byte(r.body), v))
}

func (s server) list(path string) []mailpit.Row {
	s.t.Helper()
	var list struct{ Messages []mailpit.Row }
	s.get(path, &list)
	return list.Messages
}

func (s server) send(e email) error {
	return netsmtp.SendMail(s.smtp, nil, e.from, e.to, []byte(e.data))
}

func (s server) mail(to, subject, text string, headers ...string) {
	s.t.Helper()
	require.NoError(s.t, s.send(plain(to, subject, text, headers...)))
}

func plain(to, subject, text string, headers ...string) email {
	return email{"shop@x.test", []string{to}, lines(append(headers, "From: shop@x.test", "To: "+to, "Subject: "+subject, "", text)...)}
}

func TestDeletingLeavesTheLedgerAndRulesAndNoIDComesAgain(t *testing.T) {
	f := start(t, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("bob@x.test"))
	f.mail("ann@x.test", "one", "text")
	first := f.list("/api/v1/messages")[0].ID
	require.Regexp(t, `^[A-Za-z0-9]{22}$`, first)
	require.Equal(t, "ok", f.do("DELETE", "/api/v1/messages", "").body)
	require.Empty(t, f.list("/api/v1/messages"))
	require.Len(t, f.Ledger(), 1)
	require.Len(t, f.Rules(), 1)

	f.mail("ann@x.test", "two", "text")
	require.Len(t, f.list("/api/v1/messages"), 1)
	f.do("POST", "/reset", "")
	f.mail("ann@x.test", "three", "text")
	all := f.list("/api/v1/messages")
	require.Len(t, all, 1)
	require.Equal(t, "three", all[0].Subject)
	require.Equal(t, http.StatusNotFound, f.do("GET", "/api/v1/message/"+first, "").status)
}

func TestOnlyTheSameContentOrKeyMakesADuplicate(t *testing.T) {
	f := start(t, smtp.On(smtp.StageStored, smtp.Drop).Times(1))
	require.Error(t, f.send(plain("ann@x.test", "Reset", "https://x.test/1", "Message-ID: <1@x>")))
	f.mail("ann@x.test", "Reset", "https://x.test/2")
	f.mail("ann@x.test", "Reset", "https://x.test/1", "Message-ID: <2@x>")
	f.mail("bob@x.test", "Reset", "https://x.test/1")
	f.mail("bob@x.test", "Ticket", "at 10:00", "X-Dedupe-Key: k")
	f.mail("bob@x.test", "Ticket", "at 10:01", "X-Dedupe-Key: k")
	var got []string
	for _, m := range f.list("/api/v1/messages") {
		got = append([]string{fmt.Sprint(m.Mailproof.Copy, m.Mailproof.Fault)}, got...)
	}
	require.Equal(t, []string{"1stored:drop", "1", "2", "1", "1", "2"}, got)
	require.Len(t, f.list("/api/v1/search?query=is:duplicate"), 2)
}

func TestChaosBecomesRulesAndLeavesOthersAlone(t *testing.T) {
	f := start(t, smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("bob@x.test"))
	f.do("PUT", "/api/v1/chaos", `{"Recipient": {"ErrorCode": 452, "Probability": 100}}`)
	require.ErrorContains(t, f.send(plain("ann@x.test", "s", "t")), "452")
	f.do("PUT", "/api/v1/chaos", `{"Sender": {"Probability": 100}}`)
	require.ErrorContains(t, f.send(plain("ann@x.test", "s", "t")), "451")
	f.do("PUT", "/api/v1/chaos", `{}`)
	f.mail("ann@x.test", "s", "t")
	require.ErrorContains(t, f.send(plain("bob@x.test", "s", "t")), "550")

	api := server{t: t, url: providers.NewPostmark(t).ControlURL()}
	r := api.do("PUT", "/api/v1/chaos", `{"Sender": {"Probability": 100}}`)
	require.Equal(t, http.StatusBadRequest, r.status)
	require.Contains(t, r.body, "needs SMTP")
}

func TestEmailsOfProvidersAndSMSAreFound(t *testing.T) {
	const asJSON, asForm = "application/json", "application/x-www-form-urlencoded"
	resend, twilio := resendapi.NewServer(t), providers.NewTwilio(t)
	r := server{t: t, url: resend.URL}.do("POST", "/emails",
		`{"from": "Shop <shop@shop.test>", "to": "Zoë <ann@x.test>", "bcc": "bob@x.test", "subject": "Grüße", "html": "<p>Hello</p>"}`,
		"Authorization", "Bearer re_1", "Content-Type", asJSON)
	require.Equal(t, http.StatusOK, r.status, r.body)
	found := server{t: t, url: resend.ControlURL()}.list("/api/v1/search?query=" + url.QueryEscape("to:zoë bcc:bob subject:grüße hello transport:resend"))
	require.Len(t, found, 1)

	r = server{t: t, url: twilio.URL}.do("POST", "/2010-04-01/Accounts/AC1/Messages.json", "To=%2B14155550123&From=%2B14155550100&Body=Your+code+is+481516",
		"Authorization", "Basic YTpi", "Content-Type", asForm)
	require.Equal(t, http.StatusCreated, r.status, r.body)
	var sms mailpit.Message
	server{t: t, url: twilio.ControlURL()}.get("/wait?recipient=+14155550123&query=to:4155550123+from:4155550100", &sms)
	require.Equal(t, []string{"481516"}, sms.Codes)
	require.Equal(t, "+14155550123", sms.To[0].Address)
	require.Empty(t, sms.Bcc)
}

func TestASentEmailIsInTheLedgerUntilAReset(t *testing.T) {
	f := start(t)
	r := f.do("POST", "/api/v1/send", `{"From": {"Email": "a@x.test"}, "To": [{"Email": "b@x.test"}], "Bcc": ["c@x.test"], "Text": "by API",
		"Subject": "a\r\nInjected: 1", "Headers": {"X-A": "b\r\nInjected: 2"}}`)
	require.Contains(t, r.body, f.list("/api/v1/messages")[0].ID)
	require.Len(t, f.Ledger(), 2)
	raw := f.do("GET", "/mails/2/raw", "").body
	require.Contains(t, raw, "by API")
	require.NotContains(t, raw, "\nInjected")
	f.do("POST", "/reset", "")
	f.mail("ann@x.test", "s", "by SMTP")
	require.Contains(t, f.do("GET", "/mails/1/raw", "").body, "by SMTP")
}

func TestTheWebsocketReportsChanges(t *testing.T) {
	f := start(t)
	f.mail("ann@x.test", "before", "text")
	c, err := websocket.Dial("ws"+strings.TrimPrefix(f.url, "http")+"/api/events", "", f.url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	next := func(kind string) map[string]any {
		for {
			var e struct {
				Type string
				Data map[string]any
			}
			require.NoError(t, websocket.JSON.Receive(c, &e))
			if e.Type == kind {
				return e.Data
			}
			require.Equal(t, "stats", e.Type)
		}
	}
	f.mail("ann@x.test", "after", "text")
	m := next("new")
	require.Equal(t, "after", m["Subject"])
	require.Equal(t, []any{}, m["Cc"])
	require.EqualValues(t, 2, next("stats")["Unread"])
	f.do("GET", "/api/v1/message/latest", "")
	require.Equal(t, map[string]any{"ID": m["ID"], "Read": true}, next("update"))
	f.do("DELETE", "/api/v1/search?query=after", "")
	require.Equal(t, m["ID"], next("delete")["ID"])
	f.do("DELETE", "/api/v1/messages", "")
	require.Nil(t, next("truncate"))
}

func TestViewWorksBelowAPrefixAndRunsNoScripts(t *testing.T) {
	f := start(t)
	require.NoError(t, f.send(corpus[2]))
	web := httptest.NewServer(http.StripPrefix("/mail", f.Control()))
	t.Cleanup(web.Close)
	s := server{t: t, url: web.URL}
	r := s.do("GET", "/mail//view/latest.html", "")
	require.Contains(t, r.header.Get("Content-Security-Policy"), "default-src 'none'")
	require.NotContains(t, r.header.Get("Content-Security-Policy"), "script-src")
	_, rest, _ := strings.Cut(r.body, `src="`)
	source, _, _ := strings.Cut(rest, `"`)
	picture := s.do("GET", source, "")
	require.Equal(t, "image/png", picture.header.Get("Content-Type"), source)
	require.Contains(t, picture.header.Get("Content-Security-Policy"), "sandbox")
	for _, path := range []string{"/mail/view/latest", "/mail/search?q=ann"} {
		require.Contains(t, s.do("GET", path, "").body, "<title>", path)
	}
}

func TestWhatIsLeftOutOrWrongSaysSo(t *testing.T) {
	f := start(t)
	for request, status := range map[string]int{
		"POST /api/v1/message/x/release": 501, "GET /api/v1/message/x/link-check": 501, "GET /api/v1/message/x/html-check": 501,
		"GET /api/v1/message/x/sa-check": 501, "GET /api/v1/message/x/part/1/thumb": 501, "POST /api/v1/messages/x/release": 501,
		"DELETE /api/v1/search?query=to:": 400, "DELETE /api/v1/search?query=after:+is:unread": 400, "GET /api/v1/search?query=to:": 200,
		"DELETE /api/v1/search?query=before:yesterday": 400, "GET /api/v1/search?query=after:2020-01-01&tz=Mars": 400,
		"GET /api/v1/search?query=" + strings.Repeat("a+", 101): 400, "GET /api/events": 400, "GET /api/v2/search?kind=cc&query=a": 400,
	} {
		method, path, _ := strings.Cut(request, " ")
		r := f.do(method, path, "")
		require.Equal(t, status, r.status, request)
		require.NotEmpty(t, r.body, request)
	}
}

func TestMailHogShowsTheEnvelopeAndUndecodedParts(t *testing.T) {
	f := start(t)
	ids := f.fill()
	type content struct {
		Headers map[string][]string
		Body    string
	}
	var list struct {
		Total, Count int
		Items        []struct {
			ID      string
			To      []struct{ Mailbox, Domain string }
			Content content
			MIME    *struct{ Parts []content }
		}
	}
	f.get("/api/v2/search?kind=to&query=HIDDEN", &list)
	require.Equal(t, 1, list.Total)
	m := list.Items[0]
	require.Equal(t, "hidden+audit z.test", m.To[2].Mailbox+" "+m.To[2].Domain)
	require.Equal(t, []string{"=?utf-8?b?R3LDvMOfZSBhdXMgS8O2bG4=?="}, m.Content.Headers["Subject"])
	require.Contains(t, m.Content.Body, "href=3D")
	require.Nil(t, m.MIME)

	list.Items = nil
	f.get("/api/v2/messages?start=4&limit=1", &list)
	require.Equal(t, []any{len(corpus), 1, ids[2]}, []any{list.Total, list.Count, list.Items[0].ID})
	require.Equal(t, []string{"<three@shop.test>"}, list.Items[0].Content.Headers["Message-ID"])
	require.Equal(t, "JVBERi0xLjQK", list.Items[0].MIME.Parts[2].Body)

	require.Empty(t, f.do("DELETE", "/api/v1/messages/"+ids[2], "").body)
	require.Equal(t, http.StatusNotFound, f.do("GET", "/api/v1/messages/"+ids[2], "").status)

	c, err := net.Dial("tcp", strings.TrimPrefix(f.url, "http://"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = io.WriteString(c, "DELETE /api/v1/messages HTTP/1.1\r\nHost: x\r\n\r\n") // as the npm client does
	require.NoError(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Zero(t, resp.ContentLength)
	require.Empty(t, f.list("/api/v1/messages"))
}

func TestTheViewLinksAPictureWhateverItsID(t *testing.T) {
	f := start(t)
	for id, named := range map[string]string{
		"logo+text.png": "logo+text.png", "Ab3+x/9Q==@x": "Ab3%2Bx%2F9Q%3D%3D%40x", "100%41": "100%41", "my+logo": "my logo", "ann's (1)": "ann's (1)",
	} {
		require.NoError(t, f.send(email{"shop@shop.test", []string{"ann@x.test"}, lines(
			"Content-Type: multipart/related; boundary=r", "", "--r", "Content-Type: text/html", "", `<img src="cid:`+named+`">`,
			"--r", "Content-Type: image/png", "Content-ID: <"+id+">", "", "picture", "--r--")}))
		require.Regexp(t, `^<img src="/api/v1/message/\w+/part/2">$`, f.do("GET", "/view/latest.html", "").body, id)
	}
}
