package provider_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/system/provider"
)

func TestErrorsAboutTheSenderOfAnSMS(t *testing.T) {
	t.Parallel()
	const number, short = "+15005550006", "12345"
	for _, c := range [][3]string{
		{number, "21661", "account"},
		{"My Shop", "21267", "account"},
		{number, "21790", "account"},
		{number, "21659", "account"},
		{short, "21212", "account"},
		{short, "21606", "permanent"},
		{short, "21659", "permanent"},
	} {
		t.Run(c[0]+" "+c[1], func(t *testing.T) {
			settings := twilioAt(providers.NewTwilio(t, providers.On(providers.StageRequest, providers.Reply).Error(c[1])).URL)
			settings.TwilioFrom = c[0]
			_, err := sendSMS(t, settings, "Hi", nil)
			require.Equal(t, c[2], meaning(err))
		})
	}
}

func TestQueuedSMSIsNotDeliveredAfterItExpires(t *testing.T) {
	t.Parallel()
	srv := providers.NewTwilio(t, providers.On(providers.StageLifecycle, providers.Defer).For(time.Hour))
	sender, err := provider.NewTwilioSender(twilioAt(srv.URL), []string{"test"}, time.Minute)
	require.NoError(t, err)
	var got []string
	for _, left := range []time.Duration{time.Second / 2, 10 * time.Minute, 2 * time.Hour, 48 * time.Hour} {
		_, err := sender.Send(t.Context(), provider.Message{To: phone, IdempotencyKey: "k", Bytes: []byte("Hi"), Expires: time.Now().Add(left)}, nil)
		got = append(got, meaning(err))
	}
	srv.Advance(2 * time.Hour)
	for _, sms := range srv.SMS() {
		got = append(got, sms.Status)
	}
	require.Equal(t, []string{"transient", "accepted", "accepted", "accepted", "failed", "delivered", "delivered"}, got)
}
