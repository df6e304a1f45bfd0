package monolith

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
)

func TestMaxWorkers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		workers, maxWorkers string
		want                int // 0: refused
	}{{want: 128}, {workers: "8", want: 8}, {workers: "200", want: 200}, {"4", "50", 50}, {"", "20", 20}, {"", "7", 0}, {"", "1001", 0}, {"", "-1", 0}} {
		vars := map[string]string{"MONOLITHD_DATABASE_URL": "postgres://x", "MONOLITHD_SMTP_ADDR": "localhost:25", "MONOLITHD_MAIL_FROM": "a@example.test"}
		vars["MONOLITHD_WORKERS"], vars["MONOLITHD_MAX_WORKERS"] = c.workers, c.maxWorkers
		cfg, err := Load(vars)
		if c.want == 0 {
			require.ErrorContains(t, err, "MONOLITHD_MAX_WORKERS", c)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, c.want, cfg.MaxWorkers, c)
	}
}

// The orders wait before the start. Only the first notification wakes a worker.
func TestBacklogIsSentInParallelUpToTheLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		vars  map[string]string
		limit int
	}{
		"default":        {map[string]string{}, 32},
		"WORKERS is set": {map[string]string{"WORKERS": "3"}, 3},
		"a cap":          {map[string]string{"MAX_WORKERS": "12"}, 12},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const orders, slowSends = 50, 1
			c.vars["POLL"], c.vars["SLOW_SENDS"], c.vars["SEND_DEADLINE"], c.vars["LEASE"] = "1h", fmt.Sprint(slowSends), "1h", "2h"
			s := newShop(t, c.vars, smtp.On(smtp.StageDot, smtp.HoldUntilReleased))
			s.placeMany(orders)
			s.run()
			s.eventually("every worker has a connection", func() bool { return len(s.mail.Holds()) == c.limit+slowSends })
			require.Equal(t, c.limit+slowSends, one[int](s, `SELECT count(*) FROM notifications WHERE status = 'SENDING'`), "no claim is made ahead")
			s.mail.ClearRules()
			s.mail.ReleaseAll()
			s.eventually("all are sent", func() bool { return s.mail.Totals().Stored == orders })
		})
	}
}

func TestWorkersGrowWhileTheMailServerIsSlow(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"MAX_WORKERS": "40", "SLOW_SENDS": "1"}, smtp.On(smtp.StageDot, smtp.Delay).For(2*time.Second))
	s.placeMany(1)
	s.run()
	s.eventually("more than 32 emails are being sent", func() bool {
		if one[int](s, `SELECT count(*) FROM notifications WHERE status = 'PENDING'`) < 100 {
			s.placeMany(100)
		}
		return one[int](s, `SELECT count(*) FROM notifications WHERE status = 'SENDING'`) >= 38
	})
}

// placeMany places n more orders, each for a domain of its own.
func (s *shop) placeMany(n int) {
	s.t.Helper()
	first := one[int](s, `SELECT count(*) FROM orders`)
	for i := first; i < first+n; i++ {
		_, err := s.Place(s.t.Context(), fmt.Sprint("o", i), contract.EventData{Recipient: fmt.Sprintf("ann@c%d.test", i)})
		require.NoError(s.t, err)
	}
}
