package dialect

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
)

const (
	twilioName    = "twilio"
	twilioVersion = "2010-04-01"
	twilioBody    = 1600           // characters
	twilioMedia   = 10             // files
	twilioQueue   = 10 * time.Hour // the longest ValidityPeriod
)

var (
	twilioPath = regexp.MustCompile(`^/2010-04-01/Accounts/([^/]+)/Messages(?:/([^/]+))?\.json$`)
	e164       = regexp.MustCompile(`^\+[1-9]\d{6,14}$`)
	usNumber   = regexp.MustCompile(`^1?([2-9]\d{9})$`)
	// twilioTestNumbers are the recipients that Twilio publishes for tests, and the error of each.
	twilioTestNumbers = map[string]string{
		"+15005550001": "21211", "+15005550002": "21612", "+15005550003": "21408", "+15005550004": "21610", "+15005550009": "21614",
	}
	twilioTestSenders = map[string]string{"+15005550001": "21212", "+15005550007": "21606", "+15005550008": "21611"}
)

func twilio() *Dialect {
	return &Dialect{
		Name: twilioName, Title: "Twilio", credentials: "Authorization",
		hosts: regexp.MustCompile(`^api\.([a-z0-9-]+\.){0,2}twilio\.com$`), paths: regexp.MustCompile(`^/2010-04-01(/|$)`), route: routeTwilio,
		usual: map[int]failure{
			400: {400, "20001", "Invalid parameter"},
			401: {401, "20003", "Authenticate"},
			404: {404, "20404", "The requested resource was not found"},
			413: {413, "20413", "Request Entity Too Large"},
			422: {400, "21211", "Invalid 'To' Phone Number: {to}"},
			429: {429, "20429", "Too Many Requests"},
			500: {500, "20500", "An internal server error has occurred"},
			503: {503, "20503", "Service is unavailable. Please try again"},
		},
		others: []failure{
			{400, "21212", "Invalid From Number (caller ID)"},
			{400, "21266", "'To' and 'From' number cannot be the same"},
			{400, "21408", "Permission to send an SMS has not been enabled for the region indicated by the 'To' number: {to}"},
			{400, "21602", "Message body is required."},
			{400, "21603", "A 'From' or 'MessagingServiceSid' parameter is required to send a message."},
			{400, "21604", "A 'To' phone number is required."},
			{400, "21609", "The StatusCallback URL is not a valid URL."},
			{400, "21610", "Attempt to send to unsubscribed recipient"},
			{400, "21612", "Message cannot be sent with the current combination of 'To' and/or 'From' parameters"},
			{400, "21614", "'To' number {to} is not a valid mobile number"},
			{400, "21617", "The concatenated message body exceeds the 1600 character limit."},
			{400, "21620", "Invalid media URL(s)"},
			{400, "21623", "Number of media files exceeds allowed limit"},
			{400, "21624", "ValidityPeriod must be a whole number from 1 to 36000."},
			{400, "21267", "A trial account cannot send from an alphanumeric sender ID."},
			{400, "21601", "The 'From' number cannot receive SMS."},
			{400, "21606", "The 'From' number cannot send messages to this destination."},
			{400, "21608", "A trial account cannot send to the unverified number {to}."},
			{400, "21659", "'From' is not a Twilio number, or a short code of another country."},
			{400, "21660", "The 'From' number belongs to another account."},
			{400, "21661", "The 'From' number cannot send SMS."},
			{400, "21701", "The messaging service does not exist."},
			{400, "21704", "The messaging service has no senders."},
			{400, "21705", "The messaging service SID is invalid."},
			{400, "21790", "The sender cannot be used."},
			{400, "30002", "The account is suspended."},
			{401, "10001", "The account is not active."},
			{403, "20005", "The account is not active."},
			{429, "21611", "The queue of the 'From' number is full."},
			{429, "63038", "The account has exceeded its daily message limit."},
		},
		refuse: func(_ *request, f failure, _ time.Duration) answer {
			code, _ := strconv.Atoi(f.name)
			return asJSON(f.status, object{"code": code, "message": f.text, "more_info": "https://www.twilio.com/docs/errors/" + f.name, "status": f.status})
		},
	}
}

func routeTwilio(r *request) endpoint {
	path := twilioPath.FindStringSubmatch(r.path)
	switch {
	case path == nil:
	case r.R.Method == http.MethodPost && path[2] == "":
		return endpoint{limit: 1 << 20, read: func(r *request, body []byte) (*send, *failure) { return readTwilio(r, path[1], body) }}
	case r.R.Method == http.MethodGet && path[2] == "":
		return endpoint{answer: func(r *request) (answer, *failure) { return listTwilio(r, path[1]) }}
	case r.R.Method == http.MethodGet:
		return endpoint{answer: func(r *request) (answer, *failure) {
			if t, ok := r.set.carrier.find(path[1], path[2]); ok {
				return asJSON(http.StatusOK, t.resource()), nil
			}
			return answer{}, r.dialect.usual[http.StatusNotFound].saying("The requested resource %s was not found", r.path)
		}}
	}
	return endpoint{}
}

// phoneNumber drops the spaces, dashes and brackets that people write, and keeps a channel such as "whatsapp:".
// A US number needs no +1. A plus that was not escaped has become a space: the number is then wrong.
func phoneNumber(s string) (number string, ok bool) {
	i := strings.IndexByte(s, ':') + 1
	digits := strings.Map(func(c rune) rune {
		if strings.ContainsRune(" -().", c) {
			return -1
		}
		return c
	}, s[i:])
	if i == 0 && !strings.HasPrefix(s, " ") {
		digits = usNumber.ReplaceAllString(digits, "+1$1")
	}
	if !e164.MatchString(digits) {
		return s, false
	}
	return s[:i] + digits, true
}

func readTwilio(r *request, account string, body []byte) (*send, *failure) {
	form, _, problem := r.readForm(body)
	if problem != nil {
		return nil, problem
	}
	t := SMS{Account: account, Body: form.Get("Body"), Service: form.Get("MessagingServiceSid"), Status: "queued", Media: len(form["MediaUrl"])}
	t.To, _ = phoneNumber(form.Get("To"))
	t.From, _ = phoneNumber(form.Get("From")) // or a short code, or a name
	if t.Service != "" {
		t.Status = "accepted"
	}
	m := &Message{From: cmp.Or(t.From, t.Service), To: []string{t.To}, Text: t.Body, sms: true, template: form.Get("ContentSid")}
	m.addHeaders(header{"X-Mailproof-Channel", "sms"}, header{"X-Mailproof-Media", strings.Join(form["MediaUrl"], ", ")})
	if name := r.set.opt.KeyHeader; r.R.Header.Get(name) != "" { // an SMS has no headers of its own
		m.addHeaders(header{name, r.R.Header.Get(name)})
	}
	if m.data, m.failure = r.readVariables("ContentVariables", form.Get("ContentVariables")); m.failure == nil {
		if f, wrong := r.dialect.named(checkTwilio(t, form)); wrong {
			m.failure = &f
		}
	}
	return &send{
		messages: []*Message{m},
		newID: func() string {
			t.SID, t.Created = "SM"+hex.EncodeToString(r.set.core.Random.Bytes(16)), r.set.core.Wall()
			return t.SID
		},
		stored: func(*Message) { r.set.carrier.accept(r, t, form.Get("StatusCallback"), validityOf(form)) },
		reply:  func() answer { return asJSON(http.StatusCreated, t.resource()) },
	}, nil
}

// checkTwilio returns the number of the error; "" if there is none.
// Each rule is described at https://www.twilio.com/docs/api/errors, under its number.
func checkTwilio(t SMS, form url.Values) string {
	callback, err := url.Parse(form.Get("StatusCallback"))
	switch _, valid := phoneNumber(t.To); {
	case t.To == "":
		return "21604"
	case t.From == "" && t.Service == "":
		return "21603"
	case t.Body == "" && t.Media == 0 && form.Get("ContentSid") == "":
		return "21602"
	case !valid:
		return "21211"
	case len(t.From)+len(t.Service) > 100:
		return "21212"
	case utf16Length(t.Body) > twilioBody:
		return "21617"
	case t.Media > twilioMedia:
		return "21623"
	case slices.ContainsFunc(form["MediaUrl"], isWrongMediaURL):
		return "21620"
	case form.Get("StatusCallback") != "" &&
		(err != nil || callback.Host == "" || callback.Scheme != "http" && callback.Scheme != "https" || len(callback.String()) > 2048):
		return "21609"
	case form.Get("ValidityPeriod") != "" && validityOf(form) == 0:
		return "21624"
	}
	code := cmp.Or(twilioTestSenders[t.From], twilioTestNumbers[t.To])
	if code == "" && t.To == t.From {
		return "21266"
	}
	return code
}

var mediaURL = regexp.MustCompile(`(?i)^\s*(https?://[^/]|$)`)

// isWrongMediaURL finds what Twilio cannot fetch, such as a local path. What it does with an empty one is not known.
func isWrongMediaURL(text string) bool { return !mediaURL.MatchString(text) }

// validityOf is how long an SMS may be queued; 0 if the form has no valid period.
func validityOf(form url.Values) time.Duration {
	seconds, err := strconv.ParseUint(form.Get("ValidityPeriod"), 10, 16)
	if period := time.Duration(seconds) * time.Second; err == nil && period <= twilioQueue {
		return period
	}
	return 0
}

// resource is the SMS as the API writes it.
func (t SMS) resource() object {
	date := func(at time.Time) any {
		if at.IsZero() {
			return nil
		}
		return at.UTC().Format(time.RFC1123Z)
	}
	uri := "/" + twilioVersion + "/Accounts/" + t.Account + "/Messages/" + t.SID
	return object{
		"sid": t.SID, "account_sid": t.Account, "api_version": twilioVersion, "direction": "outbound-api",
		"to": t.To, "from": orNull(t.From), "messaging_service_sid": orNull(t.Service), "body": t.Body,
		"status": t.Status, "error_code": orNull(t.ErrorCode), "error_message": nil,
		"date_created": date(t.Created), "date_sent": date(t.Sent), "date_updated": date(cmp.Or(t.Updated, t.Created)),
		"num_segments": strconv.Itoa(segments(t.Body)), "num_media": strconv.Itoa(t.Media), "price": nil, "price_unit": "USD",
		"uri": uri + ".json", "subresource_uris": object{"media": uri + "/Media.json"},
	}
}

func orNull[T comparable](v T) any {
	if v == *new(T) {
		return nil
	}
	return v
}

// The alphabet of GSM 03.38. A character of its extension takes two places.
const (
	gsmBasic     = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà"
	gsmExtension = "\f^{}\\[~]|€"
)

// segments counts the parts in which a text travels. No character is split between two.
func segments(text string) int {
	alone, part, width := 160, 153, func(c rune) int { return 1 + strings.Count(gsmExtension, string(c)) }
	if strings.ContainsFunc(text, func(c rune) bool { return !strings.ContainsRune(gsmBasic+gsmExtension, c) }) {
		alone, part, width = 70, 67, utf16.RuneLen
	}
	parts, used, total := 1, 0, 0
	for _, c := range text {
		w := width(c)
		if total, used = total+w, used+w; used > part {
			parts, used = parts+1, w
		}
	}
	if total <= alone {
		return 1
	}
	return parts
}
