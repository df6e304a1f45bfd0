package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestCommandsByHandExcuseOnlyTheDelaysOfTheirOwnTime(t *testing.T) {
	t.Parallel()
	late := func(meanwhile bool) (found []string) {
		w := newWorld("at-most-once", "plain")
		busy := func(lasted time.Duration) {
			w.fault("wrong-settings", "people", lasted).Harm = evidence.Breaking(evidence.Input).Excusing(evidence.BusyMachine)
		}
		w.mail("first").delivered()
		busy(time.Millisecond)
		w.pass(time.Second)
		for i := range 30 {
			m := w.mail(simName(i)).confirmed()
			if i%10 == 0 {
				if w.pass(6 * time.Second); meanwhile {
					busy(time.Second)
				}
			}
			m.claimed("notifyd-1.w1").try().sent()
		}
		for _, f := range w.rest().evaluate().Findings {
			found = append(found, f.Invariant)
		}
		return found
	}
	require.Empty(t, late(true))
	require.Equal(t, []string{"on-time"}, late(false))
}
