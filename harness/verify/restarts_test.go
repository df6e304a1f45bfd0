package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestARestartExcusesLateTicketsUntilItIsReady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		awaitsBacklog string
		ready, detail string        // an event right after the start
		after         time.Duration // from then to the confirmations
		want          verify.Verdict
	}{
		"not ready yet":         {"true", "unready", "", 10 * time.Second, verify.Pass},
		"only /readyz is ready": {"true", "ready", "readyz", 10 * time.Second, verify.Pass},
		"ready":                 {"true", "ready", "", 10 * time.Second, verify.Fail},
		"not ready for long":    {"true", "unready", "", 21 * time.Second, verify.Fail},
		"an earlier release":    {"", "unready", "", 10 * time.Second, verify.Fail},
	} {
		w := newWorld("at-least-once", "plain")
		w.meta.Params[evidence.ParamAwaitsBacklog] = c.awaitsBacklog
		w.process("notifyd-1", "killed")
		w.process("notifyd-1", "started")
		w.process("notifyd-1", c.ready)
		w.records[len(w.records)-1].Process.Detail = c.detail
		w.pass(c.after)
		var waiting []*mail
		for i := range 30 {
			waiting = append(waiting, w.mail(simName(i)).confirmed())
		}
		w.pass(6 * time.Second)
		for _, m := range waiting {
			m.claimed("notifyd-1.w1").try().sent()
		}
		res := w.rest().evaluate()
		require.Equal(t, c.want, res.Verdict, "%s: %s", name, explain(res))
	}
}
