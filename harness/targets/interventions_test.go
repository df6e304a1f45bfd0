package targets_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An operator repeats the write if its answer was lost.
func TestRefusedEventIsWrittenOnce(t *testing.T) {
	t.Parallel()
	cfg := config(t, "refused", mailServer(t), &journal{})
	cfg.Env = map[string]string{"BOOKINGD_RELAY_MAX_REJECTIONS": "1"} // ten take minutes
	p := start(t, cfg)
	for range 2 {
		require.NoError(t, p.Outbox.WriteRefusedEvent(t.Context(), "refused:f1"))
	}
	require.Eventually(t, func() bool {
		dead, err := p.Outbox.DeadEvent(t.Context(), "refused:f1")
		return dead && err == nil
	}, time.Minute, 100*time.Millisecond)
	out, err := p.Services.Command(t.Context(), "bookingd", "outbox", "find", "--json", "refused:f1")
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(out), `"event_id"`), "%s", out)
}
