package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestMarketingYieldsToTicketsButNeverStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Precedence
		w := &Worker{cfg: Config{Type: contract.Marketing, Precedence: &p}}
		waits := func() time.Duration {
			began := time.Now()
			w.yield(t.Context())
			return time.Since(began)
		}
		require.Zero(t, waits())

		time.AfterFunc(3*time.Millisecond, p.Step())
		require.Equal(t, 3*time.Millisecond, waits())

		done := p.Step()
		require.Equal(t, longestStep, waits(), "a ticket that waits for a slow mail server")
		done()
		require.Zero(t, waits())

		p.Step()
		for i := range 5 {
			time.AfterFunc(time.Duration(i+1)*longestStep/2, func() { p.Step() })
		}
		require.Equal(t, longestYield, waits(), "tickets without a pause")

		w.cfg.Type = contract.Transactional
		require.Zero(t, waits(), "only marketing yields")
	})
}
