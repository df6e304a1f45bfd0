package main

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// loadWith loads the required variables and these pairs of a name and a value.
func loadWith(pairs ...string) (config, error) {
	vars := map[string]string{prefix + "DATABASE_URL": "postgres://pooler.test/b", prefix + "KAFKA_BROKERS": "k.test:9092"}
	for i := 0; i < len(pairs); i += 2 {
		vars[prefix+pairs[i]] = pairs[i+1]
	}
	return load(vars)
}

func TestSettingsOfTheFirstReleaseReachTheRelay(t *testing.T) {
	t.Parallel()
	cfg, err := loadWith("DOORBELL_EVERY", "70ms", "RELAY_DATABASE_URL", "postgres://direct.test/b", "RELAY_BATCH", "7",
		"RELAY_PRODUCE_TIMEOUT", "3s", "RELAY_DELIVERY_TIMEOUT", "4s", "OUTBOX_RETENTION", "720h")
	require.NoError(t, err)
	require.Equal(t, 70*time.Millisecond, cfg.NotifyEvery)
	relay := relayConfig(cfg, nil)
	require.Equal(t, []any{"postgres://direct.test/b", 7, 3 * time.Second, 4 * time.Second, 720 * time.Hour},
		[]any{relay.DatabaseURL, relay.BatchSize, relay.ProduceTimeout, relay.DeliveryTimeout, relay.Retention})

	cfg, err = loadWith("DOORBELL_EVERY", "1000ms", "NOTIFY_EVERY", "1s")
	require.NoError(t, err, "both names agree")
	require.Equal(t, cfg.DatabaseURL, relayConfig(cfg, nil).DatabaseURL)
}

func TestWrongSettingsOfTheFirstReleaseAreNamed(t *testing.T) {
	t.Parallel()
	for _, pairs := range [][]string{
		{"DOORBELL_EVERY", "20ms", "NOTIFY_EVERY", "30ms"},
		{"DOORBELL_EVERY", "often"},
		{"RELAY_DATABASE_URL", "mysql://direct.test/b"},
		{"RELAY_BATCH", "5001"},
		{"RELAY_DELIVERY_TIMEOUT", "10s"},
		{"OUTBOX_RETENTION", "0s"},
	} {
		_, err := loadWith(pairs...)
		require.ErrorContains(t, err, prefix+pairs[0]+": ")
		require.NotContains(t, err.Error(), "no such variable")
	}
}

func TestLeftoversIsUnanswered(t *testing.T) {
	t.Parallel()
	cmd := reEmitCommand(io.Discard)
	require.NoError(t, cmd.ParseFlags([]string{"--leftovers"}))
	require.Equal(t, "true", cmd.Flag("unanswered").Value.String())
	require.NotContains(t, cmd.UsageString(), "leftovers")
}
