package wire

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The replies of a pipeline come one by one, and the connection is cut at the last.
func TestAHeldPipelineLosesAllItsReplies(t *testing.T) {
	const earlier = "+OK\r\n+QUEUED\r\n"
	for name, c := range map[string]struct {
		holds bool
		gap   time.Duration
		want  string
	}{
		"held":                               {true, lingerTime / 2, ""},
		"not held":                           {false, lingerTime / 2, earlier},
		"a client that waits for each reply": {true, 2 * lingerTime, earlier},
	} {
		synctest.Test(t, func(t *testing.T) {
			const requests = "MULTI\r\nLPUSH queue job\r\nEXEC\r\n"
			server, toServer := net.Pipe()
			var got strings.Builder
			s := &session{
				proxy: new(Proxy), ctx: t.Context(), open: map[uint64]*Step{},
				up: newPipe(strings.NewReader(requests), io.Discard), down: newPipe(toServer, &got),
			}
			s.hooks.HoldPipelines = func() bool { return c.holds }
			s.hooks.After = func(_ context.Context, step Step) Action {
				require.Equal(t, c.want == "", step.Pipelined, name)
				return Cut
			}
			r := newRedis(s)
			require.ErrorIs(t, s.follow(s.up, r.request), io.EOF)
			go func() {
				for _, reply := range []string{"+OK\r\n", "+QUEUED\r\n", "*1\r\n:1\r\n"} {
					time.Sleep(c.gap)
					_, _ = io.WriteString(server, reply) // the reader shows a failure
				}
			}()
			require.ErrorIs(t, s.follow(s.down, r.reply), errCut, name)
			require.Equal(t, c.want, got.String(), name)
		})
	}
}
