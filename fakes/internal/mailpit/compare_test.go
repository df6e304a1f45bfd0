package mailpit_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	netsmtp "net/smtp"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const recorded = "testdata/mailpit.txt"

func TestResponsesAreThoseRecordedFromMailpit(t *testing.T) {
	want, err := os.ReadFile(recorded)
	require.NoError(t, err)
	got := transcript(t, start(t).server)
	for i, line := range strings.Split(string(want), "\n")[1:] {
		assert.Equal(t, line, got[i], "after %s", got[max(i-1, 0)])
	}
}

func TestMailpitResponsesAreRecorded(t *testing.T) {
	s := startMailpit(t)
	var info struct{ Version string }
	s.get("/api/v1/info", &info)
	head := "# Responses of Mailpit " + info.Version + ", written by make mailpit. compare_test.go says what is masked.\n"
	require.NoError(t, os.WriteFile(recorded, []byte(head+strings.Join(transcript(t, s), "\n")), 0o644))
}

func TestMailpitAndTheFakeAgreeOnRandomSearches(t *testing.T) {
	mailpit, fake := startMailpit(t), start(t).server
	theirs, ours := mailpit.fill(), fake.fill()
	mailpit.do("GET", "/view/"+theirs[1]+".txt", "")
	fake.do("GET", "/view/"+ours[1]+".txt", "")
	term := rapid.Custom(func(t *rapid.T) string {
		sign := rapid.SampledFrom([]string{"", "", "-", "!"}).Draw(t, "sign")
		if rapid.IntRange(0, 3).Draw(t, "kind") == 3 {
			return sign + rapid.SampledFrom(otherTerms).Draw(t, "term")
		}
		return sign + rapid.SampledFrom(prefixes).Draw(t, "prefix") + rapid.SampledFrom(values).Draw(t, "value")
	})
	rapid.Check(t, func(t *rapid.T) {
		terms := rapid.SliceOfN(term, 1, 3).Draw(t, "terms")
		if slices.ContainsFunc(terms[:len(terms)-1], func(s string) bool { return strings.HasSuffix(s, `"`) && strings.Count(s, `"`) == 1 }) {
			t.Skip("an open quote would turn the other terms into a text")
		}
		search := strings.Join(terms, " ")
		require.Equal(t, mailpit.found(search, theirs), fake.found(search, ours), search)
	})
}

// startMailpit runs the program that $MAILPIT names.
func startMailpit(t testing.TB) server {
	t.Helper()
	program := os.Getenv("MAILPIT")
	if program == "" {
		t.Skip("needs Mailpit: make mailpit")
	}
	s := server{t: t, smtp: freeAddr(t)}
	web := freeAddr(t)
	s.url = "http://" + web
	cmd := exec.Command(program, "--smtp", s.smtp, "--listen", web, "--database", filepath.Join(t.TempDir(), "db"), "--max", "0",
		"--enable-chaos", "--disable-version-check", "--smtp-disable-rdns", "--quiet", "--smtp-auth-accept-any", "--smtp-auth-allow-insecure")
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for _, addr := range []string{web, s.smtp} {
		require.Eventually(t, func() bool {
			c, err := net.Dial("tcp", addr)
			return err == nil && c.Close() == nil
		}, time.Minute, 20*time.Millisecond)
	}
	return s
}

func freeAddr(t testing.TB) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}

// fill sends the corpus and returns its IDs.
func (s server) fill() (ids []string) {
	for _, e := range corpus {
		require.NoError(s.t, s.send(e))
		ids = append(ids, s.list("/api/v1/messages?limit=1")[0].ID)
		time.Sleep(2 * time.Millisecond) // Mailpit orders by the millisecond
	}
	return ids
}

// found returns the matches by their numbers in the corpus. The empty term makes an empty search valid.
func (s server) found(search string, ids []string) (numbers []int) {
	for _, m := range s.list("/api/v1/search?query=" + url.QueryEscape(`"" `+search)) {
		numbers = append(numbers, slices.Index(ids, m.ID)+1)
	}
	return numbers
}

// transcript has a line for each search of one term, and two lines for each request.
func transcript(t *testing.T, s server) (out []string) {
	ids := s.fill()
	for _, value := range values {
		line := value + " →"
		for _, prefix := range prefixes[1:] {
			if found := s.found(prefix+value, ids); len(found) > 0 {
				line += fmt.Sprint(" ", prefix, found)
			}
		}
		out = append(out, line)
	}
	for _, term := range otherTerms {
		out = append(out, fmt.Sprint(term, " → ", s.found(term, ids), " negated ", s.found("-"+term, ids)))
	}
	var toID, fromID []string
	for i, id := range ids {
		toID, fromID = append(toID, fmt.Sprintf("{%d}", i+1), id), append(fromID, id, fmt.Sprintf("{%d}", i+1))
	}
	for request := range strings.Lines(strings.TrimSpace(requests)) {
		request = strings.TrimSpace(request)
		parts := strings.SplitN(strings.NewReplacer(toID...).Replace(request)+" ", " ", 3)
		r := s.do(parts[0], parts[1], parts[2])
		out = append(out, request, "  "+masked(t, r, strings.NewReplacer(fromID...)))
	}
	return append(append(out, s.edgeCases(t)...), "")
}

// edgeCases sends an email after a login, and fetches it by the ID in the final reply.
func (s server) edgeCases(t *testing.T) (out []string) {
	c, err := netsmtp.Dial(s.smtp)
	require.NoError(t, err)
	require.NoError(t, c.Auth(netsmtp.PlainAuth("", "billing", "secret", "127.0.0.1")))
	require.NoError(t, errors.Join(c.Mail(edgeCase.from), c.Rcpt(edgeCase.to[0]), c.Text.PrintfLine("DATA")))
	_, _, err = c.Text.ReadResponse(354)
	require.NoError(t, err)
	require.NoError(t, c.Text.PrintfLine("%s.", edgeCase.data))
	_, reply, err := c.Text.ReadResponse(250)
	require.NoError(t, errors.Join(err, c.Quit()))

	_, queued, _ := strings.Cut(reply, "queued as ")
	ids := strings.NewReplacer(s.list("/api/v1/messages")[0].ID, "{queued}")
	for _, path := range []string{"/api/v1/message/{queued}", "/api/v1/message/{queued}/headers", "/view/{queued}.html", "/api/v1/messages"} {
		out = append(out, "GET "+path, "  "+masked(t, s.do("GET", strings.Replace(path, "{queued}", queued, 1), ""), ids))
	}
	s.do("POST", "/api/v1/send", `{"From": {"Email": "a@x.test"}, "To": [{"Email": "b@x.test"}]}`, "Authorization", "Basic YXBpOnNlY3JldA==")
	var sent struct{ Username string }
	s.get("/api/v1/message/latest", &sent)
	return append(out, "Username after a send as api: "+sent.Username)
}

var (
	received    = regexp.MustCompile(`(?m)^Received: .*\r\n( .*\r\n)*`)
	generatedID = regexp.MustCompile(`(\{\d\}|[a-zA-Z0-9]{22})@mail(pit|proof)`)
	sentID      = regexp.MustCompile(`"ID":"\w{22}"`)
)

// masked leaves out the wording of errors, what depends on the time or the server's name, and mailproof's own fields.
func masked(t *testing.T, r response, ids *strings.Replacer) string {
	if r.status != http.StatusOK {
		return fmt.Sprint(r.status)
	}
	kind, _, _ := strings.Cut(r.header.Get("Content-Type"), ";")
	body := generatedID.ReplaceAllString(received.ReplaceAllString(ids.Replace(r.body), ""), "generated")
	if kind != "application/json" {
		return fmt.Sprintf("%s %q", kind, body)
	}
	var v any
	require.NoError(t, json.Unmarshal([]byte(body), &v))
	mask(v)
	sorted, err := json.Marshal(v)
	require.NoError(t, err)
	return sentID.ReplaceAllString(string(sorted), `"ID":"sent"`)
}

func mask(v any) {
	list, _ := v.([]any)
	for _, item := range list {
		mask(item)
	}
	object, _ := v.(map[string]any)
	_, isMessage := object["MessageID"]
	for name, value := range object {
		text, _ := value.(string)
		switch {
		case isMessage && (name == "Mailproof" || name == "Link" || name == "Links" || name == "Codes"):
			delete(object, name)
		case name == "Created", name == "Received", isMessage && name == "Size", name == "Errors" && text != "",
			name == "Date" && !strings.HasPrefix(text, "2025-03"):
			object[name] = fmt.Sprintf("some %T", value)
		case name == "ReplyTo" && value == nil: // Mailpit's searches have null, and its other lists []
			object[name] = []any{}
		default:
			mask(value)
		}
	}
}

func TestMailpitClientsWorkUnchanged(t *testing.T) {
	dir := os.Getenv("MAILPIT_CLIENTS")
	if dir == "" {
		t.Skip("needs the clients: make mailpit")
	}
	f := start(t)
	for _, command := range [][]string{{"node", "check.mjs"}, {filepath.Join(dir, "venv/bin/pytest"), "-q", "test_plugin.py"}} {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "MAILPIT_URL="+f.url, "MAILPIT_SMTP="+f.smtp)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NotContains(t, string(out), "skipped")
		t.Logf("%s: ok\n%s", command, out)
	}
}
