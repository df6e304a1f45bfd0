package feedback

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestMayPredate(t *testing.T) {
	t.Parallel()
	created := time.Date(2026, 1, 5, 10, 0, 0, 900e6, time.UTC)
	for _, recent := range []any{nil, 1767607200.0, 1767607260.25, "1767607200", "2026-01-05T10:00:00.950Z", "2026-01-05T05:00:01.1234567-05:00"} {
		assert.False(t, MayPredate(recent, created, 0), recent)
	}
	for _, earlier := range []any{1767607199.0, 0.0, "1767607199", "2026-01-05T09:59:59.000Z", "2026-01-05T10:30:00+01:00", "yesterday", true} {
		assert.True(t, MayPredate(earlier, created, 0), earlier)
	}
}

func TestClocksMayDifferByFiveMinutesOrHalfTheRetention(t *testing.T) {
	t.Parallel()
	created := time.Date(2026, 1, 5, 10, 0, 0, 900e6, time.UTC)
	for retention, skew := range map[time.Duration]time.Duration{192 * time.Hour: 5 * time.Minute, 4 * time.Minute: 2 * time.Minute} {
		inWholeSeconds := float64(created.Add(-skew).Unix())
		assert.False(t, MayPredate(inWholeSeconds, created, retention), retention)
		assert.True(t, MayPredate(inWholeSeconds-1, created, retention), retention)
	}
}
