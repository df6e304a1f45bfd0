package provider_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/system/provider"
)

const phone = "+4915112345678"

func twilioAt(url string) provider.TwilioSettings {
	return provider.TwilioSettings{TwilioURL: url, TwilioAccountSID: "AC1", TwilioAuthToken: "token", TwilioFrom: "+15005550006"}
}

func sendSMS(t *testing.T, settings provider.TwilioSettings, text string, beforeCommit func() error) (string, error) {
	t.Helper()
	s, err := provider.NewTwilioSender(settings, []string{"notifyd-1.sms-1"}, time.Minute)
	require.NoError(t, err)
	return s.Send(t.Context(), provider.Message{To: phone, IdempotencyKey: "request:a+b", Bytes: []byte(text)}, beforeCommit)
}

func meaning(err error) string {
	f, _ := provider.FailureOf(err)
	class, _, _ := strings.Cut(fmt.Sprint(err), " at ")
	switch {
	case err == nil:
		return "accepted"
	case f.Unavailable && f.Free:
		return "outage"
	case f.About != provider.AboutEmail:
		return strings.TrimSpace(string(f.About) + " " + string(f.Limit))
	}
	return class
}

func TestAnSMSIsRequestedOnceWhateverHappens(t *testing.T) {
	t.Parallel()
	before, after := providers.On(providers.StageRequest, providers.Reply), providers.StageStored
	for name, c := range map[string]struct {
		rule   providers.Builder
		want   string
		copies int
	}{
		"no fault":          {providers.On(after, providers.Accept), "accepted", 1},
		"answer lost":       {providers.On(after, providers.Drop), "ambiguous", 1},
		"reset":             {providers.On(after, providers.Reset), "ambiguous", 1},
		"half an answer":    {providers.On(after, providers.Cut), "ambiguous", 1},
		"answer has no sid": {providers.On(after, providers.NoID), "ambiguous", 1},
		"500 after it":      {providers.On(after, providers.Reply).Code(500), "ambiguous", 1},
		"request lost":      {providers.On(providers.StageRequest, providers.Drop), "ambiguous", 0},
		"503":               {before.Code(503), "outage", 0},
		"429":               {before.Code(429), "rate", 0},
		"401":               {before.Code(401), "account", 0},
		"wrong sender":      {before.Error("21212"), "account", 0},
		"opted out":         {before.Error("21610"), "permanent", 0},
		"wrong number":      {before.Error("21211"), "permanent", 0},
		"country is off":    {before.Error("21408"), "permanent", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := providers.NewTwilio(t, c.rule.Times(1))
			const text = "1+1 & To=+1555; 100%\nЖ😀"
			id, err := sendSMS(t, twilioAt(srv.URL), text, nil)
			require.Equal(t, c.want, meaning(err), "%v", err)
			require.NotContains(t, fmt.Sprint(err), phone[3:11])
			require.Len(t, srv.SMS(), c.copies)
			for _, sms := range srv.SMS() {
				require.Equal(t, []string{phone, text}, []string{sms.To, sms.Body})
				require.True(t, err != nil || id == sms.SID)
			}
		})
	}
}

func TestAnswersThatTheFakeOfTwilioLacks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{429, `{"code":63038,"message":"Account AC1 exceeded the 500 daily messages limit"}`, "account quota"},
		{429, `{"code":21611,"message":"SMS queue is full."}`, "rate"},
		{400, `{"code":21606,"message":"The From phone number is not valid"}`, "account"},
		{400, `{"code":20005,"message":"Account not active"}`, "account"},
		{400, `{"code":29999,"message":"429 20003 rate limit"}`, "permanent"},
		{503, `<h1>no healthy upstream</h1>`, "ambiguous"},
		{504, ``, "ambiguous"},
		{408, ``, "transient"},
		{307, ``, "account"},
		{200, `<html>`, "ambiguous"},
		{201, `{"sid":"SM1","code":"of another type"}`, "accepted"},
	} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		_, err := sendSMS(t, twilioAt(srv.URL), "Hi", nil)
		srv.Close()
		require.Equal(t, c.want, meaning(err), "%d %s", c.status, c.body)
	}
}

func TestNoByteOfTheFormLeavesAfterTheLease(t *testing.T) {
	t.Parallel()
	got := make(chan []byte, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- body
	}))
	defer srv.Close()
	over := errors.New("the lease is over")
	_, err := sendSMS(t, twilioAt(srv.URL), strings.Repeat("Ж", 1600), func() error { return over })
	require.ErrorIs(t, err, over)
	require.Equal(t, "transient", meaning(err))
	require.Empty(t, <-got)
}

func TestRequestWithAKeyAServiceAndACallback(t *testing.T) {
	t.Parallel()
	var got *http.Request
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got, _ = r, r.ParseForm()
		_, _ = io.WriteString(w, `{"sid":"SM1"}`)
	}))
	settings := twilioAt(srv.URL + "/")
	settings.TwilioAPIKey, settings.TwilioAPISecret = "SK1", "secret"
	settings.TwilioFrom, settings.TwilioCallbackURL = "MG"+strings.Repeat("a", 32), "https://shop.test/webhooks/twilio"
	_, err := sendSMS(t, settings, "Hi", nil)
	srv.Close()
	require.NoError(t, err)
	user, secret, _ := got.BasicAuth()
	require.Equal(t, []string{"/2010-04-01/Accounts/AC1/Messages.json", "SK1", "secret", settings.TwilioFrom, ""},
		[]string{got.URL.Path, user, secret, got.PostForm.Get("MessagingServiceSid"), got.PostForm.Get("From")})
	callback, err := url.Parse(got.PostForm.Get("StatusCallback"))
	require.NoError(t, err)
	key, ok := provider.TwilioCallbackKey(callback.Query())
	require.True(t, ok)
	require.Equal(t, "request:a+b", key)
}

func TestMistakesInTwiliosSettingsAreNamed(t *testing.T) {
	t.Parallel()
	require.Empty(t, provider.TwilioSettings{TwilioList: "on"}.CheckTwilio())
	for _, from := range []string{"+15005550006", "12345", "My Shop"} {
		s := twilioAt("https://twilio.test")
		s.TwilioFrom = from
		require.Empty(t, s.CheckTwilio(), from)
	}
	for want, change := range map[string]func(*provider.TwilioSettings){
		"TWILIO_URL: must be set": func(s *provider.TwilioSettings) { s.TwilioURL = "" },
		"in the clear":            func(s *provider.TwilioSettings) { s.TwilioURL = "http://twilio.test" },
		"TWILIO_ACCOUNT_SID":      func(s *provider.TwilioSettings) { s.TwilioAccountSID = "AC1/../x" },
		"TWILIO_AUTH_TOKEN":       func(s *provider.TwilioSettings) { s.TwilioAuthToken = "token\n" },
		"TWILIO_API_SECRET":       func(s *provider.TwilioSettings) { s.TwilioAPIKey = "SK1" },
		"TWILIO_FROM":             func(s *provider.TwilioSettings) { s.TwilioFrom = "15005550006" },
		"TWILIO_CALLBACK_URL":     func(s *provider.TwilioSettings) { s.TwilioCallbackURL = "https://shop.test" },
	} {
		s := twilioAt("https://twilio.test")
		change(&s)
		require.Len(t, s.CheckTwilio(), 1, want)
		require.ErrorContains(t, s.CheckTwilio()[0], want)
	}
}
