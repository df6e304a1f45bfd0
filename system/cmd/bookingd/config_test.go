package main

import (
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

func TestSettingsReachTheRelay(t *testing.T) {
	t.Parallel()
	cfg, err := loadWith("NOTIFY_EVERY", "70ms", "RELAY_DATABASE_URL", "postgres://direct.test/b", "RELAY_BATCH", "7",
		"RELAY_PRODUCE_TIMEOUT", "3s", "RELAY_DELIVERY_TIMEOUT", "4s", "OUTBOX_RETENTION", "720h")
	require.NoError(t, err)
	require.Equal(t, 70*time.Millisecond, cfg.NotifyEvery)
	relay := relayConfig(cfg, nil)
	require.Equal(t, []any{"postgres://direct.test/b", 7, 3 * time.Second, 4 * time.Second, 720 * time.Hour},
		[]any{relay.DatabaseURL, relay.BatchSize, relay.ProduceTimeout, relay.DeliveryTimeout, relay.Retention})

	cfg, err = loadWith()
	require.NoError(t, err)
	require.Equal(t, cfg.DatabaseURL, relayConfig(cfg, nil).DatabaseURL)
}

func TestWrongSettingsAreNamed(t *testing.T) {
	t.Parallel()
	for _, pairs := range [][]string{
		{"NOTIFY_EVERY", "often"},
		{"DATABASE_URL", "postgres://shop:/hunter2@db.test/b"},
		{"RELAY_DATABASE_URL", "postgres://shop:7/hunter2@db.test/b"},
		{"HTTP_ADDR", "http://shop:hunter2@127.0.0.1:8080"},
		{"RELAY_DATABASE_URL", "mysql://direct.test/b"},
		{"RELAY_BATCH", "5001"},
		{"RELAY_DELIVERY_TIMEOUT", "10s"},
		{"OUTBOX_RETENTION", "0s"},
	} {
		_, err := loadWith(pairs...)
		require.ErrorContains(t, err, prefix+pairs[0]+": ")
		require.NotContains(t, err.Error(), "no such variable")
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestARetiredVariableStopsTheServiceAndItsMigration(t *testing.T) {
	t.Parallel()
	vars := map[string]string{prefix + "DATABASE_URL": "postgres://db.test/b", prefix + "DOORBELL_EVERY": "10ms"}
	const want = "BOOKINGD_DOORBELL_EVERY: is retired: replace it with BOOKINGD_NOTIFY_EVERY"
	_, err := load(vars)
	require.ErrorContains(t, err, want)
	_, err = loadDatabaseURL(vars)
	require.ErrorContains(t, err, want)
}

func TestAnAddressNeedsATokenOrLoopback(t *testing.T) {
	t.Parallel()
	vars := map[string]string{prefix + "DATABASE_URL": "postgres://db.test/b", prefix + "KAFKA_BROKERS": "k.test:9092", prefix + "HTTP_ADDR": ":8080"}
	_, err := load(vars)
	require.ErrorContains(t, err, "BOOKINGD_HTTP_TOKEN: must be set")
	_, err = loadForCommand(vars)
	require.NoError(t, err)
	_, err = loadWith("HTTP_ADDR", ":8080", "HTTP_TOKEN", "0123456789abcdef")
	require.NoError(t, err)
	_, err = loadWith("HTTP_ADDR", ":8080", "HTTP_AUTH", "loopback")
	require.NoError(t, err)
}
