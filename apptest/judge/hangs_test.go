package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// hanging kills the third order 90 s after plot, which is half as long again as within.
func hanging(plot func(*story)) func(*story) {
	return instead(func(s *story) {
		plot(s)
		s.Orders[2] = record.Order{Email: customer(3), From: s.Orders[2].From, To: s.pass(90 * time.Second), Failed: "killed", Hung: true}
	})
}

func lostReply(s *story) { s.confirm(3); s.loseReply() }

func TestAnOrderHangsIfItHasHadNoReasonToWaitForAllOfWithin(t *testing.T) {
	const fails, passes = "fail failed=1 hung=1", "pass failed=1"
	lateAttempt := func(s *story) {
		a := s.rejectAtDot(3)
		a.From, a.To = a.From+time.Minute.Nanoseconds(), a.To+time.Minute.Nanoseconds()
	}
	plots{
		"its connection was closed":      {fails, hanging(lostReply)},
		"it was rejected":                {fails, hanging(func(s *story) { s.rejectAtDot(3) })},
		"no connection was seen":         {"undecided failed=1", hanging(func(*story) {})},
		"it still makes attempts":        {passes, hanging(func(s *story) { s.rejectAtDot(3); lateAttempt(s) })},
		"they name no recipient":         {passes, hanging(func(s *story) { s.rejectAtDot(3); lateAttempt(s); s.Rows[len(s.Rows)-1].Recipient = "" })},
		"the server has not answered":    {passes, hanging(func(s *story) { s.rejectAtDot(3).To = 0 })},
		"a pause has ended a moment ago": {passes, hanging(func(s *story) { lostReply(s); s.Repaired = s.Closed + time.Minute.Nanoseconds() })},
		"the reply to its step was lost": {fails, hanging(func(s *story) { s.slowCommit(); s.Fault = faults.StepReplyLost })},
		"its repeat hangs": {fails, instead(func(s *story) {
			s.Orders[2].Failed = "500"
			from := s.pass(1)
			lostReply(s)
			again := record.Order{Email: customer(3), From: from, To: s.pass(90 * time.Second), Failed: "killed", Hung: true}
			s.Repeats = []record.Repeat{{Order: again, When: record.AfterFailure}}
		})},
		"it hangs, and so does its repeat": {fails, instead(func(s *story) {
			lostReply(s)
			s.Orders[2] = record.Order{Email: customer(3), From: s.Orders[2].From, To: s.pass(90 * time.Second), Failed: "killed", Hung: true}
			again := record.Order{Email: customer(3), From: s.pass(1), To: s.pass(90 * time.Second), Failed: "killed", Hung: true}
			s.Repeats = []record.Repeat{{Order: again, When: record.AfterFailure}}
		})},
		"a workload hangs with all emails sent": {"undecided", after(func(s *story) { s.CutOff, s.Ordered = time.Minute, s.pass(90*time.Second) })},
	}.judge(t, Settings{})
}

func TestAHangNamesItsCustomerAndItsAttempt(t *testing.T) {
	found := Judge(tell(1, Settings{}, hanging(lostReply))).Causes[0]
	require.Equal(t, customer(3), found.Emails[0].Recipient)
	require.Contains(t, strings.Join(found.Emails[0].Timeline, "\n"), "attempt 1: stored; mailproof closed the connection")
}

// The application may send from a queue already.
func TestAnOrderThatMailproofKilledHasNotFailedWithTheMailServer(t *testing.T) {
	learned, r := tell(1, Settings{}, hanging(lostReply))
	require.NotContains(t, Conclude(learned, []Record{r}).Summary, "send from a queue")
}

func TestAPassSaysWhatMailproofHadToDo(t *testing.T) {
	for want, plot := range map[string]func(*story){
		"that mailproof killed: 1":   hanging(func(s *story) { s.Silence = &record.Silence{} }),
		"worker ended with an error": after(func(s *story) { s.event("worker", application.Ended+"exit status 1") }),
		"10 s after SIGTERM":         after(func(s *story) { s.event("worker", application.KilledAfterTerm) }),
		"open failed at first":       opening(func(s *story) { a := s.confirm(3); s.open(a, "500"); s.open(a, "") }),
		"a note of the runner":       after(func(s *story) { s.Notes = []string{"a note of the runner"} }),
	} {
		result := Judge(tell(1, Settings{Open: true}, plot))
		require.EqualValues(t, "pass", result.Verdict, want)
		require.Contains(t, strings.Join(result.Notes, "\n"), want)
	}
}
