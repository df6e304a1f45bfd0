package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

// tellSingleOrder has two emails for each order. plot goes on after customer 3 has ordered alone.
func tellSingleOrder(plot func(*story)) (Learned, Record) {
	l, r := tell(1, Settings{}, func(s *story) {
		s.orders()
		s.confirmAll()
		s.each(func(n int) { s.send(customer(n), "Your invoice", "Please pay") })
	})
	s := &story{Record: Record{Fault: facts.SingleOrder, Contents: map[int64]record.Content{}}}
	s.Orders = []record.Order{{Email: customer(3), From: s.pass(1), To: s.pass(1)}}
	s.Ordered = s.Closed
	plot(s)
	l.Alone = &s.Record
	return l, r
}

func TestASingleOrderWithoutItsEmailNeverPasses(t *testing.T) {
	for name, c := range (plots{
		"there is no pending":   {"undecided late=2", func(*story) {}},
		"pending counts it":     {"undecided late=2", func(s *story) { s.Pending = new(1) }},
		"nothing is pending":    {"fail lost=2", func(s *story) { s.Pending = new(0) }},
		"one of two is missing": {"undecided late=1", func(s *story) { s.confirm(3); s.Pending = new(0) }},
		"both come": {"", func(s *story) {
			s.confirm(3)
			s.send(customer(3), "Your invoice", "Please pay")
		}},
		"an earlier release did not wait": {"", func(s *story) { s.Ordered = 0 }},
	}) {
		t.Run(name, func(t *testing.T) {
			l, _ := tellSingleOrder(c.plot)
			result := Conclude(l, nil)
			require.False(t, BlocksFaults(result))
			if c.want == "" {
				require.Equal(t, verify.Pass, result.Verdict)
				require.Empty(t, result.Faults)
				return
			}
			require.Len(t, result.Faults, 1)
			require.Equal(t, c.want, fixture.Counts(result.Faults[0]))
			require.Equal(t, result.Faults[0].Verdict, result.Verdict)
		})
	}
}

func TestJobsForLaterDoNotHideThatTheEmailOfASingleOrderWaits(t *testing.T) {
	l, _ := tellSingleOrder(func(s *story) { s.Pending = new(3) })
	l.Runs[0].Pending = new(customers) // a reminder for each
	require.Equal(t, verify.Undecided, Conclude(l, nil).Verdict)
}

func TestTheEntryOfASingleOrderAcceptsNoOtherLoss(t *testing.T) {
	l, passed := tellSingleOrder(func(*story) {})
	l.Baseline = Baseline(l, nil)
	require.Equal(t, []string{facts.SingleOrder}, l.Baseline[0].Faults)
	require.Equal(t, verify.Pass, Conclude(l, []Record{passed}).Verdict)

	lossy := passed
	lossy.Rows = passed.Rows[1:]
	lossy.Witness = ""
	require.Equal(t, verify.Fail, Judge(l, lossy).Verdict)

	fixed, _ := tellSingleOrder(func(s *story) { s.confirm(3); s.send(customer(3), "Your invoice", "Please pay") })
	fixed.Baseline = l.Baseline
	require.Empty(t, Baseline(fixed, nil))

	l.Baseline[0].Faults = []string{facts.NoFault}
	require.Equal(t, verify.Undecided, Conclude(l, nil).Verdict, "an entry for the other runs")
}
