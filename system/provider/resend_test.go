package provider_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
	"mailproof/system/render"
)

// resend shows the fake API to the suite.
type resend struct {
	behaving
	url string
}

func startResend(t testing.TB, opt resendapi.Options) *resendapi.Server {
	t.Helper()
	srv, err := resendapi.Start(opt)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, srv.Close()) })
	return srv
}

func (p resend) Sender(t *testing.T, limit time.Duration) provider.EmailSender {
	return resendSender(t, provider.ResendConfig{URL: p.url, SendTimeout: limit})
}

func resendSender(t testing.TB, cfg provider.ResendConfig) *provider.ResendSender {
	t.Helper()
	cfg.APIKey, cfg.UserAgents = "re_test", []string{"notifyd-1.ticket-1", "notifyd-1.ticket-2"}
	s, err := provider.NewResendSender(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// earlyBody is longer than all buffers between two processes (Linux: 4 MiB of
// the sender, 6 MiB of the receiver at most).
var earlyBody = sync.OnceValue(func() []byte { return resendBody("early", strings.Repeat("x", 16<<20)) })

// resendMail is a request with its key. The emails of the behaviours "before the
// commit" cannot leave the process as long as nobody reads them.
func resendMail(key string) provider.Message {
	m := provider.Message{From: "tickets@example.org", To: "bob@customer.test", IdempotencyKey: key}
	if m.Bytes = resendBody(key, "Your ticket."); key == "early" {
		m.Bytes = earlyBody()
	}
	return m
}

func resendBody(key, text string) []byte {
	b, err := json.Marshal(map[string]any{
		"from": "tickets@example.org", "to": []string{"bob@customer.test"}, "subject": "ticket " + key, "text": text,
		"headers": map[string]string{"X-Dedupe-Key": key},
	})
	if err != nil {
		panic(err) // strings always encode
	}
	return b
}

func TestResendSenderPassesTheSuite(t *testing.T) {
	t.Parallel()
	earlyBody() // outside of what is timed
	rules := map[providertest.Behaviour]script.Builder{
		providertest.RejectTemporarily: resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(503),
		providertest.RejectPermanently: resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(422),
		providertest.RefuseClient:      resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(401),
		// An HTTP server says nothing before the last byte. What a sender can see
		// is that it stops taking the request: see resendMail.
		providertest.DropBefore:      resendapi.On(resendapi.StageBody, resendapi.Drop).Bytes(1000),
		providertest.HangBefore:      resendapi.On(resendapi.StageConnect, resendapi.Hang),
		providertest.StoreThenDrop:   resendapi.On(resendapi.StageStored, resendapi.Drop),
		providertest.StoreThenReset:  resendapi.On(resendapi.StageStored, resendapi.Reset),
		providertest.StoreThenHang:   resendapi.On(resendapi.StageStored, resendapi.Hang),
		providertest.StoreThenNoise:  resendapi.On(resendapi.StageStored, resendapi.Garbage),
		providertest.StoreThenHalf:   resendapi.On(resendapi.StageStored, resendapi.Cut),
		providertest.AcceptThenClose: resendapi.On(resendapi.StageReplied, resendapi.Drop),
	}
	providertest.Run(t, providertest.Suite{
		New: func(t *testing.T) providertest.Provider {
			srv := startResend(t, resendapi.Options{})
			return resend{behaving{srv.Fake, rules}, srv.URL}
		},
		Mail: resendMail,
		Longer: func(m provider.Message, tail string) provider.Message {
			m.Bytes = resendBody(m.IdempotencyKey, "Your ticket."+tail)
			return m
		},
	})
}

// Every answer that the API documents, and what else may stand in its place.
func TestResendAnswers(t *testing.T) {
	t.Parallel()
	name := func(n string) string { return `{"statusCode":0,"message":"m","name":"` + n + `"}` }
	for _, c := range []struct {
		status     int
		body       string
		want, half string // half: the request was not sent whole
	}{
		{200, `{"id":"1"}`, "accepted", "transient"},
		{201, `{"id":"1"}`, "accepted", "transient"},
		{200, `{}`, "ambiguous", "transient"},
		{200, `{"id":""}`, "ambiguous", "transient"},
		{200, ``, "ambiguous", "transient"},
		{200, `<html>`, "ambiguous", "transient"},
		{204, ``, "ambiguous", "transient"},
		{302, ``, "sender rejected", "sender rejected"},
		{303, ``, "ambiguous", "transient"},
		{400, name("validation_error"), "permanent", "permanent"},
		{400, name("invalid_idempotency_key"), "permanent", "permanent"},
		{401, name("missing_api_key"), "sender rejected", "sender rejected"},
		{403, name("validation_error"), "sender rejected", "sender rejected"},
		{404, name("not_found"), "sender rejected", "sender rejected"},
		{405, name("method_not_allowed"), "sender rejected", "sender rejected"},
		{408, ``, "transient", "transient"},
		{409, name("concurrent_idempotent_requests"), "transient", "transient"},
		{409, name("resource_locked"), "transient", "transient"},
		{409, name("invalid_idempotent_request"), "ambiguous", "ambiguous"},
		{413, ``, "permanent", "permanent"},
		{422, name("missing_required_field"), "permanent", "permanent"},
		{429, name("rate_limit_exceeded"), "transient", "transient"},
		{429, name("daily_quota_exceeded"), "sender rejected", "sender rejected"},
		{429, name("monthly_quota_exceeded"), "sender rejected", "sender rejected"},
		{451, name("security_error"), "permanent", "permanent"},
		{500, name("application_error"), "ambiguous", "transient"},
		{502, `<html>`, "ambiguous", "transient"},
		{503, name("service_unavailable"), "transient", "transient"},
		{504, ``, "ambiguous", "transient"},
		{520, ``, "ambiguous", "transient"},
	} {
		for whole, want := range map[bool]string{true: c.want, false: c.half} {
			id, err := provider.ClassifyResend(c.status, http.Header{}, []byte(c.body), whole)
			require.Equal(t, want, outcome(err), "%d %s whole=%t", c.status, c.body, whole)
			require.Equal(t, want == "accepted", id != "", "%d %s", c.status, c.body)
		}
	}
}

// An email that is alone at night must not use up its attempts while the API is down.
func TestResendOutageIsFree(t *testing.T) {
	t.Parallel()
	_, err := provider.ClassifyResend(503, nil, nil, true)
	f := failureOf(t, err)
	require.True(t, f.Unavailable)
	require.True(t, f.Free)
}

func TestResendThrottleIsFree(t *testing.T) {
	t.Parallel()
	srv := startResend(t, resendapi.Options{RateLimit: 1})
	s := resendSender(t, provider.ResendConfig{URL: srv.URL})
	var throttled *provider.TransientError
	for i := 0; throttled == nil && i < 50; i++ {
		_, err := s.Send(t.Context(), resendMail(fmt.Sprint("k", i)), nil)
		throttled, _ = errors.AsType[*provider.TransientError](err)
	}
	require.NotNil(t, throttled)
	require.True(t, throttled.Free)
	require.Positive(t, throttled.RetryAfter)
}

// The same request again, after each way of losing an answer: one copy, the id
// of the first, and no request that differs by a byte.
func TestResendSameKeyIsOneMail(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]resendapi.Builder{
		"drop":  resendapi.On(resendapi.StageStored, resendapi.Drop),
		"reset": resendapi.On(resendapi.StageStored, resendapi.Reset),
		"500":   resendapi.On(resendapi.StageStored, resendapi.Reply).Code(500),
		"no id": resendapi.On(resendapi.StageStored, resendapi.NoID),
		"half":  resendapi.On(resendapi.StageStored, resendapi.Cut),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := startResend(t, resendapi.Options{Rules: []resendapi.Rule{r.Times(1).Rule()}})
			s := resendSender(t, provider.ResendConfig{URL: srv.URL})
			_, err := s.Send(t.Context(), resendMail("k"), nil)
			require.Equal(t, "ambiguous", outcome(err), "%v", err)
			require.Len(t, srv.Ledger(), 1, "one call, one request")
			id, err := s.Send(t.Context(), resendMail("k"), nil)
			require.NoError(t, err)
			require.NotEmpty(t, id)
			require.Equal(t, 1, srv.Verdict("k").Copies)
			for _, a := range srv.Ledger() {
				require.NotEqual(t, 409, a.Code, "the same bytes")
				require.Contains(t, a.Client, "notifyd-1.ticket-")
			}
		})
	}
}

// Some servers answer twice. The second answer must not decide about the next
// email.
func TestResendStrayAnswer(t *testing.T) {
	t.Parallel()
	answer := "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n" + `{"id":"1"}`
	asked, said := make(chan struct{}), make(chan struct{})
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		for {
			req, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, req.Body)
			_, _ = fmt.Fprint(c, answer)
			if req.Header.Get("Idempotency-Key") == "first" {
				<-asked
				_, _ = fmt.Fprint(c, "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
				close(said)
			}
		}
	})
	s := resendSender(t, provider.ResendConfig{URL: "http://" + addr})
	_, err := s.Send(t.Context(), resendMail("first"), nil)
	require.NoError(t, err)
	_, err = s.Send(t.Context(), resendMail("next"), func() error { close(asked); <-said; return nil })
	require.NoError(t, err)
}

func TestResendCertificateThatDoesNotHold(t *testing.T) {
	t.Parallel()
	srv := httptest.NewTLSServer(http.NotFoundHandler())
	defer srv.Close()
	s := resendSender(t, provider.ResendConfig{URL: srv.URL})
	_, err := s.Send(t.Context(), resendMail("k"), nil)
	require.Equal(t, "sender rejected", outcome(err), "%v", err)
}

// A server that refuses before it has the request (a proxy with a limit) is
// understood although the request never went out whole.
func TestResendAnswerBeforeTheRequestIsWhole(t *testing.T) {
	t.Parallel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		if _, err := r.ReadString(' '); err != nil { // "POST "
			return
		}
		_, _ = fmt.Fprint(c, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		_ = c.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, r)
	})
	s := resendSender(t, provider.ResendConfig{URL: "http://" + addr, SendTimeout: time.Minute})
	asked := false
	_, err := s.Send(t.Context(), resendMail("early"), func() error { asked = true; return nil })
	require.Equal(t, "permanent", outcome(err), "%v", err)
	require.False(t, asked)
}

func TestStoredForAnotherTransport(t *testing.T) {
	t.Parallel()
	r := resendSender(t, provider.ResendConfig{URL: startResend(t, resendapi.Options{}).URL})
	_, err := r.Send(t.Context(), providertest.Mail("k"), nil)
	require.Equal(t, "permanent", outcome(err), "%v", err)
	s := sender(t, provider.SMTPConfig{Addr: "127.0.0.1:1"})
	_, err = s.Send(t.Context(), resendMail("k"), nil)
	require.Equal(t, "permanent", outcome(err), "%v", err)
}

func TestResendConfigIsChecked(t *testing.T) {
	t.Parallel()
	good := provider.ResendConfig{URL: "https://api.resend.com", APIKey: "re_1", UserAgents: []string{"x"}}
	_, err := provider.NewResendSender(good)
	require.NoError(t, err)
	for want, change := range map[string]func(*provider.ResendConfig){
		"in the clear":    func(c *provider.ResendConfig) { c.URL = "http://api.resend.com" },
		"must be https":   func(c *provider.ResendConfig) { c.URL = "api.resend.com" },
		"no user, query":  func(c *provider.ResendConfig) { c.URL = "https://a:b@api.resend.com" },
		"API key":         func(c *provider.ResendConfig) { c.APIKey = "a\r\nb" },
		"is missing":      func(c *provider.ResendConfig) { c.UserAgents = nil },
		"User-Agent":      func(c *provider.ResendConfig) { c.UserAgents = []string{""} },
		"not be negative": func(c *provider.ResendConfig) { c.SendTimeout = -1 },
	} {
		c := good
		change(&c)
		_, err := provider.NewResendSender(c)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "re_1")
	}
}

func TestRenderResendIsStable(t *testing.T) {
	t.Parallel()
	r, err := render.NewRenderer(render.RendererConfig{From: "tickets@example.org"})
	require.NoError(t, err)
	srv := startResend(t, resendapi.Options{})
	s := resendSender(t, provider.ResendConfig{URL: srv.URL})
	n := 0
	rapid.Check(t, func(t *rapid.T) {
		n++
		in := render.Rendering{
			Template: contract.TemplateTicketConfirmed, DedupeKey: fmt.Sprint("ticket:", n), BookingID: rapid.String().Draw(t, "booking"),
			To: fmt.Sprintf("bob%d@customer.test", n), Date: time.Unix(1_700_000_000, 0), // else two drawn alike are one email under two keys
			Data: contract.EventData{Name: rapid.String().Draw(t, "name"), Event: rapid.String().Draw(t, "event"), Locale: rapid.SampledFrom([]string{"", "vi", "en"}).Draw(t, "locale")},
		}
		one, err := r.RenderResend(in)
		require.NoError(t, err)
		two, err := r.RenderResend(in)
		require.NoError(t, err)
		require.True(t, bytes.Equal(one.Bytes, two.Bytes))
		require.NotContains(t, strings.ToLower(string(one.Bytes)), "idempotency-key", "OB-05")
		_, err = s.Send(t.Context(), one, nil)
		require.NoError(t, err)
	})
	for _, a := range srv.Ledger() {
		require.NotEqual(t, 409, a.Code, a.Key)
	}
}

func TestResendTag(t *testing.T) {
	t.Parallel()
	legal := regexp.MustCompile(`^[A-Za-z0-9_-]{1,256}$`)
	for _, key := range []string{"k", "ticket:0198f2d7-7c6e-7d1a-9a2b-0123456789ab:v2", strings.Repeat("~", 192)} {
		tag := provider.ResendTag(key)
		require.Regexp(t, legal, tag)
		got, ok := provider.ResendTagged(tag)
		require.True(t, ok)
		require.Equal(t, key, got)
	}
	long := strings.Repeat("k", 193)
	require.Regexp(t, legal, provider.ResendTag(long))
	require.NotEqual(t, provider.ResendTag(long), provider.ResendTag(long+"k"))
	for _, tag := range []string{"", "!", "YQ==", "_", provider.ResendTag(long), "IA"} {
		_, ok := provider.ResendTagged(tag)
		require.False(t, ok, tag)
	}
}

// The body is too long for the buffers. A short one would race with the server's close, and could end as ambiguous.
func TestResendRejectionBeforeTheBodyIsTransient(t *testing.T) {
	t.Parallel()
	srv := startResend(t, resendapi.Options{Rules: []script.Rule{resendapi.On(resendapi.StageHeaders, resendapi.Reply).Code(503).Rule()}})
	_, err := resendSender(t, provider.ResendConfig{URL: srv.URL, SendTimeout: time.Minute}).Send(t.Context(), resendMail("early"), nil)
	require.ErrorAs(t, err, new(*provider.TransientError))
}

func TestResendRefusesAnAddressThatIsNotASCII(t *testing.T) {
	t.Parallel()
	srv := startResend(t, resendapi.Options{})
	s := resendSender(t, provider.ResendConfig{URL: srv.URL})
	send := func(from, to string) error {
		r, err := render.NewRenderer(render.RendererConfig{From: from})
		require.NoError(t, err)
		in := render.Rendering{Template: contract.TemplateTicketConfirmed, DedupeKey: "ticket:b-42", BookingID: "b-42", To: to}
		m, err := r.RenderResend(in)
		require.NoError(t, err)
		m.IdempotencyKey = fmt.Sprintf("%x", from+to)
		_, err = s.Send(t.Context(), m, nil)
		return err
	}
	require.ErrorAs(t, send("shop@shop.test", "jörg@customer.test"), new(*provider.PermanentError), "it ends only this email")
	require.ErrorAs(t, send("büro@shop.test", "ann@customer.test"), new(*provider.SenderRejectedError), "it pauses sending")
	require.NoError(t, send("Müller <shop@shop.test>", "anna@bücher.test"), "the domain is sent in punycode")
}
