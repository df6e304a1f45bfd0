package render_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	fake "mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// A key, however long, is in the server's ledger what it was in the row, and so
// is the Message-ID: whoever compares the two finds the email (OB-03). No library
// on the way may fold it into something else.
func TestAnyKeyArrivesUnchanged(t *testing.T) {
	t.Parallel()
	srv, s := serverAndSender(t, provider.SMTPConfig{})
	r := renderer(t)
	far, err := render.NewRenderer(render.RendererConfig{From: "a@" + strings.Repeat("mail.", 45) + "example.org"})
	require.NoError(t, err)
	check := func(t require.TestingT, r *render.Renderer, in render.Rendering) {
		m, err := r.Render(in)
		require.NoError(t, err)
		require.NotRegexp(t, "(?i)\r\n(Message-ID|X-Dedupe-Key|Resend-Idempotency-Key):[ \t]*\r\n", string(m.Bytes))
		read := parse(t, m.Bytes).header
		require.Equal(t, in.DedupeKey, read.Get(contract.MailHeaderDedupeKey))
		require.Equal(t, in.DedupeKey, read.Get(contract.MailHeaderResendIdempotencyKey))
		_, err = s.Send(context.Background(), m, nil)
		require.NoError(t, err)
		rows := srv.Ledger()
		last := rows[len(rows)-1]
		require.Equal(t, in.DedupeKey, last.Key)
		require.Equal(t, read.Get("Message-ID"), last.MessageID)
	}
	withKey := func(in render.Rendering, key string) render.Rendering { in.DedupeKey = key; return in }

	for _, n := range []int{1, 34, 58, 59, 60, 61, 62, 63, 73, 74, 75, 76, 77, 78, 255, 256} { // about each line's end
		check(t, r, withKey(rendering(), strings.Repeat("k", n)))
		check(t, far, withKey(rendering(), strings.Repeat("k", n)))
	}
	check(t, r, withKey(offer(), contract.CampaignKey(strings.Repeat("i", 100), "bob@example.com")))
	inSubject := withKey(rendering(), strings.Repeat("k", 256))
	inSubject.Data.Event = "X-Dedupe-Key: " + strings.Repeat("x", 100)
	check(t, r, inSubject)

	keys := rapid.StringMatching(`[!-~]{1,256}`)
	rapid.Check(t, func(rt *rapid.T) {
		key := keys.Filter(func(k string) bool { return !strings.Contains(k, "=?") }).Draw(rt, "key")
		check(rt, rapid.SampledFrom([]*render.Renderer{r, far}).Draw(rt, "renderer"), withKey(rendering(), key))
	})
}

func TestDomainIsSentAsPunycodeIfTheLocalPartIsASCII(t *testing.T) {
	t.Parallel()
	srv, s := serverAndSender(t, provider.SMTPConfig{Pipelining: true})
	var recipients []string
	for _, c := range [][2]string{
		{"Anna@bücher.test", "Anna@xn--bcher-kva.test"},
		{"anna@BU\u0308CHER.test", "anna@xn--bcher-kva.test"},
		{"anna@straße.test", "anna@xn--strae-oqa.test"}, // strasse.test may be somebody else's
		{"Anna@Books.TEST", "Anna@Books.TEST"},
		{"zoë@bücher.test", "zoë@bücher.test"},
		{"anna@bü_cher.test", "anna@bü_cher.test"}, // has no ASCII form
	} {
		in := rendering()
		in.To = c[0]
		request, err := renderer(t).RenderResend(in)
		require.NoError(t, err)
		assert.Contains(t, string(request.Bytes), `"to":["`+c[1]+`"]`)
		m, err := renderer(t).Render(in)
		require.NoError(t, err)
		assert.Equal(t, `"Bob" <`+c[1]+">", parse(t, m.Bytes).header.Get("To"))
		_, err = s.Send(t.Context(), m, nil)
		require.NoError(t, err)
		recipients = append(recipients, c[1])
	}
	require.Len(t, srv.Ledger(), len(recipients))
	for i, attempt := range srv.Ledger() {
		assert.Equal(t, recipients[i], attempt.Recipient)
	}
}

func serverAndSender(t *testing.T, cfg provider.SMTPConfig) (*fake.Server, *provider.SMTPSender) {
	t.Helper()
	srv := fake.New(t)
	cfg.Addr, cfg.Names = srv.Addr(), []string{"notifyd-1.ticket"}
	s, err := provider.NewSMTPSender(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return srv, s
}
