package providers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/base"
)

func TestEachSenderHasAQueueOfSegments(t *testing.T) {
	s, err := Start(Options{Provider: Twilio, SegmentRate: 1})
	base.ForTest(t, s, err)
	const to = "+4915112345678"
	for range 10 {
		sms(to, strings.Repeat("ж", 1600)).do(t, s) // 24 segments
	}
	sms(to, "waits").do(t, s)
	sms(to, "expires", "ValidityPeriod", "60").do(t, s)
	form(smsSend, "To", to, "From", "Shop", "Body", "passes").do(t, s)
	statuses := func() (all []string) {
		for _, m := range s.SMS()[10:] {
			all = append(all, fmt.Sprint(m.Status, m.ErrorCode))
		}
		return all
	}
	require.Equal(t, []string{"queued0", "queued0", "delivered0"}, statuses())
	s.Advance(4 * time.Minute)
	require.Equal(t, []string{"delivered0", "failed30036", "delivered0"}, statuses())
}

func TestTwiliosTestSendersAndNumberForms(t *testing.T) {
	s := NewTwilio(t)
	from := func(number string) ask { return form(smsSend, "To", "+4915112345678", "From", number, "Body", "Hi") }
	for want, request := range map[string]ask{
		`"code":21212`: from("+15005550001"), `"code":21606`: from("+15005550007"), `"code":21611`: from("+15005550008"),
		`"to":"+14155550100"`: sms("(415) 555-0100", "Hi"),
		`"code":21211`:        sms("015112345678", "Hi"),
		`"code":21624`:        sms("+4915112345678", "Hi", "ValidityPeriod", "36001"),
	} {
		require.Contains(t, request.do(t, s).body, want)
	}
	for _, code := range []string{"21606", "21611", "63038", "20005"} {
		require.Contains(t, from("Shop").do(t, NewTwilio(t, On(StageRequest, Reply).Error(code))).body, `"code":`+code)
	}
}
