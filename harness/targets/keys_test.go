package targets

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachOwedEmailHasItsOwnKey(t *testing.T) {
	t.Parallel()
	require.Equal(t, "ticket:b1", ticketKey("b1", 1))
	require.Equal(t, "ticket:b1:v2", ticketKey("b1", 2))
	// printf ann@example.test | sha256sum
	const ann = "campaign:spring:eff90234b5c0d7bb3000e7e2faa01214"
	for _, spelling := range []string{"ann@example.test", " Ann@EXAMPLE.test\t"} {
		require.Equal(t, ann, CampaignKey("spring", spelling))
	}
	require.NotEqual(t, ann, CampaignKey("spring", "ann+1@example.test"))
}

func TestARetryQueueIsNamedAfterItsDelay(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]time.Duration{
		"200ms": 200 * time.Millisecond, "10s": 10 * time.Second, "1m": time.Minute, "1m30s": 90 * time.Second,
		"10m": 10 * time.Minute, "1h": time.Hour, "1h10m": 70 * time.Minute,
	} {
		require.Equal(t, "q.notify.retry."+name, retryQueue("ticket", delay))
	}
}
