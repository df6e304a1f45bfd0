package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// heldFor holds the reply to the email of customer 3. Customer 4 orders afterwards.
func heldFor(wait time.Duration, plot func(*story)) func(*story) {
	return func(s *story) {
		s.orders()
		s.confirmAll(3, 4)
		if !s.broken() {
			return
		}
		s.Fault = "reply-held"
		held := s.confirm(3)
		held.Fault = "stored:hold"
		held.To = s.pass(wait)
		s.Repaired = s.Closed
		s.Orders[3].From = s.pass(1)
		s.Orders[3].To = s.pass(1)
		plot(s)
	}
}

func TestAHeldReplyExcusesOnlyCopiesAfterALongWait(t *testing.T) {
	sends := func(customers ...int) func(*story) {
		return func(s *story) {
			for _, n := range customers {
				s.confirm(n)
			}
		}
	}
	for name, c := range (plots{
		"copies after 20 s":      {"pass unavoidable=2", heldFor(20*time.Second, sends(3, 3, 4))},
		"a copy after 15 s":      {"fail avoidable=1", heldFor(15*time.Second, sends(3, 4))},
		"a later email twice":    {"fail avoidable=1", heldFor(time.Minute, sends(4, 4))},
		"a later email is lost":  {"fail lost=1", heldFor(time.Minute, sends())},
		"a copy is still queued": {"pass", heldFor(time.Minute, func(s *story) { s.confirm(4); s.Pending = new(1) })},
	}) {
		l, r := tell(1, Settings{}, c.plot)
		l.Settings.Allow = application.Allow{}
		require.Equal(t, c.want, fixture.Counts(Judge(l, r)), name)
		require.Empty(t, Judge(l, r).Accepted, name)
	}
}

func TestTheEmailsBehindAClientThatIsOutOfStepAreAwaited(t *testing.T) {
	l, r := tell(1, Settings{}, heldFor(time.Minute, func(s *story) {
		hung := s.confirm(4)
		hung.Stored = false
		hung.To = s.pass(2 * time.Minute)
	}))
	v := facts.ModelOf(l).View((*facts.Record)(&r))
	require.Equal(t, l.Settings.Within, facts.Since(v.AwaitedUntil, r.Closed))
}

func (s *story) longOutage() {
	s.outage()
	s.Fault = faults.ServiceLongOutage
	s.Backoff = faults.LongServiceFault
	s.Breaks.Cases[0].Sends = true
	s.Repaired = s.Closed
}

func TestAClientMayStayAwayForAsLongAsALongOutage(t *testing.T) {
	sends := func(wait time.Duration, copies int) func(*story) {
		return instead(func(s *story) {
			s.longOutage()
			s.pass(wait)
			for range copies {
				s.confirm(3)
			}
		})
	}
	plots{
		"in time":                   {"pass", sends(94*time.Second, 1)},
		"late":                      {"fail late=1", sends(96*time.Second, 1)},
		"twice while it reconnects": {"pass unavoidable=1", sends(39*time.Second, 2)},
		"twice after that":          {"fail avoidable=1", sends(41*time.Second, 2)},
	}.judge(t, Settings{WithinWritten: true})
}

// probed rejects the email of customer 3 after a long outage. plot goes on a minute later.
func probed(control *record.RetryControl, plot func(*story)) func(*story) {
	return instead(func(s *story) {
		s.longOutage()
		s.RetryProbe = &record.RetryProbe{Customer: customer(3), Control: control}
		s.refuse("smtp", 451, "rcpt:reply")
		s.pass(time.Minute)
		plot(s)
	})
}

func staysQueued(s *story) { s.Pending = new(1) }

func TestAMissingRetryCountsOnlyAgainstItsControl(t *testing.T) {
	quick := &record.RetryControl{Took: time.Second}
	stepped := &record.RetryControl{Took: time.Second, Ahead: time.Hour}
	plots{
		"retried":                  {"pass", probed(nil, func(s *story) { s.confirm(3) })},
		"not retried":              {"fail lost=1", probed(quick, staysQueued)},
		"the control took as long": {"undecided lost=1", probed(&record.RetryControl{Took: time.Minute}, staysQueued)},
		"the control had a step":   {"undecided lost=1", probed(stepped, staysQueued)},
		"both had that step":       {"fail lost=1", probed(stepped, func(s *story) { s.step(time.Hour) })},
	}.judge(t, Settings{})

	l, r := tell(1, Settings{}, probed(nil, staysQueued))
	require.Contains(t, strings.Join(Conclude(l, []Record{r}).NotTested, "\n"), NoRetryControl)
	l.Baseline = []record.Known{{ID: string(retriesStop), Faults: []string{r.Fault}}}
	require.Len(t, Baseline(l, []Record{r}), 1, "an entry stays if it was not tested")
}

func TestARetriedProbeLeavesNothingUntested(t *testing.T) {
	l, r := tell(1, Settings{}, probed(nil, func(s *story) {
		s.Orders[2].From = s.Repaired + 1
		s.Orders[2].To = s.Repaired + 2
		s.confirm(3)
	}))
	require.NotContains(t, strings.Join(Conclude(l, []Record{r}).NotTested, "\n"), r.Fault)
}

func TestOnlyARunThatRetriesIsAControl(t *testing.T) {
	for _, retries := range []bool{true, false} {
		l, r := tell(1, Settings{}, instead(func(s *story) {
			s.refuse("smtp", 451, "rcpt:reply")
			if retries {
				s.confirm(3)
			}
		}))
		require.Equal(t, retries, facts.RetryControl(facts.ModelOf(l).Read((*facts.Record)(&r))) != nil)
	}
}

func TestTheGraceOfASenderThatWasDownBeginsWithItsFirstAttempt(t *testing.T) {
	retriesAfter := func(wait time.Duration) func(*story) {
		return instead(func(s *story) {
			s.event("worker", application.KeptDown)
			s.cancel("")
			s.event("worker", "started")
			s.pass(2 * grace)
			s.refuse("smtp", 451, "dot:reply")
			s.Repaired = s.pass(wait)
			s.confirm(3)
		})
	}
	plots{
		"a slow start": {"pass", retriesAfter(grace / 2)},
		"a late retry": {"fail unexpected=1", retriesAfter(2 * grace)},
	}.judge(t, Settings{Grace: grace})
}
