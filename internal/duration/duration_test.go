package duration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"0": 0, "200ms": 200 * time.Millisecond, "3µs": 3 * time.Microsecond, "-1s": -time.Second, " 1m": time.Minute, "1 h": time.Hour,
		"1h 30m": 90 * time.Minute, "2d": 48 * time.Hour, "1.5 Days": 36 * time.Hour, "90 seconds": 90 * time.Second,
	} {
		got, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		"90": "90s", "": "such as", "soon": "such as", "1 0s": "such as", "1 month": "such as", "1M": "months", "999999d": "too long",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}
