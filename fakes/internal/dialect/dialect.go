// Package dialect lets an [httpcore.Server] answer as Amazon SES, SendGrid, Twilio, Mailgun and Postmark.
// A dialect only reads a request and writes its provider's replies; the way from one to the other, with
// its rules and its rows in the ledger, is the same for all (send.go).
package dialect

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

type answer = httpcore.Answer

// Dialect is one API. SES has two of one name.
type Dialect struct {
	Name, Title string

	hosts *regexp.Regexp
	// paths are the provider's, also those without an endpoint here. They are matched in lower case.
	paths *regexp.Regexp
	// route finds the endpoint of a request; the zero one if there is none.
	route func(*request) endpoint
	// credentials is the header that a request must have. Its value is not looked at.
	credentials string

	// usual are the errors by what they mean: 400 a malformed request, 401 no key, 404, 413, 422 a refused
	// recipient, 429 a throttle, 500 and 503. A rule reaches the others by their names.
	usual  map[int]failure
	others []failure
	// refuse writes an error. wait is how long the client should wait, if the provider can say that.
	refuse func(r *request, f failure, wait time.Duration) answer
}

// endpoint either reads a request that sends, of at most limit bytes, or answers one that does not.
type endpoint struct {
	read   func(r *request, body []byte) (*send, *failure)
	limit  int64
	answer func(*request) (answer, *failure)
}

// failure is an error of a provider. In its text, {to} stands for the recipients.
type failure struct {
	status int
	name   string // or number; at SendGrid, the field that is wrong
	text   string
}

func (f failure) saying(format string, args ...any) *failure {
	f.text = fmt.Sprintf("%.1000s", fmt.Sprintf(format, args...))
	return &f
}

// All returns the dialects.
func All() []*Dialect {
	return []*Dialect{sesV1(), sesV2(), sendGrid(), twilio(), mailgun(), postmark()}
}

// OwnsHost reports whether a host name, with or without a port, is one of the provider's.
func (d *Dialect) OwnsHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return d.hosts.MatchString(strings.ToLower(strings.TrimSuffix(host, ".")))
}

func (d *Dialect) failures() []failure {
	var all []failure
	for _, meaning := range slices.Sorted(maps.Keys(d.usual)) {
		all = append(all, d.usual[meaning])
	}
	return append(all, d.others...)
}

// named finds an error by its name.
func (d *Dialect) named(name string) (failure, bool) {
	all := d.failures()
	i := slices.IndexFunc(all, func(f failure) bool { return f.name == name })
	if i < 0 || name == "" {
		return failure{}, false
	}
	return all[i], true
}

// meaning is the HTTP status that says what an error means.
func (d *Dialect) meaning(f failure) int {
	if throttle := d.usual[http.StatusTooManyRequests]; f.status == throttle.status && f.name == throttle.name {
		return http.StatusTooManyRequests
	}
	return f.status
}

// scripted is the error that a rule asks for. The name of another API's error stands for what that means.
func (d *Dialect) scripted(a script.Action, beside []*Dialect) failure {
	f, ok := d.named(a.Error)
	if !ok {
		f = d.meant(cmp.Or(a.Code, meaningOf(a.Error, beside)))
	}
	f.text = cmp.Or(a.Text, f.text)
	return f
}

func meaningOf(name string, dialects []*Dialect) int {
	for _, d := range dialects {
		if f, ok := d.named(name); ok {
			return d.meaning(f)
		}
	}
	if strings.HasSuffix(name, "_exceeded") { // Resend's limits
		return http.StatusTooManyRequests
	}
	return http.StatusBadRequest
}

func (d *Dialect) meant(code int) failure {
	if f, ok := d.usual[code]; ok {
		return f
	}
	return failure{code, d.usual[code/100*100].name, http.StatusText(code)}
}

// Vocabulary is what a server of these dialects can do.
func Vocabulary(dialects []*Dialect) script.Vocabulary {
	var own map[script.Kind][]script.Stage
	if slices.ContainsFunc(dialects, func(d *Dialect) bool { return d.Name == twilioName }) {
		own = smsActions()
	}
	return httpcore.Vocabulary(func(a script.Action) error { return CheckAction(dialects, a) }, own)
}

// CheckAction refuses a code or the name of an error that none of the dialects can answer with.
func CheckAction(dialects []*Dialect, a script.Action) error {
	switch {
	case a.Kind == script.Reply && a.Error == "":
		return httpcore.CheckStatus(a)
	case a.Error == "":
		return nil
	case a.Kind == Undelivered || a.Kind == Fail:
		if n, err := strconv.Atoi(a.Error); err != nil || n <= 0 {
			return fmt.Errorf("action.error %q is not one of Twilio's numbers, such as 30003", a.Error)
		}
		return nil
	case a.Kind != script.Reply:
		return errors.New(`action.error goes with "reply", "bounce" and "fail" only`)
	case a.Code != 0 && (a.Code < 400 || a.Code > 599):
		return fmt.Errorf("action.code %d is not the status of an error", a.Code)
	}
	var names []string
	for _, d := range dialects {
		for _, f := range d.failures() {
			names = append(names, f.name)
		}
	}
	if slices.Contains(names, a.Error) {
		return nil
	}
	slices.Sort(names)
	known := strings.TrimPrefix(strings.Join(slices.Compact(names), ", "), ", ")
	return fmt.Errorf("action.error %q is not known; there are: %s", a.Error, cmp.Or(known, "none, use action.code"))
}

// object is a JSON object of a reply.
type object = map[string]any

// asJSON answers with v, which must be encodable.
func asJSON(status int, v any) answer {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(v)
	return answer{Status: status, Body: []byte(strings.TrimSuffix(b.String(), "\n")), Type: "application/json"}
}

// withReset adds the headers by which SendGrid and Mailgun say when a throttle ends, in the unit of each.
func withReset(x answer, now time.Time, wait time.Duration, unit func(time.Time) int64) answer {
	if x.Status != http.StatusTooManyRequests {
		return x
	}
	x.Retry = (max(wait, time.Second) + time.Second - 1).Truncate(time.Second)
	end := now.Add(x.Retry + time.Second - 1).Truncate(time.Second) // never too early
	x.Header = http.Header{"X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset": {strconv.FormatInt(unit(end), 10)}}
	return x
}
