package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

// The restart takes longer than planned, and the second nest waits for it.
func TestAFaultBeginsInsideAnother(t *testing.T) {
	t.Parallel()
	const second = Duration(time.Second)
	s := Schedule{Faults: []Scheduled{
		{Name: "postgres-stalled", After: second, Lasts: 3 * second},
		{Name: "mail-service-stopped", While: "postgres-stalled", After: second, Lasts: 10 * second},
		{Name: "postgres-stalled", After: 5 * second, Lasts: 3 * second},
		{Name: "reply-lost", After: 6 * second},
		{Name: "customers-cancel", While: "postgres-stalled", After: 2 * second},
	}}
	synctest.Test(t, func(t *testing.T) {
		start, began := time.Now(), make([]float64, len(s.Faults))
		all := s.Faults.inTime(new(states), nil, func(i int, f Scheduled) faults.Outage {
			return faults.Outage{Inject: func(ctx context.Context) (faults.Witness, error) {
				began[i] = time.Since(start).Seconds()
				return faults.Witness{}, waitFor(ctx, f.Lasts.D())
			}}
		})
		for _, f := range all {
			require.NoError(t, f.Inject(t.Context()))
		}
		for _, f := range all {
			<-f.(faults.Background).Done()
		}
		require.Equal(t, []float64{1, 2, 12, 6, 14}, began)
	})
}

func TestNestingThatCannotWork(t *testing.T) {
	t.Parallel()
	stall, kill := Scheduled{Name: "postgres-stalled", Lasts: Duration(time.Second)}, Scheduled{Name: "mail-service-killed"}
	inside := func(f, outer Scheduled, after Duration) Scheduled { f.While, f.After = outer.Name, after; return f }
	for text, all := range map[string][]Scheduled{
		"no fault before it has that name": {inside(kill, stall, 0), stall},
		"which has no duration":            {kill, inside(stall, kill, 0)},
		"itself inside another fault":      {stall, inside(stall, stall, 0), inside(kill, stall, 0)},
		"lasts only 1s":                    {stall, inside(kill, stall, stall.Lasts)},
	} {
		require.ErrorContains(t, Schedule{Variant: "at-least-once", Faults: all}.problem(), text)
	}
}

func TestThoseWhoConfirmedLastCancelOnce(t *testing.T) {
	t.Parallel()
	var s states
	customers := []Booking{{ID: "a"}, {ID: "b"}, {ID: "busy", Then: []Step{{Do: Cancel}}}, {ID: "c"}}
	for _, id := range []string{"a", "b", "b", "busy", "stranger"} {
		s.saw(&evidence.Record{Op: &evidence.Op{Name: "confirm", Booking: id, Outcome: evidence.OpOK}})
	}
	s.saw(&evidence.Record{Op: &evidence.Op{Name: "confirm", Booking: "c", Outcome: evidence.OpUnknown}})
	require.Equal(t, customers[1:2], s.latest(1, customers))
	require.Equal(t, customers[:1], s.latest(5, customers))
}
