package provider

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
)

// TwilioSettings are the variables of one account of Twilio.
type TwilioSettings struct {
	TwilioURL         string  `env:"TWILIO_URL" secret:"url" doc:"Twilio's API, https://api.twilio.com; it has no default; with it, this process sends SMS"`
	TwilioAccountSID  string  `env:"TWILIO_ACCOUNT_SID" doc:"the account, AC…"`
	TwilioAuthToken   string  `env:"TWILIO_AUTH_TOKEN" secret:"all" doc:"the account's auth token; with an API key it is needed only for status callbacks; NEW,OLD logs in with the first, and accepts callbacks of both"`
	TwilioAPIKey      string  `env:"TWILIO_API_KEY" doc:"an API key, SK…, to log in with instead of the auth token"`
	TwilioAPISecret   string  `env:"TWILIO_API_SECRET" secret:"all" doc:"the password of that key"`
	TwilioFrom        string  `env:"TWILIO_FROM" doc:"sender of SMS: a number (+15005550006), a short code, a name of at most 11 characters, or a messaging service (MG…)"`
	TwilioUrgentFrom  string  `env:"TWILIO_URGENT_FROM" doc:"another sender for urgent SMS, so that they do not wait in the queue that Twilio keeps for each sender; empty: TWILIO_FROM"`
	TwilioCallbackURL string  `env:"TWILIO_CALLBACK_URL" secret:"url" doc:"the URL at which Twilio reaches /webhooks/twilio of WEBHOOK_ADDR; empty: no status callbacks"`
	TwilioList        string  `env:"TWILIO_LIST" envDefault:"on" doc:"on looks UNKNOWN SMS up in Twilio's list of messages; off for a key that may only send, or if messages are deleted there"`
	TwilioRate        float64 `env:"TWILIO_RATE" envDefault:"0" zero:"allowed" doc:"segments per second that Twilio sends for one sender, for all processes together; set it, or urgent SMS wait in Twilio's queue; 0: only 429s slow sending down"`
}

var (
	accountSID       = regexp.MustCompile(`^AC[0-9A-Za-z]{1,32}$`)
	messagingService = regexp.MustCompile(`^MG[0-9a-fA-F]{32}$`)
	shortCode        = regexp.MustCompile(`^\d{3,8}$`)
	senderName       = regexp.MustCompile(`^[ -~]{0,10}[A-Za-z][ -~]{0,10}$`)
)

// SendsSMS reports whether an account is set.
func (s TwilioSettings) SendsSMS() bool {
	return s != TwilioSettings{TwilioList: s.TwilioList, TwilioRate: s.TwilioRate}
}

// CheckTwilio returns the mistakes of the settings. Each begins with the name of a variable, without its prefix.
func (s TwilioSettings) CheckTwilio() []error {
	if !s.SendsSMS() {
		return nil
	}
	return s.problems()
}

func (s TwilioSettings) problems() (out []error) {
	check := func(ok bool, name, format string, args ...any) {
		if !ok {
			out = append(out, fmt.Errorf("TWILIO_"+name+": "+format, args...))
		}
	}
	_, err := parseAPIURL("Twilio", s.TwilioURL)
	check(s.TwilioURL != "", "URL", "must be set for SMS; Twilio's is https://api.twilio.com")
	check(s.TwilioURL == "" || err == nil, "URL", "%v", err)
	check(accountSID.MatchString(s.TwilioAccountSID), "ACCOUNT_SID", "must be AC and the 32 characters that follow it")
	check(s.TwilioAuthToken != "" || s.TwilioAPIKey != "" && s.TwilioCallbackURL == "", "AUTH_TOKEN", "must be set, unless you have an API key and no callbacks")
	check((s.TwilioAPIKey == "") == (s.TwilioAPISecret == ""), "API_SECRET", "must be set together with the API key")
	check(!strings.ContainsFunc(s.TwilioAuthToken, notInKey), "AUTH_TOKEN", "must be printable ASCII without spaces")
	check(!strings.ContainsFunc(s.TwilioAPIKey+s.TwilioAPISecret, notInKey), "API_KEY", "it and its secret must be printable ASCII without spaces")
	checkSender := func(name, from string) {
		check(e164.MatchString(from) || messagingService.MatchString(from) || shortCode.MatchString(from) || len(from) <= 11 && senderName.MatchString(from),
			name, "is %q, must be a number such as +15005550006, a short code, a name of at most 11 characters, or MG…", from)
	}
	checkSender("FROM", s.TwilioFrom)
	if s.TwilioUrgentFrom != "" {
		checkSender("URGENT_FROM", s.TwilioUrgentFrom)
	}
	if at := s.TwilioCallbackURL; at != "" {
		u, err := parseAPIURL("callback", at)
		check(err == nil && u.Path != "" && !strings.ContainsAny(at, "?# "), "CALLBACK_URL",
			"must be like https://shop.example/webhooks/twilio, without a user, query or fragment; http is for loopback addresses only")
	}
	check(s.TwilioList == "" || s.TwilioList == "on" || s.TwilioList == "off", "LIST", "is %q, must be on or off", s.TwilioList)
	check(s.TwilioRate == 0 || s.TwilioRate >= 0.01, "RATE", "is %g a second, must be 0.01 at least", s.TwilioRate)
	return out
}

func notInKey(r rune) bool { return r <= ' ' || r > '~' }

// TwilioMessagesURL is where SMS are sent and listed.
func (s TwilioSettings) TwilioMessagesURL() string {
	return strings.TrimRight(s.TwilioURL, "/") + "/2010-04-01/Accounts/" + s.TwilioAccountSID + "/Messages.json"
}

// TwilioAuthorization is the value of the header Authorization.
func (s TwilioSettings) TwilioAuthorization() string {
	authToken, _, _ := strings.Cut(s.TwilioAuthToken, ",")
	login := cmp.Or(s.TwilioAPIKey, s.TwilioAccountSID) + ":" + cmp.Or(s.TwilioAPISecret, authToken)
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(login))
}
