package runner

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
)

func setupWith(t *testing.T, fields string) Setup {
	t.Helper()
	s, err := scheduleWith(fields)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	return s.MustSetup()
}

func TestAConfigurationThatCannotTakeEffectIsRefused(t *testing.T) {
	t.Parallel()
	const limit = `"faults": [{"name": "provider-connections", `
	for want, fields := range map[string]string{
		"retry_delays has 500ms":                  `"retry_delays": ["500ms"]`,
		"retry_delays has 1.5s":                   `"retry_delays": ["1500ms"]`,
		"shorter than the one before it":          `"retry_delays": ["2s", "1s"]`,
		"line 1: retry_delays: duration":          `"retry_delays": [5]`,
		"send_deadline is 1s":                     `"send_deadline": "1s"`,
		"send_deadline is 1m0s":                   `"send_deadline": "1m"`,
		"senders is 1":                            `"senders": 1`,
		"senders is 50":                           `"senders": 50`,
		"service_time is 5s":                      `"service_time": "5s"`,
		"default_settings excludes":               `"default_settings": true, "retry_delays": ["1s"]`,
		"one_sender and senders":                  `"one_sender": true, "senders": 3`,
		"behind_marketing excludes send_deadline": `"behind_marketing": true, "service_time": "1ms"`,
		"pause-while-held excludes send_deadline": `"send_deadline": "5s", "faults": [{"name": "pause-while-held", "lasts": "4s"}]`,
		"need marketing":                          `"marketing_first": true`,
		"exclude whole_campaign":                  `"whole_campaign": true, "marketing_unstopped": true`,
		"marketing_lasts is 1h0m0s":               `"marketing": 9, "marketing_lasts": "1h"`,
		"marketing-rejected needs marketing":      `"faults": [{"name": "marketing-rejected"}]`,
		"it takes no throughout":                  `"faults": [{"name": "mail-server-down", "throughout": true}]`,
		"throughout and lasts":                    limit + `"throughout": true, "lasts": "1s"}]`,
		"it lasts throughout the run":             limit + `"throughout": true, "after": "1s"}]`,
		"so list it once":                         `"faults": [{"name": "refuse-rcpt"}, {"name": "refuse-rcpt"}]`,
		"connections is -1":                       limit + `"connections": -1}]`,
		"only provider-connections takes":         `"faults": [{"name": "provider-rate", "connections": 2}]`,
		"delivered_except is -1":                  `"minimums": {"delivered_except": -1}`,
		"contradict each other":                   `"minimums": {"delivered_except": 1, "all_delivered": true}`,
		"dead-then-replayed needs it":             `"minimums": {"confirmed": 9}, "customers": {"per_second": 5}, "faults": [{"name": "dead-then-replayed"}]`,
	} {
		_, err := scheduleWith(fields)
		require.ErrorContains(t, err, want)
	}
}

func TestAScheduleConfiguresItsSystem(t *testing.T) {
	t.Parallel()
	const s = time.Second
	setup := setupWith(t, `"retry_delays": ["3s", "20s"], "send_deadline": "30s", "senders": 3, "service_time": "40ms", "minimums": {"delivered_except": 7}`)
	require.Equal(t, []time.Duration{3 * s, 20 * s}, setup.System.RetryDelays)
	require.Equal(t, 3, setup.System.MaxAttempts)
	require.Equal(t, 45*s, setup.System.Lease)
	require.Equal(t, 150*s, setup.System.SweepGrace)
	require.Equal(t, 3, setup.System.MailServices)
	require.Equal(t, 40*time.Millisecond, setup.System.ServiceTime)
	require.Equal(t, 7, setup.Undelivered(Plan{}))
	require.Equal(t, (150+45+2*20)*s, setup.Quiesce)

	more := setupWith(t, `"retry_delays": ["3s"], "attempts": 3`)
	require.Equal(t, []time.Duration{3 * s, 3 * s}, more.System.RetryDelays)
}

func TestDeliveredExceptZeroLetsNoMessageStayUndelivered(t *testing.T) {
	t.Parallel()
	s, err := scheduleWith(`"customers": {"count": 9, "per_second": 9}, "minimums": {"delivered_except": 0}`)
	require.NoError(t, err)
	require.Zero(t, s.MustSetup().Undelivered(Plan{}))

	saved, err := json.Marshal(s.Minimums)
	require.NoError(t, err)
	require.JSONEq(t, `{"delivered_except": 0}`, string(saved))
}

func TestNoFaultShortensTheDeadlineOrTheGraceOfASchedule(t *testing.T) {
	t.Parallel()
	setup := setupWith(t, `"send_deadline": "20s", "marketing": 9, "faults": [{"name": "connections-scarce"}]`)
	require.Equal(t, 20*time.Second, setup.System.SendDeadline)
	require.Equal(t, 30*time.Second, setup.System.Lease)
	require.Equal(t, 100*time.Second, setup.System.SweepGrace)
}

func TestALimitThroughoutEndsWithTheLastEmailOrWithTheStopOfTheCampaign(t *testing.T) {
	t.Parallel()
	const limit = `"faults": [{"name": "provider-rate", "throughout": true}]`
	require.True(t, setupWith(t, limit).FaultsUntilSettled)

	stopped := setupWith(t, limit+`, "marketing": 9`)
	require.False(t, stopped.FaultsUntilSettled)
	require.Contains(t, stopped.Checks, "stop-is-honoured")

	unstopped := setupWith(t, limit+`, "marketing": 9, "marketing_unstopped": true`)
	require.True(t, unstopped.FaultsUntilSettled)
	require.NotContains(t, unstopped.Checks, "stop-is-honoured")

	require.False(t, Scheduled{Name: faults.ProviderRate}.lastsThroughout())
}

// The comparison would replace a dead letter that the worker has failed to publish.
func TestDeadLettersAreComparedOftenOnlyIfAWorkerMayBeInterrupted(t *testing.T) {
	t.Parallel()
	const refusals = `"customers": [{"id": "a", "recipient": "full@a.test"}], "minimums": {"delivered_except": 2}, "faults": [{"name": "refusals"}`
	require.Zero(t, setupWith(t, refusals+`]`).System.DLQSyncEvery)
	require.NotZero(t, setupWith(t, refusals+`, {"name": "mail-service-killed"}]`).System.DLQSyncEvery)
}

func TestAMisplacedFieldAndAMissingRecipientGetAWarning(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]string{
		`it belongs in "minimums"`:    `"delivered_except": 1`,
		`it belongs in "faults"`:      `"connections": 1`,
		"begins with unknown-user or": `"faults": [{"name": "refusals"}]`,
		"begins with refused":         `"customers": [{"id": "a", "recipient": "slow@a.test"}], "faults": [{"name": "replies-late"}]`,
	} {
		s, err := scheduleWith(fields)
		require.NoError(t, err)
		require.Len(t, s.Warnings(), 1)
		require.Contains(t, s.Warnings()[0], want)
	}
}
