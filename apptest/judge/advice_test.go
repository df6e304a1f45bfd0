package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// rejectAtDot lets a fault reply with 451 to the end of a customer's email.
func (s *story) rejectAtDot(n int) *facts.Attempt {
	a := s.confirm(n)
	a.Stored, a.Code, a.Reply, a.Fault = false, 451, "451", "reply"
	return a
}

// whenBroken tells a test in which only the third customer meets the fault.
func whenBroken(plot func(*story)) (Learned, Record) {
	return tell(1, Settings{Processes: true}, func(s *story) {
		s.orders()
		if s.confirmAll(3); s.broken() {
			plot(s)
		}
	})
}

func TestUsualCausesDoNotDependOnTheEvidenceAndAComparisonStays(t *testing.T) {
	l, givenUp := whenBroken(func(s *story) { s.rejectAtDot(3) })
	f := Judge(l, givenUp)
	require.Equal(t, missingAfterRejection.usual, f.UsualCauses)
	require.Equal(t, f.UsualCauses, f.Advice)
	require.NotEmpty(t, f.LongerCommand)

	_, atRCPT := whenBroken(func(s *story) { s.rejectAtDot(3).DotAt = 0; s.confirm(3) })
	givenUp.Pending = new(0)
	f = Conclude(l, []Record{atRCPT, givenUp}).Faults[1]
	require.Equal(t, missingAfterRejection.usual, f.Advice)
	require.Contains(t, f.Causes[0].Pattern, "In this test, a retry was seen after 451 at RCPT, but not after 451 at the final dot.")
	require.Contains(t, f.Reason, "pending counts no job")
	require.Empty(t, f.LongerCommand)

	_, atDot := whenBroken(func(s *story) { s.rejectAtDot(3); s.confirm(3) })
	_, twice := whenBroken(func(s *story) { s.rejectAtDot(3); s.rejectAtDot(3) })
	_, refused := whenBroken(func(s *story) { s.Unconnected = 1 })
	for name, records := range map[string][]Record{
		"the same reply was retried elsewhere":   {givenUp, atRCPT, atDot},
		"the email itself was retried":           {twice, atRCPT},
		"a refused connection may be of another": {refused, atRCPT},
	} {
		require.NotContains(t, strings.Join(Conclude(l, records).Faults[0].Causes[0].Pattern, " "), "a retry was seen", name)
	}
}

func TestADelayAfterStepsOfTheClockIsStatedByItsBounds(t *testing.T) {
	f := Judge(whenBroken(func(s *story) { s.rejectAtDot(3); s.step(time.Hour); s.step(5 * time.Hour); s.confirm(3) }))
	require.Contains(t, f.Emails[0].Detail, "after 10 s of real time, and up to 5 h")
	require.Contains(t, f.Notes[0], "at least 10 s, the real wait, and at most 5 h")
}

func TestATimelineShowsTheCauseBeforeItsEffect(t *testing.T) {
	timelineOf := func(plot func(*story)) string {
		moments := Judge(whenBroken(plot)).Emails[0].Moments
		return strings.Join(facts.Map(moments, func(m result.Moment) string { return m.Text }), "; ")
	}
	require.Regexp(t, "attempt 1 begins; worker "+application.Killed+"; attempt 1: not stored", timelineOf(func(s *story) {
		a := s.confirm(3)
		a.Stored, a.PeerGone = false, true
		s.Events = append(s.Events, application.Event{At: s.pass(time.Millisecond), Process: "worker", What: application.Killed})
	}))
	require.Regexp(t, `attempt 1: stored.*; another email .*customer3@.*451.*; attempt 2: stored`, timelineOf(func(s *story) {
		s.rejectAtDot(3)
		s.confirm(4)
		s.confirm(3)
	}))
}
