package inbox

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	netsmtp "net/smtp"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func start(t *testing.T, opt Options, environ ...string) *Inbox {
	t.Helper()
	opt.Host, opt.HTTPAddr, opt.MaxBytes = "127.0.0.1", "127.0.0.1:0", cmp.Or(opt.MaxBytes, 128<<20)
	_, err := opt.ReadEnvironment(environ)
	require.NoError(t, err)
	in, err := Start(opt)
	require.NoError(t, err)
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		require.NoError(t, in.Close())
	})
	return in
}

// request returns the status 0 if the connection was closed.
func request(t *testing.T, method, address, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequest(method, address, strings.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if strings.HasPrefix(body, "{") {
		req.Header.Set("Content-Type", "application/json")
	}
	req.Header.Set("Authorization", "Bearer key")
	req.Header.Set("X-Postmark-Server-Token", "key")
	if strings.Contains(address, "/Accounts/") {
		req.SetBasicAuth("AC1", "key")
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(text)
}

var emailTransports = []string{"smtp", "resend", "ses", "sendgrid", "mailgun", "postmark"}

// send returns the server's refusal, or "".
func send(t *testing.T, in *Inbox, transport, to, subject string) string {
	t.Helper()
	var path, body string
	switch transport {
	case "smtp":
		if err := netsmtp.SendMail(in.Addr(), nil, "shop@shop.test", []string{to}, []byte("To: "+to+"\r\nSubject: "+subject+"\r\n\r\nhello")); err != nil {
			return err.Error()
		}
		return ""
	case "resend":
		path, body = "/emails", fmt.Sprintf(`{"from":"shop@shop.test","to":[%q],"subject":%q,"text":"hello"}`, to, subject)
	case "ses":
		path = "/v2/email/outbound-emails"
		body = fmt.Sprintf(`{"FromEmailAddress":"shop@shop.test","Destination":{"ToAddresses":[%q]},"Content":{"Simple":{"Subject":{"Data":%q},"Body":{"Text":{"Data":"hello"}}}}}`, to, subject)
	case "sendgrid":
		path = "/v3/mail/send"
		body = fmt.Sprintf(`{"from":{"email":"shop@shop.test"},"personalizations":[{"to":[{"email":%q}]}],"subject":%q,"content":[{"type":"text/plain","value":"hello"}]}`, to, subject)
	case "mailgun":
		path, body = "/v3/shop.test/messages", url.Values{"from": {"shop@shop.test"}, "to": {to}, "subject": {subject}, "text": {"hello"}}.Encode()
	case "postmark":
		path, body = "/email", fmt.Sprintf(`{"From":"shop@shop.test","To":%q,"Subject":%q,"TextBody":"hello"}`, to, subject)
	case "twilio":
		path, body = "/2010-04-01/Accounts/AC1/Messages.json", url.Values{"From": {"+15005550006"}, "To": {"+14155550123"}, "Body": {subject + " hello"}}.Encode()
	}
	if status, text := request(t, "POST", in.Addrs[transport]+path, body); status/100 != 2 {
		return strconv.Itoa(status) + " " + text
	}
	return ""
}

func messages(in *Inbox) []*ledger.Message { return in.state.Ledger.Messages(0) }

func TestAllTransportsShareOneLedgerAndOneReset(t *testing.T) {
	in := start(t, Options{})
	all := append([]string{"smtp"}, Providers()...)
	for _, transport := range all {
		require.Empty(t, send(t, in, transport, "ann@example.com", "by "+transport))
	}
	require.Len(t, messages(in), len(all))
	sessions := map[int64]bool{}
	for i, m := range messages(in) {
		require.Equal(t, all[i], m.Transport)
		_, raw := request(t, "GET", fmt.Sprintf("%s/mails/%d/raw", in.URL, m.Rows[0]), "")
		require.Contains(t, raw, "by "+all[i])
		sessions[in.Ledger()[i].Session] = true
	}
	require.Len(t, sessions, len(all))

	status, _ := request(t, "POST", in.Addrs["ses"]+"/_control/reset", "")
	require.Equal(t, http.StatusNoContent, status)
	for row := range len(all) {
		status, _ = request(t, "GET", fmt.Sprintf("%s/mails/%d/raw", in.URL, row+1), "")
		require.Equal(t, http.StatusNotFound, status)
	}
}

func TestARuleAppliesOnEachTransportThatCanCarryItOut(t *testing.T) {
	connectSES := script.On("connect", script.Drop).Rule()
	connectSES.Match.Transport = "ses"
	for name, c := range map[string]struct {
		rule   script.Builder
		raw    *script.Rule
		failed []string
	}{
		"a stage of all":             {rule: script.On("stored", script.Drop).To("ann@*"), failed: emailTransports},
		"a stage of SMTP":            {rule: script.On("rcpt", script.Reply).Code(451), failed: emailTransports[:1]},
		"a stage of the providers":   {rule: script.On("request", script.Reply).Code(503), failed: emailTransports[1:]},
		"a code that only SMTP has":  {rule: script.On("stored", script.Reply).Code(554), failed: emailTransports[:1]},
		"one count for all":          {rule: script.On("stored", script.Drop).Times(2), failed: emailTransports[:2]},
		"connections of a transport": {raw: &connectSES, failed: []string{"ses"}},
	} {
		t.Run(name, func(t *testing.T) {
			in := start(t, Options{Rules: []script.Rule{*cmp.Or(c.raw, new(c.rule.Rule()))}})
			var failed []string
			for _, transport := range emailTransports {
				if send(t, in, transport, "ann@shop.test", "hi") != "" {
					failed = append(failed, transport)
				}
			}
			require.Equal(t, c.failed, failed)
		})
	}
}

func TestARuleThatNoTransportCanCarryOutIsRefused(t *testing.T) {
	in := start(t, Options{})
	for rule, cause := range map[string]string{
		`{"action":{"stage":"stord","kind":"drop"}}`:                                   "quit, lifecycle, headers, request",
		`{"match":{"transport":"sendgird"},"action":{"stage":"stored","kind":"drop"}}`: "smtp, resend, ses",
		`{"match":{"transport":"ses"},"action":{"stage":"rcpt","kind":"drop"}}`:        "not one of connect, headers",
		`{"match":{"recipient":"ann@*"},"action":{"stage":"connect","kind":"drop"}}`:   "match.recipient is not known",
		`{"action":{"stage":"request","kind":"reply","code":450}}`:                     "no final HTTP status",
	} {
		status, text := request(t, "POST", in.URL+"/rules", rule)
		require.Equal(t, http.StatusUnprocessableEntity, status, rule)
		require.Contains(t, text, cause)
	}
}

func TestAnAddressWhoseFaultCannotBeInjectedIsRefusedWithTheCause(t *testing.T) {
	in := start(t, Options{})
	for _, transport := range emailTransports {
		foreign, early := "rcpt-451", "headers-503"
		if transport == "smtp" {
			foreign, early = "request-503", "mail-451"
		}
		for fault, cause := range map[string]string{
			"stord-drop": "is not a stage", "stored-dorp": "is not a kind", "stored": "is not a kind", "drop": "is not a stage",
			"rpct-451": "is not a stage", "stored-drop-x0": "neither a count", "stored-delay": "needs", "connect-drop": "not known at stage",
			foreign: "is not a stage", early: "not known at stage",
		} {
			require.Contains(t, send(t, in, transport, "a+fault-"+fault+"@shop.test", "hi"), cause, "%s over %s", fault, transport)
		}
	}
	require.Empty(t, messages(in))
	for _, transport := range emailTransports {
		require.Empty(t, send(t, in, transport, "a+fault-tolerant@shop.test", "hi"))
		require.NotEmpty(t, send(t, in, transport, "a+Fault-Stored-Drop@shop.test", "hi"))
	}
	require.Len(t, messages(in), 2*len(emailTransports))

	plain := start(t, Options{SMTP: smtp.Options{NoMagic: true}})
	for _, transport := range emailTransports {
		require.Empty(t, send(t, plain, transport, "a+fault-stord-drop@shop.test", "hi"))
	}
}

// The lists come from the errors, so that a new stage or kind of any server is noticed.
func TestEachServerRecognisesTheStagesAndKindsOfTheOthers(t *testing.T) {
	in := start(t, Options{})
	other := script.NewEngine(1, script.Vocabulary{})
	other.Magic = true
	for transport := range in.Addrs {
		for _, action := range []script.Action{{Stage: "?"}, {Stage: "stored", Kind: "?"}} {
			_, err := in.AddRule(script.Rule{Match: script.Match{Transport: transport}, Action: action})
			require.Error(t, err)
			list := regexp.MustCompile(`(?:one of|there are) (.*)`).FindStringSubmatch(err.Error())[1]
			for word := range strings.SplitSeq(list, ", ") {
				require.Error(t, other.CheckAddress("a+fault-"+word+"@x"), word)
			}
		}
	}
}

func TestATakenPortOfAProviderStopsNothingElse(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = busy.Close() }()
	in := start(t, Options{ProviderPort: busy.Addr().(*net.TCPAddr).Port})
	require.ErrorContains(t, in.Failed[0], "resend")
	require.NotContains(t, in.Addrs, "resend")

	done := make(chan string)
	go func() { done <- send(t, in, "smtp", "a+fault-dot-hold@shop.test", "hi") }()
	_, err = in.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	in.ReleaseAll()
	require.Empty(t, <-done)
}

func TestTheOldestMessagesGoAndNoneIsRefused(t *testing.T) {
	in := start(t, Options{}, "MP_MAX_MESSAGES=3")
	for _, transport := range append(Providers(), "smtp", "twilio", "resend", "smtp") {
		require.Empty(t, send(t, in, transport, "ann@shop.test", "hi"))
	}
	for _, a := range in.Ledger() {
		status, _ := request(t, "GET", fmt.Sprintf("%s/mails/%d/raw", in.URL, a.ID), "")
		require.Equal(t, a.ID > 7, status == http.StatusOK, "row %d", a.ID)
	}
	for _, list := range []string{in.Addrs["resend"] + "/emails", in.Addrs["twilio"] + "/2010-04-01/Accounts/AC1/Messages.json"} {
		var got struct{ Data, Messages []any }
		_, text := request(t, "GET", list, "")
		require.NoError(t, json.Unmarshal([]byte(text), &got))
		require.Equal(t, 1, len(got.Data)+len(got.Messages), text)
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A leak of 100 bytes for each message would show.
func TestLongMemoryStopsGrowing(t *testing.T) {
	if testing.Short() {
		t.Skip("sends 42,000 messages")
	}
	in := start(t, Options{MaxMessages: 100})
	in.state.Ledger.Retention.Rows = 200
	n := 0
	round := func(each int) int64 {
		for range each {
			for transport := range in.Addrs {
				n++
				require.Empty(t, send(t, in, transport, fmt.Sprintf("u%d@shop.test", n), strconv.Itoa(n)))
			}
		}
		in.state.Engine.Forget() // bounded by a test of its own
		return liveHeap()
	}
	before := round(3000)
	require.Less(t, round(3000)-before, int64(2<<20))
}

func TestTheWebRootMovesThePage(t *testing.T) {
	in := start(t, Options{}, "MP_WEBROOT=q/mail/")
	require.True(t, strings.HasSuffix(in.URL, "/q/mail"))
	for path, want := range map[string]int{"/q/mail/healthz": 200, "/q/mail": 200, "/": 200, "/healthz": 404} {
		status, _ := request(t, "GET", strings.TrimSuffix(in.URL, "/q/mail")+path, "")
		require.Equal(t, want, status, path)
	}
}

func TestVariables(t *testing.T) {
	var opt Options
	warnings, err := opt.ReadEnvironment([]string{
		"MP_DATABASE=/data/x.db", "MP_NEW=1", "MP_LABEL=", "HOME=/", "MP_ENABLE_CHAOS=true",
		"MP_SMTP_AUTH_ACCEPT_ANY=1", "MP_SMTP_AUTH_ALLOW_INSECURE=1", "MP_SMTP_REQUIRE_TLS=False", "MP_MAX_MESSAGE_SIZE=2",
	})
	require.NoError(t, err)
	require.Equal(t, []string{
		"MP_DATABASE is ignored: emails are not kept over a restart", "MP_NEW is ignored",
	}, warnings)
	require.Equal(t, smtp.Options{MaxMessageBytes: 2 << 20}, opt.SMTP)

	for environ, cause := range map[string]string{
		"MP_MAX_MESSAGES=-1": "MP_MAX_MESSAGES", "MP_MAX_MESSAGES=many": "whole number", "MP_UI_BIND_ADDR=8025": "host:port",
		"MP_SMTP_AUTH=ann": "name:password", "MP_SMTP_AUTH=ann:{SHA}x": "malformed", "MP_WEBROOT=a?b": "only letters",
		"MP_SMTP_REQUIRE_TLS=yes": "MP_SMTP_TLS_CERT", "MP_SMTP_TLS_CERT=none MP_SMTP_TLS_KEY=none": "open none",
		"MP_SMTP_AUTH=a:b MP_SMTP_AUTH_ACCEPT_ANY=1": "contradict",
		"MP_SMTP_AUTH_FILE=none":                     "open none", "MP_UI_AUTH_FILE=none": "open none", "MP_UI_AUTH=ann": "name:password",
		"MP_UI_AUTH_FILE=" + os.DevNull: "no user", "MP_SMTP_AUTH_FILE=" + os.DevNull: "no user",
		"MP_UI_TLS_CERT=cert.pem": "lacks this protection", "MP_SMTP_TLS_REQUIRED=true": "lacks this protection",
	} {
		_, err := new(Options).ReadEnvironment(strings.Fields(environ))
		require.ErrorContains(t, err, cause)
	}
}

func TestATooLargeMessageSizeOnlyWarns(t *testing.T) {
	warnings, err := new(Options).ReadEnvironment([]string{"MP_MAX_MESSAGE_SIZE=9999"})
	require.NoError(t, err)
	require.Contains(t, strings.Join(warnings, "\n"), "limit of 512")
}

func TestProvidersGiveDifferentIDs(t *testing.T) {
	in, id := start(t, Options{}), regexp.MustCompile(`[0-9a-f-]{36}`)
	_, resend := request(t, "POST", in.Addrs["resend"]+"/emails", `{"from":"a@shop.test","to":["b@shop.test"],"subject":"s","text":"t"}`)
	_, postmark := request(t, "POST", in.Addrs["postmark"]+"/email", `{"From":"a@shop.test","To":"b@shop.test","Subject":"s","TextBody":"t"}`)
	require.Regexp(t, id, postmark)
	require.NotEqual(t, id.FindString(resend), id.FindString(postmark))
}

// certificateFiles returns Mailpit's variables for a new certificate, and a client's configuration that trusts it.
func certificateFiles(t *testing.T) ([]string, *tls.Config) {
	config, pool, err := smtp.SelfSigned()
	require.NoError(t, err)
	key, err := x509.MarshalECPrivateKey(config.Certificates[0].PrivateKey.(*ecdsa.PrivateKey))
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "both.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: config.Certificates[0].Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: key})...)
	require.NoError(t, os.WriteFile(file, both, 0o600))
	return []string{"MP_SMTP_TLS_CERT=" + file, "MP_SMTP_TLS_KEY=" + file}, &tls.Config{RootCAs: pool, ServerName: "localhost"}
}

func TestLoginAndTLSCanBeRequired(t *testing.T) {
	environ, trust := certificateFiles(t)
	c, err := netsmtp.Dial(start(t, Options{}, append(environ, "MP_SMTP_AUTH=ann:a bob:b:c", "MP_SMTP_REQUIRE_STARTTLS=true")...).Addr())
	require.NoError(t, err)
	require.ErrorContains(t, c.Mail("a@shop.test"), "STARTTLS")
	require.NoError(t, c.StartTLS(trust))
	require.ErrorContains(t, c.Mail("a@shop.test"), "Authentication required")
	require.NoError(t, c.Auth(netsmtp.PlainAuth("", "bob", "b:c", "127.0.0.1")))
	require.NoError(t, c.Mail("a@shop.test"))
	require.NoError(t, c.Quit())

	conn, err := tls.Dial("tcp", start(t, Options{}, append(environ, "MP_SMTP_REQUIRE_TLS=True")...).Addr(), trust)
	require.NoError(t, err)
	c, err = netsmtp.NewClient(conn, "localhost")
	require.NoError(t, err)
	require.NoError(t, c.Mail("a@shop.test"))
	require.NoError(t, c.Close())
}

func TestATimeoutNamesARefusedLogin(t *testing.T) {
	in := start(t, Options{}, "MP_SMTP_AUTH=ann:a")
	require.Contains(t, send(t, in, "smtp", "bob@shop.test", "s"), "530")
	wrong := netsmtp.PlainAuth("", "ann", "wrong", "127.0.0.1")
	require.ErrorContains(t, netsmtp.SendMail(in.Addr(), wrong, "shop@shop.test", []string{"bob@shop.test"}, nil), "535")
	require.Eventually(t, func() bool { return len(in.state.Ledger.Sessions()) == 2 }, time.Minute, time.Millisecond)
	_, text := request(t, "GET", in.URL+"/wait?recipient=bob@shop.test&timeout=0", "")
	require.Contains(t, text, "a connection: refused once (530 ")
	require.Contains(t, text, "a connection: refused once (535 ")
}

func TestEachEmailOfAConnectionHasItsOwnDrawAtMail(t *testing.T) {
	c, err := netsmtp.Dial(start(t, Options{Rules: []script.Rule{script.On("mail", script.Reply).Code(451).Chance(0.5).Rule()}}).Addr())
	require.NoError(t, err)
	outcomes := map[bool]int{}
	for range 30 {
		outcomes[c.Mail("a@shop.test") == nil]++
		require.NoError(t, c.Reset())
	}
	require.Len(t, outcomes, 2)
	require.NoError(t, c.Quit())
}

func TestOneSearchFindsTheKeptMessagesOfEveryTransport(t *testing.T) {
	in := start(t, Options{MaxMessages: 7})
	for _, transport := range append([]string{"smtp", "resend", "smtp"}, Providers()...) {
		require.Empty(t, send(t, in, transport, "ann@shop.test", "hi"))
	}
	for query, want := range map[string]int{"hello": 7, "to:ann@shop.test": 6, "to:14155550123": 1} {
		var found struct{ Messages []any }
		_, text := request(t, "GET", in.URL+"/api/v1/search?query="+query, "")
		require.NoError(t, json.Unmarshal([]byte(text), &found))
		require.Len(t, found.Messages, want, query)
	}
}

func TestOnlyTheNamedOriginsMayCallMailpitsAPI(t *testing.T) {
	in := start(t, Options{}, "MP_API_CORS=a.test, b.test")
	for origin, want := range map[string]int{"http://b.test": http.StatusOK, "http://c.test": http.StatusForbidden} {
		req, err := http.NewRequest("GET", in.URL+"/api/v1/messages", nil)
		require.NoError(t, err)
		req.Header.Set("Origin", origin)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, want, resp.StatusCode, origin)
	}
}

func TestBounceRuleAlsoAppliesToSMTP(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	rules := []script.Rule{smtp.On(smtp.StageLifecycle, smtp.Bounce).For(time.Hour).Rule()}
	in := start(t, Options{SMTP: smtp.Options{BounceURL: receiver.URL}, Rules: rules})
	require.Empty(t, send(t, in, "smtp", "ann@shop.test", "s"))
	request(t, "POST", in.URL+"/clock", `{"advance":"1h"}`)
	testwait.Until(t, func() bool {
		_, list := request(t, "GET", in.URL+"/bounces", "")
		return strings.Contains(list, `"recipient":"ann@shop.test","code":200`)
	}, "the bounce is delivered")

	in = start(t, Options{Rules: rules})
	require.Empty(t, send(t, in, "smtp", "ann@shop.test", "s"))
	require.Empty(t, in.Ledger()[0].Fault, "without a URL, the rule is for the providers alone")
}
