package resendhook

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const newSecret, oldSecret = "the new secret of the provider", "the old secret of the provider"

func TestResendAcceptsBothSecretsAndCountsUnreadableEvents(t *testing.T) {
	t.Parallel()
	encode := func(secret string) string { return "whsec_" + base64.StdEncoding.EncodeToString([]byte(secret)) }
	now, counter := time.Now(), &rows{results: map[Result]int{}}
	h, err := New(Config{
		Secret: encode(newSecret) + "," + encode(oldSecret), Count: counter, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now },
	})
	require.NoError(t, err)
	for secret, want := range map[string]int{newSecret: http.StatusOK, oldSecret: http.StatusOK, "another": http.StatusUnauthorized} {
		timestamp, mac := strconv.FormatInt(now.Unix(), 10), hmac.New(sha256.New, []byte(secret))
		_, _ = mac.Write([]byte("1." + timestamp + ".no event"))
		request, response := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("no event")), httptest.NewRecorder()
		request.Header = http.Header{
			"Svix-Id": {"1"}, "Svix-Timestamp": {timestamp}, "Svix-Signature": {"v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))},
		}
		h.ServeHTTP(response, request)
		assert.Equal(t, want, response.Code, secret)
	}
	assert.Equal(t, map[Result]int{unreadable: 2, Refused: 1}, counter.results)
	_, err = New(Config{Secret: encode(newSecret) + ","})
	assert.Error(t, err)
}

func TestTwilioAcceptsBothTokens(t *testing.T) {
	t.Parallel()
	twilio := Twilio{AuthToken: newSecret + "," + oldSecret + ",", URL: "https://shop.test/webhooks/twilio"}
	for token, want := range map[string]bool{newSecret: true, oldSecret: true, "another": false, "": false} {
		mac := hmac.New(sha1.New, []byte(token))
		_, _ = mac.Write([]byte(twilio.URL + "?k=1"))
		request := httptest.NewRequest(http.MethodPost, twilio.URL+"?k=1", nil)
		request.Header.Set("X-Twilio-Signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		assert.Equal(t, want, twilio.signed(request), token)
	}
}
