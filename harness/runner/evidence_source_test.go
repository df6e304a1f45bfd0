package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
)

func TestOnlyALogReaderOrAProvidersWebhookIsASourceOfEvidence(t *testing.T) {
	t.Parallel()
	withEnv := func(assignments ...string) Launcher { return newLauncher(InfraConfig{Env: assignments}) }
	require.False(t, hasEvidenceSource(NotifydDefaults(), withEnv("NOTIFYD_EMAIL_WEBHOOK_PASSWORD=x", "NOTIFYD_SES_WEBHOOK_PASSWORD=")))
	require.True(t, hasEvidenceSource(System{PostfixLog: true}, withEnv()))
	require.True(t, hasEvidenceSource(System{}, withEnv("MONOLITHD_MAILGUN_WEBHOOK_KEY=x")))
	require.True(t, hasEvidenceSource(System{Env: scheduledKind(faults.ReportsName).Settings}, nil))
}
