package verify

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/base"
	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/system/provider"
)

type transport struct {
	name, to, body string
	start          func(*testing.T) (*base.Fake, provider.EmailSender, error)
	codes          []int
}

var httpCodes = []int{200, 202, 400, 408, 409, 429, 500, 502, 503, 504}

var transports = []transport{
	{"smtp", "ann@shop.test", "Subject: hi\r\n\r\nhi\r\n", func(t *testing.T) (*base.Fake, provider.EmailSender, error) {
		server := smtp.New(t)
		sender, err := provider.NewSMTPSender(provider.SMTPConfig{Addr: server.Addr(), Names: []string{"worker"}})
		return server.Fake, sender, err
	}, []int{250, 421, 451, 554}},
	{"resend", "ann@shop.test", `{"from":"shop@shop.test","to":["ann@shop.test"],"subject":"hi","text":"hi"}`, func(t *testing.T) (*base.Fake, provider.EmailSender, error) {
		server := resendapi.NewServer(t)
		sender, err := provider.NewResendSender(provider.ResendConfig{URL: server.URL, APIKey: "re_test", UserAgents: []string{"worker"}})
		return server.Fake, sender, err
	}, httpCodes},
	{evidence.TransportSMS, "+4915112345678", "hi", func(t *testing.T) (*base.Fake, provider.EmailSender, error) {
		server := providers.NewTwilio(t)
		settings := provider.TwilioSettings{TwilioURL: server.URL, TwilioAccountSID: "AC1", TwilioAuthToken: "token", TwilioFrom: "+15005550006"}
		sender, err := provider.NewTwilioSender(settings, []string{"worker"}, time.Minute)
		return server.Fake, sender, err
	}, httpCodes},
}

// kindsOfFakes reads the kinds of action from the source, so that a new kind is tested without being listed here.
func kindsOfFakes(t *testing.T) (kinds []script.Kind) {
	for _, pattern := range []string{"../../fakes/*/*.go", "../../fakes/internal/*/*.go"} {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, m := range regexp.MustCompile(`\bKind = "([a-z-]+)"`).FindAllSubmatch(source, -1) {
				kinds = append(kinds, script.Kind(m[1]))
			}
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// rulesAfterStoring has a rule for each kind. The fake rejects those that do not apply to it.
func rulesAfterStoring(kinds []script.Kind, codes []int) (rules []script.Rule) {
	for _, kind := range kinds {
		on := script.On(smtp.StageStored, kind)
		switch kind {
		case script.Reply:
			for _, code := range codes {
				rules = append(rules, on.Code(code).Rule())
			}
		case script.Delay, script.Drip, script.Hang, providers.SlowHeaders:
			rules = append(rules, on.For(time.Microsecond).Rule())
		case script.HoldUntilReleased, script.Swallow: // the sender's timeout ends these, which replyLost judges
		default:
			rules = append(rules, on.Rule())
		}
	}
	return rules
}

// If the check saw no cause where the sender cannot know the outcome, a correct system would fail.
// If it saw one where the sender knows, a needless duplicate would pass.
func TestTheCheckSeesACauseExactlyWhenTheSenderCannotKnow(t *testing.T) {
	t.Parallel()
	kinds := kindsOfFakes(t)
	for _, tr := range transports {
		tried := 0
		for _, rule := range rulesAfterStoring(kinds, tr.codes) {
			t.Run(tr.name+"/"+rule.Action.Name(), func(t *testing.T) {
				fake, sender, err := tr.start(t)
				require.NoError(t, err)
				if _, err := fake.AddRule(rule); err != nil {
					return
				}
				tried++
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				ended := fake.Subscribe(ctx)
				_, err = sender.Send(ctx, provider.Message{From: "shop@shop.test", To: tr.to, IdempotencyKey: "k", Bytes: []byte(tr.body)}, nil)
				require.NoError(t, sender.Close())
				row := <-ended
				require.True(t, row.Stored)

				cause := inconclusiveReply(&evidence.Attempt{
					Transport: row.Transport, Reply: row.Reply, ReplyWritten: row.ReplyWritten, PeerGone: row.PeerGone, Fault: row.Fault,
				})
				_, unknown := errors.AsType[*provider.AmbiguousError](err)
				require.Equal(t, unknown, cause != "", "the sender returned %v; the check's cause is %q", err, cause)
			})
		}
		require.Greater(t, tried, 10, tr.name)
	}
}
