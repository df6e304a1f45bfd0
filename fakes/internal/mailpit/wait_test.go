package mailpit_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/internal/control"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// The routes of package control that need real messages.

type awaited struct {
	Subject, Cursor string
	Links, Codes    []string
}

func (s server) timeout(query string) (text string, attempts []ledger.Attempt) {
	s.t.Helper()
	r := s.do("GET", "/wait?timeout=0&"+query, "")
	require.Equal(s.t, http.StatusRequestTimeout, r.status, r.body)
	require.Regexp(s.t, `^{"error":`, r.body, "test runners cut a long response off")
	var body struct {
		Error    string
		Attempts []ledger.Attempt
	}
	require.NoError(s.t, json.Unmarshal([]byte(r.body), &body))
	return body.Error, body.Attempts
}

func TestWaitReturnsTheOldestMatchAndTheCursorTheNext(t *testing.T) {
	f := start(t)
	f.mail("joann@x.test", "Reset", "https://x.test/0")
	f.mail("ann@x.test", "Reset", "https://x.test/1 or the code 481516")
	var first, second awaited
	f.get("/wait?recipient=ann@x.test&query=subject:reset", &first)
	require.Equal(t, awaited{"Reset", first.Cursor, []string{"https://x.test/1"}, []string{"481516"}}, first)
	f.do("DELETE", "/api/v1/messages", `{"IDs": ["unknown", "`+first.Cursor+`"]}`)
	require.Len(t, f.list("/api/v1/messages"), 1)

	sent := make(chan error, 1)
	go func() { sent <- f.send(plain("ann@x.test", "Reset", "https://x.test/2")) }()
	f.get("/wait?query=to:ann&timeout=50&after="+first.Cursor, &second)
	require.NoError(t, <-sent)
	require.Equal(t, []string{"https://x.test/2"}, second.Links)
	text, _ := f.timeout("query=to:ann&after=" + second.Cursor)
	require.Contains(t, text, `; ann@x.test: stored once, with the subject "Reset", but deleted; `+
		`ann@x.test: stored once, with the subject "Reset", but not after the cursor`)
	text, _ = f.timeout("recipient=joann@x.test&query=subject:welcome")
	require.Contains(t, text, `joann@x.test: stored once, with the subject "Reset", but the search does not match`)
}

func TestWaitTakesAPatternAsARuleDoes(t *testing.T) {
	f := start(t, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("bob@*"))
	f.mail("ann@x.test", "Reset", "t")
	var m awaited
	f.get("/wait?timeout=0&recipient=*@X.test", &m)
	require.Equal(t, "Reset", m.Subject)
	require.Error(t, f.send(plain("bob@x.test", "s", "t")))
	text, _ := f.timeout("recipient=bob@*")
	require.Contains(t, text, "bob@x.test: refused with 451 once")
}

func TestATimeoutSaysWhatHappenedToTheRecipient(t *testing.T) {
	f := start(t,
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("ann@x.test"),
		smtp.On(smtp.StageDot, smtp.Reply).Code(250).To("bob@x.test"),
		smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("carl@x.test"))
	for range 2 {
		require.Error(t, f.send(plain("ann@x.test", "s", "t")))
	}
	f.mail("bob@x.test", "s", "t")
	sent := make(chan error, 1)
	go func() { sent <- f.send(plain("carl@x.test", "s", "t")) }()
	_, err := f.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	f.do("PUT", "/api/v1/chaos", `{"Sender": {"Probability": 100}}`)
	require.Error(t, f.send(plain("dora@x.test", "s", "t")))

	for query, want := range map[string]string{
		"query=to:ann@x.test":  "ann@x.test: refused with 451 twice, by rule r1",
		"recipient=BOB@x.test": "bob@x.test: accepted with 250 but not stored once, by rule r2",
		"query=addressed:carl": "carl@x.test: held at stage dot once, by rule r3",
		"query=to:dora":        "nothing was sent to that recipient; before a recipient was named: refused with 451 once, by rule chaos-sender",
	} {
		text, attempts := f.timeout(query)
		require.Regexp(t, "within 0s; "+want+"$", text)
		require.NotEmpty(t, attempts)
	}
	f.ReleaseAll()
	require.NoError(t, <-sent)
}

func TestParallelTestsWithTheirOwnRulesDoNotDisturbEachOther(t *testing.T) {
	shared := start(t).server
	for i := range 16 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			s, to := server{t, shared.url, shared.smtp}, fmt.Sprintf("%d+a@x.test", i)
			for range 3 {
				r := s.do("POST", "/rules", `{"match": {"recipient": "`+to+`"}, "action": {"stage": "rcpt", "kind": "reply", "code": 451}}`)
				require.Equal(t, http.StatusCreated, r.status, r.body)
				s.timeout("query=is:unread&recipient=" + to)
				require.ErrorContains(t, s.send(plain(to, to, "t")), "451")
				require.Equal(t, http.StatusNoContent, s.do("DELETE", "/rules?recipient="+to, "").status)
				s.mail(to, to, "t")
				var m awaited
				s.get("/wait?query=is:unread&recipient="+to, &m)
				require.Equal(t, to, m.Subject)
			}
		})
	}
}

func TestAWrongWaitOrRemovalIsRefused(t *testing.T) {
	f := start(t, smtp.On(smtp.StageRcpt, smtp.Drop))
	for query, cause := range map[string]string{
		"": "what to wait for", "query=a&timeout=soon": "soon", "query=a&timeout=5000": "seconds", "query=a&after=7": "Cursor",
		"query=after:never": `never\" is no date`, "recipient=Ann+<ann@x.test>": "without a name",
	} {
		r := f.do("GET", "/wait?"+query, "")
		require.Equal(t, http.StatusBadRequest, r.status, query)
		require.Contains(t, r.body, cause)
	}
	for _, query := range []string{"recipient=", "to=ann"} {
		require.Equal(t, http.StatusBadRequest, f.do("DELETE", "/rules?"+query, "").status)
	}
	require.Len(t, f.Rules(), 1)
}

func TestAllowedOriginsMayUseOnlyTheMailbox(t *testing.T) {
	web := httptest.NewServer(control.Handler(control.API{
		Engine: script.NewEngine(1, script.Vocabulary{}), Holds: script.NewHolds(), Ledger: ledger.New(),
		Origins: []string{"http://app.test:3000", " other.test"},
	}))
	t.Cleanup(web.Close)
	for _, c := range []struct {
		method, path, origin string
		status               int
	}{
		{"GET", "/api/v1/messages", "http://app.test:3000", 200},
		{"OPTIONS", "/api/v1/messages", "https://OTHER.test", 200},
		{"GET", "/wait?query=a&timeout=0", "http://other.test", 408},
		{"GET", "/api/v1/messages", "http://app.test:3001", 403},
		{"GET", "/api/events", "null", 403},
		{"DELETE", "/rules", "http://app.test:3000", 403},
	} {
		r := server{t: t, url: web.URL}.do(c.method, c.path, "", "Origin", c.origin)
		require.Equal(t, c.status, r.status, c)
		require.Equal(t, c.status != 403, r.header.Get("Access-Control-Allow-Origin") == c.origin, c)
		require.Equal(t, c.status == 403 && c.path != "/rules", strings.Contains(r.body, "MP_API_CORS"), c)
	}
}
