package postfixlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// newStoppedResolver returns a resolver whose clock moves only by calls of pass.
func (s *shop) newStoppedResolver() (r *resolver, pass func(time.Duration)) {
	r = newResolver(s.Config, windowOf(usualPrefix, s.lines))
	now := time.Now()
	r.now = func() time.Time { return now }
	return r, func(d time.Duration) { now = now.Add(d) }
}

// decide makes a round with the whole log.
func (s *shop) decide(r *resolver) {
	r.window = windowOf(usualPrefix, s.lines)
	require.NoError(s.t, r.round(s.t.Context(), atEnd))
}

func TestAStepOfTheDatabasesClockTakesNoRowFromALivingWorker(t *testing.T) {
	t.Parallel()
	for step, want := range map[time.Duration]delivery.Status{5 * time.Second: delivery.Sending, 2 * time.Hour: delivery.Unknown} {
		t.Run(step.String(), func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			s.confirm(s.deliver("earlier"))
			r, pass := s.newStoppedResolver()
			s.decide(r)
			s.claim("slow")
			s.age(step)
			if want == delivery.Unknown {
				s.endLeases()
			}
			s.confirm(s.deliver("at-once"))
			s.decide(r)
			require.Equal(t, want, s.row("slow").Status)

			pass(2 * time.Second)
			s.decide(r)
			s.confirm(s.deliver("within"))
			pass(time.Second)
			s.decide(r)
			require.Equal(t, want, s.row("slow").Status, "the log may lack a transaction that began after that email's")

			s.confirm(s.deliver("later"))
			s.decide(r)
			require.Equal(t, delivery.Pending, s.row("slow").Status)
		})
	}
}

func TestALeaseThatEndedBeforeTheReaderBeganNeedsNoWait(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm(s.deliver("earlier"))
	s.claim("killed")
	s.endLeases()
	s.confirm(s.deliver("later"))
	s.read(textOf(s.lines))
	require.Equal(t, delivery.Pending, s.row("killed").Status)
}

func (s *shop) endLeases() {
	s.exec(`UPDATE notifications SET locked_until = now() - interval '1 second' WHERE status = 'SENDING'`)
	ended, err := delivery.New(s.DB, delivery.Config{Lease: time.Microsecond, MaxAttempts: 3}).Sweeps().LeaseOver(s.t.Context(), 10)
	require.NoError(s.t, err)
	require.Len(s.t, ended, 1)
}
