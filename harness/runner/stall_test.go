package runner

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestThePulseMeasuresHowLongTheHarnessStoodStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var paused atomic.Int64
		p := startPulse(func() int64 { return time.Now().UnixNano() + paused.Load() })
		defer p.stop()
		time.Sleep(2 * time.Second)
		require.Zero(t, p.stall())

		paused.Add(int64(6 * time.Second))
		require.InDelta(t, 6, p.stall().Seconds(), pulseEvery.Seconds(), "before the next tick")

		paused.Add(int64(time.Second))
		time.Sleep(2 * time.Second)
		require.InDelta(t, 1, p.stall().Seconds(), pulseEvery.Seconds(), "some ticks later")
		require.Zero(t, p.stall())
	})
}

func TestAStallWhileTheSystemIsStoppedExcusesItsLateExit(t *testing.T) {
	const second = int64(time.Second)
	for stall, want := range map[float64]verify.Verdict{0: verify.Fail, 20: verify.Invalid} {
		h := &evidence.History{
			Meta: &evidence.Meta{Params: map[string]string{evidence.ParamMeasuresStalls: "true"}}, End: 60 * second,
			Machine: []evidence.Machine{{At: 60 * second, Seconds: 60, Cores: 2}},
		}
		found := Findings{StallAtStop: stall, Timeouts: []timeout{{From: 61 * second, To: 81 * second}}}
		found.addStallAtStop(h)
		require.Equal(t, want, judgeTimeouts(verify.NewEvidence(h, verify.DefaultColumns()), found.Timeouts)[0].Verdict)
	}
}
