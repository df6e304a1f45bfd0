package control

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/fakes/decode"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"), goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

var vocab = script.Vocabulary{
	Stages:     []script.Stage{"a", "b"},
	Actions:    map[script.Kind][]script.Stage{script.Drop: {"a", "b"}, script.HoldUntilReleased: {"b"}},
	KeyKnownAt: []script.Stage{"b"},
}

type fake struct {
	API
	*httptest.Server
	t     *testing.T
	mails map[int64][]byte
	open  *bool
}

func start(t *testing.T) *fake {
	f := &fake{t: t, mails: map[int64][]byte{}}
	f.API = API{
		Name: "test", Facts: map[string]string{"address": "nowhere"},
		Engine: script.NewEngine(7, vocab), Holds: script.NewHolds(), Ledger: ledger.New(),
		Mail:   func(id int64) ([]byte, bool) { b, ok := f.mails[id]; return b, ok },
		Forget: func() { clear(f.mails) },
		Open:   func(open bool) error { f.open = &open; return nil },
	}
	f.Server = httptest.NewServer(Handler(f.API))
	t.Cleanup(f.Close)
	return f
}

func (f *fake) row(key string, stored bool) {
	r := f.Ledger.Begin(ledger.Attempt{Recipient: "a@x"})
	r.Update(func(a *ledger.Attempt) { a.Key, a.DotAt = key, 1 })
	if stored {
		r.Store("", 1)
	}
	r.Finish(2, nil)
}

func (f *fake) do(method, path, body string, want int) string {
	f.t.Helper()
	req, err := http.NewRequest(method, f.URL+path, strings.NewReader(body))
	require.NoError(f.t, err)
	resp, err := f.Client().Do(req)
	require.NoError(f.t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	require.NoError(f.t, err)
	require.Equal(f.t, want, resp.StatusCode, "%s %s: %s", method, path, b)
	return string(b)
}

func (f *fake) get(path string, v any) {
	f.t.Helper()
	require.NoError(f.t, json.Unmarshal([]byte(f.do("GET", path, "", 200)), v))
}

func TestLedgerPagesFiltersAndStreams(t *testing.T) {
	f := start(t)
	for i := range 600 {
		f.row(fmt.Sprint("k", i%300), true)
	}
	f.row("absent", false)
	open := f.Ledger.Begin(ledger.Attempt{Recipient: "running@x"})

	var page struct {
		Rows    []ledger.Attempt
		Running []ledger.Attempt
		Next    int64
	}
	f.get("/ledger?limit=400", &page)
	require.Len(t, page.Rows, 400)
	require.Len(t, page.Running, 1)
	f.get(fmt.Sprint("/ledger?limit=400&since=", page.Next), &page)
	require.Len(t, page.Rows, 201)
	f.get("/ledger?tail=3", &page)
	require.Equal(t, "absent", page.Rows[2].Key)
	require.Len(t, page.Rows, 3)
	f.get("/ledger?key=k7&duplicated=true", &page)
	require.Len(t, page.Rows, 1)
	require.Equal(t, 2, page.Rows[0].Copy)
	require.Contains(t, f.do("GET", "/ledger?kye=k7", "", 400), "unknown filter")

	rows, err := ledger.Decode(strings.NewReader(f.do("GET", "/ledger?format=jsonl", "", 200)))
	require.NoError(t, err)
	require.Len(t, rows, 602, "601 that are finished, and one that runs")
	require.Contains(t, f.do("GET", "/log?key=absent", "", 200), "nothing stored")

	var v ledger.Verdict
	f.get("/verdict?key=k7", &v)
	require.Equal(t, "duplicated", v.Verdict)
	var all struct {
		Keys     int
		Counts   map[string]int
		Verdicts []ledger.Verdict
	}
	f.get("/verdict?only=absent", &all)
	require.Equal(t, 301, all.Keys)
	require.Equal(t, 300, all.Counts["duplicated"])
	require.Len(t, all.Verdicts, 1)

	f.do("POST", "/reset", "", 204)
	f.get("/ledger", &page)
	require.Empty(t, page.Rows)
	open.Finish(1, nil) // it was forgotten
	f.get("/ledger", &page)
	require.Empty(t, page.Rows)
}

func TestRulesOverHTTP(t *testing.T) {
	f := start(t)
	require.JSONEq(t, `{"ids":["r1"]}`, f.do("POST", "/rules", `{"match":{"key":"k*","nth":"1-2"},"action":{"kind":"drop","stage":"b"}}`, 201))
	f.do("POST", "/rules", `[{"action":{"kind":"drop","stage":"a"}},{"id":"mine","action":{"kind":"drop","stage":"b"},"count":2}]`, 201)
	f.do("POST", "/rules", `{"rules":[{"action":{"kind":"drop","stage":"a"}}]}`, 201)
	var got struct{ Rules []script.State }
	f.get("/rules", &got)
	require.Len(t, got.Rules, 4)
	require.Equal(t, script.Range{From: 1, To: 2}, got.Rules[0].Match.Nth)
	for _, tc := range []struct {
		body, says string
		status     int
	}{
		{``, "empty", 400},
		{`{`, "rules", 400},
		{`{"action":{"kind":"drop","stage":"a"},"cuont":1}`, "cuont", 400},
		{`{"action":{"kind":"drop","stage":"a"}} {}`, "after top-level", 400},
		{`{"match":{"nth":"3-1"},"action":{"kind":"drop","stage":"a"}}`, "range", 400},
		{`{"action":{"kind":"drop","stage":"z"}}`, "action.stage", 422},
		{`{"action":{"kind":"dorp","stage":"a"}}`, "action.kind", 422},
		{`{"action":{"kind":"hold","stage":"a"}}`, "is not possible", 422},
		{`{"match":{"key":"k"},"action":{"kind":"drop","stage":"a"}}`, "headers were read", 422},
		{`{"match":{"key":"["},"action":{"kind":"drop","stage":"b"}}`, "pattern", 422},
		{`{"match":{"probability":2},"action":{"kind":"drop","stage":"b"}}`, "probability", 422},
		{`{"id":"mine","action":{"kind":"drop","stage":"b"}}`, "taken", 422},
		{`[{"action":{"kind":"drop","stage":"a"}},{"action":{"kind":"drop","stage":"z"}}]`, "rule 2", 422},
		{strings.Repeat(" ", maxBody+1), "too large", 413},
	} {
		require.Contains(t, f.do("POST", "/rules", tc.body, tc.status), tc.says, tc.body)
	}
	f.get("/rules", &got)
	require.Len(t, got.Rules, 4, "a refused list adds nothing")
	f.do("DELETE", "/rules/mine", "", 204)
	f.do("DELETE", "/rules/mine", "", 404)
	f.do("DELETE", "/rules", "", 204)
	require.Empty(t, f.Engine.Rules())
}

func TestHoldsClockAndListener(t *testing.T) {
	f := start(t)
	done := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := f.Holds.Wait(script.Hold{Key: "k"}, time.Minute, nil)
			done <- err
		}()
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := f.Holds.Await(ctx, func(h script.Hold) bool { return h.ID == 2 })
	require.NoError(t, err)
	for _, body := range []string{``, `{}`, `{"id":1,"all":true}`, `{"ids":1}`, `x`} {
		f.do("POST", "/release", body, 400)
	}
	f.do("POST", "/release", `{"id":9}`, 404)
	f.do("POST", "/release", `{"id":1}`, 200)
	require.NoError(t, <-done)
	f.do("POST", "/release", `{"all":true}`, 200)
	require.NoError(t, <-done)

	before := f.Engine.Now()
	f.do("POST", "/clock", `{"advance":"24h"}`, 200)
	require.Greater(t, f.Engine.Now()-before, 24*time.Hour)
	f.do("POST", "/clock", `{"advance":"-1h"}`, 400)
	f.do("POST", "/clock", ``, 400)

	f.do("POST", "/listener", `{"open":false}`, 204)
	require.False(t, *f.open)
	f.do("POST", "/listener", `{}`, 400)
}

func TestEvents(t *testing.T) {
	f := start(t)
	f.row("before", true)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", f.URL+"/events?since=0", nil)
	require.NoError(t, err)
	resp, err := f.Client().Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	next := func(prefix string) string {
		for lines.Scan() {
			if s, ok := strings.CutPrefix(lines.Text(), prefix); ok {
				return s
			}
		}
		require.FailNow(t, "stream ended", "waiting for %q: %v", prefix, lines.Err())
		return ""
	}
	require.Equal(t, "1", next("id: "))
	require.Contains(t, next("data: "), "before")
	f.row("after", true)
	require.Equal(t, "2", next("id: "))
	require.Contains(t, next("data: "), "after")
	f.Ledger.Reset()
	f.row("anew", true)
	next("event: reset")
	require.Equal(t, "1", next("id: "))
}

func TestAForeignPageCannotUseIt(t *testing.T) {
	f := start(t)
	for origin, want := range map[string]int{"http://evil.example": 403, f.URL: 204} {
		req, err := http.NewRequest("DELETE", f.URL+"/rules", nil)
		require.NoError(t, err)
		req.Header.Set("Origin", origin)
		resp, err := f.Client().Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, want, resp.StatusCode, origin)
	}
}

func TestBehindAProxyOnlyItsOwnPageCanUseIt(t *testing.T) {
	f := start(t)
	for _, c := range []struct {
		host, site string
		allowed    bool
	}{
		{"127.0.0.1:8025", "same-origin", true},
		{"127.0.0.1:8025", "same-site", false},
		{"127.0.0.1:8025", "cross-site", false},
		{"127.0.0.1:8025", "", false},
		{"mail.shop.test", "", true},
		{"mail.shop.test", "same-site", false}, // the proxy listens on another port, and has dropped that from Host
	} {
		for _, path := range []string{"/rules", "/api/v1/messages"} {
			req, err := http.NewRequest("DELETE", f.URL+path, nil)
			require.NoError(t, err)
			req.Host = c.host
			req.Header.Set("Origin", "https://mail.shop.test")
			req.Header.Set("Sec-Fetch-Site", c.site)
			resp, err := f.Client().Do(req)
			require.NoError(t, err)
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			resp.Body.Close()
			if c.allowed {
				require.Less(t, resp.StatusCode, 300, "%s %+v", path, c)
			} else {
				require.Equal(t, http.StatusForbidden, resp.StatusCode, "%s %+v", path, c)
				require.Contains(t, string(body), "pass on the Host header")
			}
		}
	}
}

func TestMailsAreShownSafely(t *testing.T) {
	f := start(t)
	f.mails[1] = []byte("From: a@x\r\nSubject: =?utf-8?q?caf=C3=A9?=\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n" +
		"--b\r\nContent-Type: text/plain\r\n\r\nplain\r\n--b\r\nContent-Type: text/html\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n<script>alert(1)</script>=20hi\r\n" +
		"--b\r\nContent-Type: application/pdf; name=t.pdf\r\nContent-Transfer-Encoding: base64\r\n\r\nAAAA\r\nAAAA\r\n--b--\r\n")
	f.mails[2] = []byte("\xff\x00 not an email")
	var v view
	f.get("/mails/1", &v)
	require.Equal(t, "plain", v.Text)
	require.True(t, v.HasHTML)
	require.Equal(t, []part{{Name: "t.pdf", Type: "application/pdf", Size: 6}}, v.Attachments)
	require.Contains(t, v.Headers, [2]string{"Subject", "café"})
	resp, err := f.Client().Get(f.URL + "/mails/1/html")
	require.NoError(t, err)
	resp.Body.Close()
	csp := resp.Header.Get("Content-Security-Policy")
	require.Contains(t, csp, "sandbox allow-popups allow-popups-to-escape-sandbox;")
	require.Contains(t, csp, "default-src 'none'")
	require.NotContains(t, csp, "script")
	file, err := f.Client().Get(f.URL + "/mails/1/attachments/0")
	require.NoError(t, err)
	file.Body.Close()
	require.Equal(t, "application/pdf", file.Header.Get("Content-Type"))
	require.Equal(t, `attachment; filename=t.pdf`, file.Header.Get("Content-Disposition"), "a PDF may hold scripts")
	f.do("GET", "/mails/1/attachments/1", "", 404)
	f.get("/mails/2", &v)
	require.NotEmpty(t, v.Problem)
	f.do("GET", "/mails/3", "", 404)
	f.do("GET", "/mails/x", "", 400)
}

func TestInlineImageIsShownInTheHTML(t *testing.T) {
	f := start(t)
	f.mails[1] = []byte("Content-Type: multipart/related; boundary=b\r\n\r\n--b\r\nContent-Type: text/html\r\n\r\n<img src=\"cid:logo@x\">\r\n" +
		"--b\r\nContent-Type: image/png\r\nContent-Id: <logo@x>\r\nContent-Transfer-Encoding: base64\r\n\r\nAAAA\r\n--b--\r\n")
	require.Contains(t, f.do("GET", "/mails/1/html", "", 200), `<img src="data:image/png;base64,AAAA">`)
}

func TestQuietAnswersWhenNoAttemptRunsAnyMore(t *testing.T) {
	f := start(t)
	row := f.Ledger.Begin(ledger.Attempt{Key: "k"})
	f.do("GET", "/quiet?for=10ms&within=50ms", "", 408)
	row.Finish(1, nil)
	require.Contains(t, f.do("GET", "/quiet?for=10ms", "", 200), `"rows": 1`)
	f.do("GET", "/quiet?for=soon", "", 400)
}

func TestThePageNeedsNothingFromElsewhere(t *testing.T) {
	f := start(t)
	paths := []string{"/"}
	for _, found := range regexp.MustCompile(`(?:src|href)="([^"]+\.(?:js|css))"`).FindAllStringSubmatch(f.do("GET", "/", "", 200), -1) {
		paths = append(paths, "/"+found[1])
	}
	require.Contains(t, paths, "/app.js")
	for _, path := range paths {
		body := f.do("GET", path, "", 200)
		require.NotContains(t, body, "http://")
		require.NotContains(t, body, "https://")
	}
	f.do("GET", "/nothing", "", 404)
}

func FuzzRender(f *testing.F) {
	f.Add([]byte("Subject: x\r\n\r\nhi"))
	f.Add([]byte("Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n--b--"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, err := json.Marshal(render(decode.Email(raw), len(raw)))
		require.NoError(t, err)
	})
}

func FuzzControlBodies(f *testing.F) {
	f.Add(`{"id":1}`)
	f.Add(`{"advance":"1h"}`)
	f.Add(`{"rules":true}`)
	h := Handler(API{
		Name: "fuzz", Engine: script.NewEngine(1, vocab), Holds: script.NewHolds(), Ledger: ledger.New(),
	})
	f.Fuzz(func(t *testing.T, body string) {
		for _, path := range []string{"/rules", "/release", "/reset", "/clock", "/listener"} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest("POST", path, strings.NewReader(body)))
			require.Contains(t, []int{200, 201, 204, 400, 404, 413, 422, 501}, w.Code, "%s: %s", path, w.Body)
			if w.Code >= 400 {
				require.True(t, json.Valid(w.Body.Bytes()))
			}
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("DELETE", "/rules", nil))
	})
}
