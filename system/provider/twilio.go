package provider

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"mailproof/system/contract"
)

// TwilioSender sends SMS over Twilio's API. Message.Bytes is the text. The sender and the callback are
// added at each attempt, so that a corrected setting also holds for the SMS that wait.
//
// Twilio has no idempotency key: each request that it accepts is one more SMS.
type TwilioSender struct {
	api
	settings TwilioSettings
}

var _ EmailSender = (*TwilioSender)(nil)

// NewTwilioSender makes a sender that has one connection for each user agent. timeout, default 30 s, limits one Send.
func NewTwilioSender(settings TwilioSettings, userAgents []string, timeout time.Duration) (*TwilioSender, error) {
	if err := errors.Join(settings.problems()...); err != nil {
		return nil, err
	}
	s := &TwilioSender{api: api{url: settings.TwilioMessagesURL(), timeout: timeout, classify: settings.classify}, settings: settings}
	if err := s.connect("Twilio", userAgents); err != nil {
		return nil, err
	}
	return s, nil
}

// Send implements [EmailSender]. It calls beforeCommit before the first byte of the form, because half a form
// is a form too.
func (s *TwilioSender) Send(ctx context.Context, m Message, beforeCommit func() error) (string, error) {
	_, err := ParseNumber(m.To)
	if err = cmp.Or(err, CheckKey(m.IdempotencyKey), CheckSMS(string(m.Bytes))); err != nil {
		return "", &PermanentError{Failure{Stage: StageRender, Err: err}}
	}
	if !m.Expires.IsZero() && time.Until(m.Expires) < time.Second { // the shortest ValidityPeriod
		return "", notTried(errExpires)
	}
	form := []byte(s.form(m).Encode())
	return s.send(ctx, http.Header{
		"Authorization": {s.settings.TwilioAuthorization()}, "Content-Type": {"application/x-www-form-urlencoded"},
		contract.MailHeaderDedupeKey: {m.IdempotencyKey}, // for the log of a proxy; Twilio does not read it
	}, &requestBody{rest: form, held: len(form), beforeCommit: m.unlessExpired(beforeCommit)})
}

var errExpires = errors.New("the SMS expires before Twilio could send it")

// maxValidity is the longest ValidityPeriod, and Twilio's default.
const maxValidity = 10 * time.Hour

// unlessExpired adds a check to beforeCommit, because connecting may have used up the SMS's time.
func (m Message) unlessExpired(beforeCommit func() error) func() error {
	return func() (err error) {
		if beforeCommit != nil {
			err = beforeCommit()
		}
		if err == nil && !m.Expires.IsZero() && time.Now().After(m.Expires) {
			return errExpires
		}
		return err
	}
}

func (s *TwilioSender) form(m Message) url.Values {
	form := url.Values{"To": {m.To}, "Body": {string(m.Bytes)}}
	if from := s.settings.TwilioFrom; messagingService.MatchString(from) {
		form.Set("MessagingServiceSid", from)
	} else {
		form.Set("From", from)
	}
	if left := time.Until(m.Expires); !m.Expires.IsZero() && left < maxValidity {
		form.Set("ValidityPeriod", strconv.Itoa(max(1, int(left.Seconds()))))
	}
	if at := s.settings.TwilioCallbackURL; at != "" {
		// No proxy spells base64url in another way, which would break the signature. The fragment makes Twilio repeat
		// a callback that fails (https://www.twilio.com/docs/usage/webhooks/webhooks-connection-overrides).
		form.Set("StatusCallback", at+"?key="+base64.RawURLEncoding.EncodeToString([]byte(m.IdempotencyKey))+"#rc=3&rp=ct,rt,5xx")
	}
	return form
}

// TwilioCallbackKey returns the dedupe key in the query of a status callback.
func TwilioCallbackKey(query url.Values) (dedupeKey string, ok bool) {
	key, err := base64.RawURLEncoding.DecodeString(query.Get("key"))
	return string(key), err == nil && CheckKey(string(key)) == nil
}

// Close implements [EmailSender].
func (s *TwilioSender) Close() error {
	s.closed.Store(true)
	return nil
}

var atTwilio = stages{"Twilio's API", []Stage{StageResponse}}

func twilioErrors(codes ...string) string {
	const page = "https://www.twilio.com/docs/api/errors/"
	return page + strings.Join(codes, " "+page)
}

// twilioTable is the table of replies for Twilio. It reads only the status and the number of the error. What depends
// on the recipient's country is about the SMS: else one customer's number could pause all.
var twilioTable = []row{
	{
		what: "63038: the account's daily limit is reached", at: atTwilio, about: AboutAccount, limit: LimitQuota,
		match:  anyOf(`^4\d\d 63038$`),
		source: "https://github.com/twilio/twilio-php/issues/661",
	},
	{
		what: "any other 429; 21611: the sender's queue is full", at: atTwilio, about: AboutRate,
		match:  anyOf(`^429 `, `^4\d\d 21611$`),
		source: "https://github.com/google/exposure-notifications-verification-server/issues/1568",
	},
	{
		what: "the number is wrong, no mobile, out of reach, not allowed or has opted out: 21211, 21408, 21608, 21610, 21612, 21614", at: atTwilio, ofAddress: true,
		match:  anyOf(`^4\d\d 21(211|408|608|610|612|614)$`),
		source: "https://www.twilio.com/docs/api/errors",
	},
	{
		what: "21606, 21659 if the sender is a short code: it cannot send to the number's country", at: atTwilio, ofAddress: true,
		match: anyOf(`^4\d\d 21(606|659)$`), ofShortCode: true,
		source: twilioErrors("21606", "21659"),
	},
	{
		what: "the sender, the messaging service or the callback's URL is wrong: 21212, 21267, 21601, 21603, 21606, 21609, 21659, 21660, 21661, 21701, 21704, 21705, 21790", at: atTwilio, about: AboutAccount,
		match:  anyOf(`^4\d\d 21(212|267|60[1369]|659|66[01]|70[145]|790)$`),
		source: twilioErrors("21606", "21659", "21661"),
	},
	{
		what: "401, 403; 10001, 20005, 30002: the login is wrong, or the account is not active", at: atTwilio, about: AboutAccount,
		match:  anyOf(`^40[13] `, `^4\d\d (10001|20005|30002)$`),
		source: "https://www.twilio.com/docs/api/errors",
	},
	{
		what: "301, 302, 307, 308, 404, 405: the URL or the account's SID is wrong", at: atTwilio, about: AboutAccount,
		match:  anyOf(`^(30[1278]|40[45]) `),
		source: "RFC 9110 15",
	},
}

func (s TwilioSettings) rowOf(status, code int) row {
	for _, r := range twilioTable {
		if r.match.MatchString(fmt.Sprint(status, code)) && (!r.ofShortCode || shortCode.MatchString(s.TwilioFrom)) {
			return r
		}
	}
	return row{}
}

// phoneNumber finds the recipient in the text of an error, which is logged and stored.
var phoneNumber = regexp.MustCompile(`\b(\d{2})\d{3,11}(\d{2})\b`)

// classify says what an answer means for the SMS. Of the 5xx, only Twilio's own 503 says that it was not
// accepted: a proxy may give one after it has passed the request on.
func (s TwilioSettings) classify(status int, h http.Header, body []byte, whole bool) (string, error) {
	var said struct {
		SID     string `json:"sid"`
		Code    int    `json:"code"`
		Message string `json:"message"`
	}
	_ = json.Unmarshal(body, &said) // a proxy's page has no code: the status decides
	text := cmp.Or(http.StatusText(status), "no text")
	if said.Code != 0 {
		text = fmt.Sprintf("error %d: %s", said.Code, errorLine(phoneNumber.ReplaceAllString(said.Message, "$1***$2")))
	}
	f := Failure{Stage: StageResponse, Code: status, Err: errors.New(text), RetryAfter: retryAfter(h)}
	switch r := s.rowOf(status, said.Code); {
	case status/100 == 2 && whole && strings.TrimSpace(said.SID) != "":
		return said.SID, nil
	case status/100 == 2 && whole:
		f.Err = errors.New("the response holds no sid")
		return "", &AmbiguousError{f}
	case r.about != AboutEmail:
		return "", r.refusal(f)
	case status == 503 && (said.Code == 20503 || !whole):
		f.Unavailable, f.Free = true, true
		return "", &TransientError{f}
	case status == 408, status == 409, status == 425:
		return "", &TransientError{f}
	case status/100 == 4:
		return "", &PermanentError{f}
	case !whole:
		return "", &TransientError{f}
	default:
		return "", &AmbiguousError{f}
	}
}
