package resendapi

import (
	"encoding/json"
	"fmt"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestErrorTable asks for each error that the server gives by itself, the body
// compared byte by byte with what Resend publishes or was recorded from it.
func TestErrorTable(t *testing.T) {
	const notASCII = "The email address contains non-ASCII characters."
	mail := mailTo("ann@x.test")
	with := func(field string) string { return strings.Replace(mail, `"subject"`, field+`,"subject"`, 1) }
	many := func(n int) string {
		list := make([]string, n)
		for i := range list {
			list[i] = fmt.Sprintf(`"r%d@x.test"`, i)
		}
		return strings.Replace(mail, `["ann@x.test"]`, "["+strings.Join(list, ",")+"]", 1)
	}
	const (
		unknown = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
		format  = "The email address needs to follow the `email@example.com` or `Name <email@example.com>` format."
	)
	for _, x := range []struct {
		name    string
		opt     Options
		method  string // POST /emails unless given
		path    string
		body    string // mail unless given
		headers []string
		status  int
		errName string
		message string
	}{
		{name: "empty key", headers: []string{"Idempotency-Key", ""}, status: 400, errName: "invalid_idempotency_key", message: "Idempotency keys, if present, must have between 1 and 256 characters."},
		{name: "key too long", headers: []string{"Idempotency-Key", strings.Repeat("k", 257)}, status: 400, errName: "invalid_idempotency_key", message: "Idempotency keys, if present, must have between 1 and 256 characters."},
		{name: "no API key", headers: []string{"Authorization", "-"}, status: 401, errName: "missing_api_key", message: "Missing API key in the authorization header."},
		{name: "API key not as bearer", headers: []string{"Authorization", "Basic cmU6"}, status: 401, errName: "missing_api_key", message: "Missing API key in the authorization header."},
		{name: "unknown path", method: "GET", path: "/nothing", status: 404, errName: "not_found", message: "The requested endpoint does not exist."},
		{name: "the root", method: "GET", path: "/", status: 404, errName: "not_found", message: "The requested endpoint does not exist. (This is a fake of mailproof. Its page, with the emails, is at /_control/)"},
		{name: "unknown mail", method: "GET", path: "/emails/" + unknown, status: 404, errName: "not_found", message: "Email not found"},
		{name: "unknown webhook", method: "DELETE", path: "/webhooks/" + unknown, status: 404, errName: "not_found", message: "Webhook not found"},
		{name: "wrong method", method: "DELETE", path: "/emails", status: 405, errName: "method_not_allowed", message: "Method is not allowed for the requested path."},
		{name: "wrong method, below", method: "PUT", path: "/emails/" + unknown, status: 405, errName: "method_not_allowed", message: "Method is not allowed for the requested path."},
		{name: "attachment without content", body: with(`"attachments":[{"filename":"a.pdf"}]`), status: 422, errName: "invalid_attachment", message: "Attachment must have either a `content` or `path`."},
		{name: "not a UUID", method: "GET", path: "/emails/42", status: 422, errName: "invalid_parameter", message: "The `id` must be a valid UUID."},
		{name: "no from", body: `{"to":["a@x.test"],"subject":"x","text":"x"}`, status: 422, errName: "missing_required_field", message: "Missing `from` field."},
		{name: "no to", body: `{"from":"a@x.test","subject":"x","text":"x"}`, status: 422, errName: "missing_required_field", message: "Missing `to` field."},
		{name: "no subject", body: `{"from":"a@x.test","to":["a@x.test"],"text":"x"}`, status: 422, errName: "missing_required_field", message: "Missing `subject` field."},
		{name: "nothing to say", body: `{"from":"a@x.test","to":["a@x.test"],"subject":"x"}`, status: 422, errName: "missing_required_field", message: "Missing `html` or `text` field."},
		{name: "bad from", body: strings.Replace(mail, "shop@shop.test", "shop", 1), status: 422, errName: "validation_error", message: "Invalid `from` field. " + format},
		{name: "bad to", body: strings.Replace(mail, `["ann@x.test"]`, `"ann"`, 1), status: 422, errName: "validation_error", message: "Invalid `to` field. " + format},
		{name: "from not ASCII", body: strings.Replace(mail, "shop@shop.test", "shop@müller.test", 1), status: 422, errName: "validation_error", message: "Invalid `from` field. " + notASCII},
		{name: "to not ASCII", body: mailTo("jörg@x.test"), status: 422, errName: "validation_error", message: "Invalid `to` field. " + notASCII},
		{name: "a no-break space", body: mailTo("ann@x.test\u00a0"), status: 422, errName: "validation_error", message: "Invalid `to` field. " + notASCII},
		{name: "bcc not ASCII", body: with(`"bcc":"Ann <ann@bücher.test>"`), status: 422, errName: "validation_error", message: "Invalid `bcc` field. " + notASCII},
		{name: "example.com", body: strings.Replace(mail, `["ann@x.test"]`, `"ann@example.com"`, 1), status: 422, errName: "validation_error", message: "Invalid `to` field. Please use our testing email address instead of domains like `example.com`."},
		{name: "51 recipients", body: many(51), status: 422, errName: "validation_error", message: "The email has 51 recipients, the limit is 50."},
		{name: "bad tag", body: with(`"tags":[{"name":"a b","value":"c"}]`), status: 422, errName: "validation_error", message: "Tags should only contain ASCII letters, numbers, underscores, or dashes, and at most 256 characters."},
		{name: "long tag", body: with(`"tags":[{"name":"a","value":"` + strings.Repeat("v", 257) + `"}]`), status: 422, errName: "validation_error", message: "Tags should only contain ASCII letters, numbers, underscores, or dashes, and at most 256 characters."},
		{name: "76 tags", body: with(`"tags":[` + strings.Repeat(`{"name":"a","value":"b"},`, 75) + `{"name":"a"}]`), status: 422, errName: "validation_error", message: "The email has 76 tags, the limit is 75."},
		{name: "line feed in the subject", body: strings.Replace(mail, `"subject":"`, `"subject":"a\n`, 1), status: 422, errName: "validation_error", message: "The `\\n` is not allowed in the `subject` field."},
		{name: "carriage return in the subject", body: strings.Replace(mail, `"subject":"`, `"subject":"a\r`, 1), status: 422, errName: "validation_error", message: "The `\\n` is not allowed in the `subject` field."},
		{name: "a program as attachment", body: with(`"attachments":[{"filename":"a.EXE","content":"AQL/"}]`), status: 422, errName: "invalid_attachment", message: `The type of the attachment "a.EXE" is not supported. The status is the fake's: Resend may accept the request and fail the email later.`},
		{name: "header injection", body: with(`"headers":{"X-A\r\nBcc":"z@x.test"}`), status: 422, errName: "validation_error", message: "Invalid `headers` field: \"X-A\\r\\nBcc\" is not a header."},
		{name: "more than 30 days", body: with(`"scheduled_at":"in 31 days"`), status: 422, errName: "validation_error", message: "Invalid `scheduled_at` field: it is more than 30 days in the future."},
		{name: "not JSON", body: `{"from":`, status: 400, errName: "validation_error", message: "The request body is not valid JSON: unexpected end of JSON input."},
		{name: "wrong type", body: `{"from":5}`, status: 422, errName: "validation_error", message: "Invalid `from` field: it must not be a number."},
		{name: "rate limit", opt: Options{RateLimit: 1}, status: 429, errName: "rate_limit_exceeded", message: must(429, "rate_limit_exceeded").Message},
		{name: "no user agent", headers: []string{"User-Agent", "-"}, status: 403, errName: "validation_error", message: "error code: 1010"},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := start(t, x.opt)
			if x.opt.RateLimit > 0 {
				c.ok(c.send("", "first@x.test"))
				c.srv.Advance(-time.Hour) // its second does not end, however slow the machine is
			}
			before := c.srv.Totals().Stored
			method, path, body := x.method, x.path, x.body
			if method == "" {
				method, path = "POST", "/emails"
				if body == "" {
					body = mail
				}
			}
			r := c.do(method, path, body, x.headers...)
			require.NoError(t, r.err)
			require.Equal(t, x.status, r.status, r.body)
			message, err := json.Marshal(x.message)
			require.NoError(t, err)
			want := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(string(message))
			require.Equal(t, fmt.Sprintf(`{"statusCode":%d,"message":%s,"name":"%s"}`, x.status, want, x.errName), r.body)
			require.Equal(t, "application/json; charset=utf-8", r.header.Get("Content-Type"))
			require.Equal(t, before, c.srv.Totals().Stored)
		})
	}
}

func TestLongAttachmentsOver40MBAreRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	c := start(t, Options{})
	attachment := `"attachments":[{"filename":"a","content":"` + strings.Repeat("A", 41<<20) + `"}],`
	r := c.do("POST", "/emails", strings.Replace(mailTo("ann@x.test"), `"subject"`, attachment+`"subject"`, 1))
	require.NoError(t, r.err)
	require.Equal(t, 422, r.status)
	require.Equal(t, `{"statusCode":422,"message":"The attachments exceed the limit of 40MB after Base64 encoding.","name":"validation_error"}`, r.body)
	require.Zero(t, c.srv.Totals().Stored)
}

func TestEveryErrorByRule(t *testing.T) {
	c := start(t, Options{})
	for _, e := range Errors() {
		c.srv.ClearRules()
		_, err := c.srv.AddRule(On(StageRequest, Reply).Code(e.Status).Error(e.Name).Rule())
		require.NoError(t, err)
		r := c.send("k", "ann@x.test")
		require.Equal(t, e.Status, r.status)
		var got struct {
			StatusCode int
			Name       string
			Message    string
		}
		require.NoError(t, json.Unmarshal([]byte(r.body), &got))
		require.Equal(t, e.Name, got.Name)
		require.Equal(t, e.Status, got.StatusCode)
		if e.Name != "validation_error" && e.Name != "restricted_api_key" {
			require.Equal(t, e.Message, got.Message)
		}
		require.Equal(t, e.Status == 429, r.header.Get("Retry-After") != "")
	}
}

// TestFields compares the fields of each answer with Resend's lists.
func TestFields(t *testing.T) {
	c := start(t, Options{})
	id := c.ok(c.send("k", "ann@x.test")).id(t)
	hook, _ := c.subscribe(takeWebhooks(t).URL, "email.sent")
	later := c.ok(c.do("POST", "/emails", strings.Replace(mailTo("a@x.test"), `"subject"`, `"scheduled_at":"in 1 day","subject"`, 1))).id(t)
	email := "id message_id to from created_at subject bcc cc reply_to last_event scheduled_at"
	for _, x := range []struct{ name, method, path, body, fields, inside string }{
		{"POST /emails", "POST", "/emails", mailTo("b@x.test"), "id", ""},
		{"POST /emails/batch", "POST", "/emails/batch", "[" + mailTo("c@x.test") + "]", "data", "id"},
		{"GET /emails", "GET", "/emails", "", "object has_more data", email},
		{"GET /emails/{id}", "GET", "/emails/" + id, "", email + " object html text", ""},
		{"PATCH /emails/{id}", "PATCH", "/emails/" + later, `{"scheduled_at":"in 2 days"}`, "object id", ""},
		{"POST /emails/{id}/cancel", "POST", "/emails/" + later + "/cancel", "", "object id", ""},
		{"POST /webhooks", "POST", "/webhooks", `{"endpoint":"https://shop.test","events":["email.bounced"]}`, "object id signing_secret", ""},
		{"GET /webhooks", "GET", "/webhooks", "", "object has_more data", "id created_at status endpoint events"},
		{"GET /webhooks/{id}", "GET", "/webhooks/" + hook, "", "object id created_at status endpoint events signing_secret", ""},
		{"PATCH /webhooks/{id}", "PATCH", "/webhooks/" + hook, `{"status":"disabled"}`, "object id", ""},
		{"DELETE /webhooks/{id}", "DELETE", "/webhooks/" + hook, "", "object id deleted", ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			var got map[string]any
			r := c.do(x.method, x.path, x.body)
			require.Less(t, r.status, 300, r.body)
			require.NoError(t, json.Unmarshal([]byte(r.body), &got))
			require.Equal(t, sorted(x.fields), names(got))
			if x.inside != "" {
				list, ok := got["data"].([]any)
				require.True(t, ok)
				require.NotEmpty(t, list)
				require.Equal(t, sorted(x.inside), names(list[0]))
			}
		})
	}
}

func names(v any) []string {
	m, _ := v.(map[string]any)
	var out []string
	for k := range m {
		out = append(out, k)
	}
	sort.Strings(out)
	return out
}

func sorted(fields string) []string {
	out := strings.Fields(fields)
	sort.Strings(out)
	return out
}

// A client that is one too many is told to come again once the window is empty.
func TestRateSaysWhenToComeAgain(t *testing.T) {
	c := start(t, rules(On(StageRequest, Rate).Limit(1).For(3*time.Second)))
	c.ok(c.send("ticket:1", "a@x.test"))
	require.Zero(t, c.last().RetryAfter)
	r := c.send("ticket:2", "b@x.test")
	require.Equal(t, 429, r.status)
	require.Equal(t, "3", r.header.Get("Retry-After"))
	require.Equal(t, int64(3*time.Second), c.last().RetryAfter)
	c.srv.Advance(3 * time.Second)
	c.ok(c.send("ticket:2", "b@x.test"))
}

func TestLimitsOfTheFakeSayWhoseTheyAre(t *testing.T) {
	c := start(t, Options{MaxBody: 2 * maxHeaders})
	for name, x := range map[string]struct {
		method, path, body string
		status             int
	}{
		"phrase":          {"POST", "/emails", mailWith(`"scheduled_at":"next weekend"`), 422},
		"long list":       {"POST", "/emails", mailWith(`"tags":[` + strings.Repeat("{},", maxElements) + `{}]`), 422},
		"long subject":    {"POST", "/emails", mailWith(`"subject":"` + strings.Repeat("s", maxHeaders+1) + `"`), 422},
		"large body":      {"POST", "/emails", mailWith(`"text":"` + strings.Repeat("t", 2*maxHeaders) + `"`), 413},
		"file in a batch": {"POST", "/emails/batch", "[" + mailWith(`"attachments":[{"content":"AQL/"}]`) + "]", 422},
		"event type":      {"POST", "/webhooks", `{"endpoint":"` + c.srv.URL + `","events":["email.new"]}`, 422},
		"templates":       {"POST", "/templates", "{}", 404},
		"received emails": {"GET", "/emails/receiving", "", 404},
	} {
		r := c.do(x.method, x.path, x.body)
		require.Equal(t, x.status, r.status, name)
		require.Contains(t, r.body, "is the fake's", name)
	}
}

func TestOnlyTheAddressItselfMustBeASCII(t *testing.T) {
	c := start(t, Options{})
	c.ok(c.do("POST", "/emails", mailTo("Jörg <joerg@xn--mller-kva.test>")))

	batch := "[" + mailTo("ann@x.test") + "," + mailTo("françois@x.test") + "]"
	require.Equal(t, 422, c.do("POST", "/emails/batch", batch).status)
	require.EqualValues(t, 1, c.srv.Totals().Stored, "a strict batch fails as a whole")
	require.Contains(t, c.ok(c.do("POST", "/emails/batch", batch, "x-batch-validation", "permissive")).body, "non-ASCII")
	require.EqualValues(t, 2, c.srv.Totals().Stored)
}
