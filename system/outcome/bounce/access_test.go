package bounce

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const newToken = "the-new-value-0123456789"

func TestBothSecretsWorkDuringARotation(t *testing.T) {
	t.Parallel()
	newKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	public, err := x509.MarshalPKIXPublicKey(&newKey.PublicKey)
	require.NoError(t, err)
	f := newFixture(t, func(s *Settings) {
		both := newToken + "," + testToken
		s.EmailWebhookPassword, s.SESWebhookPassword, s.PostmarkWebhookPassword, s.MailgunWebhookKey = both, both, both, both
		s.SendGridWebhookKey = base64.StdEncoding.EncodeToString(public) + "," + s.SendGridWebhookKey
	})
	m := f.sent("anna")
	for secret, want := range map[string]int{newToken: http.StatusOK, testToken: http.StatusOK, "": http.StatusUnauthorized} {
		assert.Equal(t, want, f.post("email", m.hardBounce(), basic(secret)), secret)
		for i, post := range []webhookPoster{viaSES, viaPostmark, viaMailgun} {
			assert.Equal(t, want, post(f, m, `"event":"delivered"`, secret), fmt.Sprint(i, secret))
		}
	}
	assert.Equal(t, http.StatusOK, f.postSendGrid(testToken))
	f.sendGrid = newKey
	assert.Equal(t, http.StatusOK, f.postSendGrid(testToken))
	assert.Equal(t, http.StatusUnauthorized, f.postSendGrid("wrong"))
	assert.Nil(t, sendGridKeys(f.Settings.SendGridWebhookKey+",wrong"))
}

func TestPasswordWithACommaStaysOnePassword(t *testing.T) {
	t.Parallel()
	const password = "a," + testToken
	f := newFixture(t, func(s *Settings) { s.SESWebhookPassword, s.PostmarkWebhookPassword = password, newToken+","+testToken })
	assert.Equal(t, http.StatusOK, f.post("ses", "{}", basic(password)))
	assert.Equal(t, http.StatusUnauthorized, f.post("ses", "{}", basic("a")))
	assert.Contains(t, f.seen.text(), "SES_WEBHOOK_PASSWORD has a comma")
	assert.Equal(t, http.StatusOK, f.post("postmark", "{}", basic(f.Settings.PostmarkWebhookPassword)))
}

func TestClosedRoutesCountWhatTheyRefuse(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(s *Settings) { *s = Settings{EmailWebhookDisabled: true} })
	m := f.sent("anna")
	for _, path := range []string{"email", "ses", "sendgrid", "postmark", "mailgun"} {
		assert.Equal(t, http.StatusNotFound, f.post(path, m.hardBounce(), http.Header{}), path)
	}
	assert.Equal(t, nothing, f.effects(m))
	assert.Equal(t, 5, f.seen.count("refused"))
}

func TestMissingPasswordIsCountedExceptForSNS(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	assert.Equal(t, http.StatusUnauthorized, f.post("ses", "{}", http.Header{}))
	assert.Zero(t, f.seen.count("refused"))
	assert.Equal(t, http.StatusUnauthorized, f.post("postmark", "{}", http.Header{}))
	assert.Equal(t, 1, f.seen.count("refused"))
}

func TestEmailRouteIsOpenOnlyWithABounceAddressOrAPassword(t *testing.T) {
	t.Parallel()
	for settings, want := range map[Settings]int{
		{}:                                http.StatusNotFound,
		{SESWebhookPassword: testToken}:   http.StatusNotFound,
		{BounceAddress: "b@shop.test"}:    http.StatusOK,
		{EmailWebhookPassword: testToken}: http.StatusOK,
		{BounceAddress: "b@shop.test", EmailWebhookDisabled: true}: http.StatusNotFound,
	} {
		f := newFixture(t, func(s *Settings) { *s = settings })
		m := f.sent("anna")
		assert.Equal(t, want, f.post("email", m.hardBounce(), basic(testToken)), settings)
		assert.Equal(t, want == http.StatusOK, assert.ObjectsAreEqual(hard, f.effects(m)), settings)
	}
}

func TestCommandSendsThePassword(t *testing.T) {
	f := newFixture(t, func(s *Settings) { s.EmailWebhookPassword = testToken })
	run := func(m message, args ...string) error {
		cmd := Command("notifyd")
		cmd.SetArgs(append(args, f.url))
		cmd.SetIn(strings.NewReader(m.hardBounce()))
		cmd.SilenceUsage, cmd.SilenceErrors = true, true
		return cmd.ExecuteContext(t.Context())
	}
	byFile, byVariable, file := f.sent("file"), f.sent("variable"), filepath.Join(t.TempDir(), "password")
	t.Setenv("NOTIFYD_EMAIL_WEBHOOK_PASSWORD", "")
	require.Equal(t, 75, ExitCode(run(byFile)), "no password")
	require.Equal(t, 75, ExitCode(run(byFile, "--password-file", file)), "no file")
	require.Equal(t, nothing, f.effects(byFile))

	require.NoError(t, os.WriteFile(file, []byte(testToken+"\n"), 0o600))
	require.NoError(t, run(byFile, "--password-file", file))
	require.Equal(t, hard, f.effects(byFile))

	t.Setenv("NOTIFYD_EMAIL_WEBHOOK_PASSWORD", testToken+","+newToken)
	require.NoError(t, run(byVariable))
	require.Equal(t, hard, f.effects(byVariable))
}
