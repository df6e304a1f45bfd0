package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
)

// failInsert lets a statement fail some times with the same values.
func (s *story) failInsert(state string, times int, addresses ...string) {
	s.Statements = append(s.Statements, facts.Statement{
		Name: "INSERT notices", SQL: "INSERT INTO notices VALUES ($1)", State: state, Error: "duplicate key", Addresses: addresses,
		Count: times, From: s.pass(time.Second), To: s.pass(time.Second),
	})
}

func (s *story) deleteJob() {
	at := s.pass(time.Millisecond)
	s.Statements = append(s.Statements, facts.Statement{Name: "DELETE jobs", Rows: 1, Count: 1, From: at, To: at})
}

// rejectUnnamed rejects some attempts before RCPT.
func (s *story) rejectUnnamed(times int) {
	for range times {
		a := s.rejectAtDot(3)
		a.Recipient, a.DotAt = "", 0
	}
}

func (s *story) logs(times int, isError bool) {
	s.NewLogLine = &record.LogLine{File: "worker.log", Text: "no such file", Count: times, IsError: isError}
}

func TestWhatFollowedALossDecidesItsCause(t *testing.T) {
	const duplicate, shutdown = "23505", "57P01"
	for name, c := range map[string]struct {
		plot         func(*story)
		id           defect
		advice, next string // a part of the first advice, and a pattern of what happened next
	}{
		"nothing":                       {func(s *story) { s.rejectAtDot(3) }, notRetried, retryAfterDot, "^$"},
		"quick retries":                 {func(s *story) { s.rejectAtDot(3); s.rejectAtDot(3) }, notRetried, retryLater, "^$"},
		"a retry after an hour":         {func(s *story) { s.rejectAtDot(3); s.step(time.Hour); s.rejectAtDot(3) }, notRetried, retryLonger, "^$"},
		"a silent connection is closed": {func(s *story) { s.Fault = "silent-connection" }, notRetried, retryClosed, "^$"},
		"one unnamed attempt":           {func(s *story) { s.rejectUnnamed(1) }, notRetried, retryClosed, "before it named a recipient: .*451"},
		"many unnamed attempts":         {func(s *story) { s.rejectUnnamed(10) }, notRetried, retryLater, "10 times within 1 s"},
		"unnamed after a named one":     {func(s *story) { s.rejectAtDot(3); s.rejectUnnamed(3) }, notRetried, retryLater, "3 times"},
		"refused over IPv6 and IPv4":    {func(s *story) { s.Unconnected = 2 }, notRetried, retryClosed, "refused in the whole run: 2"},
		"many refused connections":      {func(s *story) { s.Unconnected = 10 }, notRetried, retryLater, "refused in the whole run: 10"},
		"a statement with its address":  {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 1, customer(3)) }, retryFails, "INSERT notices", `duplicate key \(INSERT INTO`},
		"one with another's address":    {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 9, customer(4)) }, notRetried, retryAfterDot, "^$"},
		"one without an address":        {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 1) }, notRetried, retryAfterDot, "another email, failed:"},
		"the same again and again":      {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 9) }, retryFails, "INSERT notices", "9 times"},
		"an error that passes":          {func(s *story) { s.rejectAtDot(3); s.failInsert(shutdown, 9, customer(3)) }, notRetried, retryAfterDot, "9 times"},
		"one that also failed before": {
			func(s *story) { s.failInsert(duplicate, 2); s.rejectAtDot(3); s.failInsert(duplicate, 9) }, notRetried, retryAfterDot, "9 times",
		},
		"its job is deleted":     {func(s *story) { s.rejectAtDot(3); s.deleteJob() }, notRetried, retryAfterDot, "DELETE jobs, .* removed 1 row"},
		"another job is deleted": {func(s *story) { s.rejectAtDot(3); s.send("staff@shop.test", "Report", ""); s.deleteJob() }, notRetried, retryAfterDot, "^$"},
		"a clean-up":             {func(s *story) { s.rejectAtDot(3); s.step(time.Hour); s.deleteJob() }, notRetried, retryAfterDot, "DELETE jobs"},
		"an opened link's token is deleted": {
			func(s *story) {
				s.rejectAtDot(3)
				s.step(time.Hour)
				from := s.pass(1)
				s.deleteJob()
				s.Opens = []record.Open{{Row: 1, From: from, To: s.pass(1)}}
			}, notRetried, retryAfterDot, "^$",
		},
		"the fault is logged":      {func(s *story) { s.rejectAtDot(3); s.logs(2, true) }, notRetried, retryAfterDot, "worker.log .*no such file"},
		"an error fills the log":   {func(s *story) { s.rejectAtDot(3); s.logs(24, true) }, retryFails, fixLoggedError, "24 in the whole run"},
		"another line fills it":    {func(s *story) { s.rejectAtDot(3); s.logs(24, false) }, notRetried, retryAfterDot, "24 in the whole run"},
		"an outage fills the log ": {func(s *story) { s.outage(customer(3)); s.logs(24, true) }, lostInOutage, "Which step", "24 in the whole run"},
	} {
		t.Run(name, func(t *testing.T) {
			found := Judge(whenBroken(c.plot)).Causes[0]
			require.EqualValues(t, c.id, found.ID)
			require.Contains(t, found.Advice[0], c.advice)
			require.Regexp(t, c.next, strings.Join(found.Emails[0].Next, "\n"))
		})
	}
}

// The statement may be the one that schedules the retry, such as an UPDATE with an error text that is too long.
func TestAFailedStatementDoesNotProveThatTheJobRanAgain(t *testing.T) {
	for state, isDuplicateKey := range map[string]bool{"23505": true, "23000": true, "22001": false, "23514": false, "42703": false} {
		found := Judge(whenBroken(func(s *story) { s.rejectAtDot(3); s.failInsert(state, 1, customer(3)) })).Causes[0]
		require.EqualValues(t, retryFails, found.ID)
		require.NotContains(t, found.Emails[0].Detail+found.Advice[0], "run again", state)
		require.Equal(t, isDuplicateKey, strings.Contains(found.Advice[0], "upsert"), state)
	}
}

func TestLossesWithOneFailingStatementAreOneFindingThatFormerIDsAccept(t *testing.T) {
	l, rejected := whenBroken(func(s *story) { s.rejectAtDot(3); s.failInsert("23505", 9) })
	_, killed := whenBroken(func(s *story) { s.event("worker", application.Killed); s.failInsert("23505", 9) })
	rejected.Fault, killed.Fault = "rejected", "killed"
	found := Conclude(l, []Record{rejected, killed}).Distinct()
	require.Len(t, found, 1)
	require.Len(t, found[0].Faults, 2)
	require.Empty(t, found[0].More)

	l.Baseline = []record.Known{{ID: string(notRetried), Faults: []string{"rejected"}}, {ID: string(jobLost), Place: "worker", Faults: []string{"killed"}}}
	require.Equal(t, verify.Pass, Conclude(l, []Record{rejected, killed}).Verdict)
}

func TestMoreRefusalsThanEmailsMayBeRetries(t *testing.T) {
	l, retried := whenBroken(func(s *story) { s.rejectAtDot(3); s.confirm(3) })
	retried.Fault = "at-dot"
	for refusals, want := range map[int]string{1: "but not after a refused connection", 2: retryClosed} {
		_, refused := whenBroken(func(s *story) { s.Unconnected = refusals })
		require.Contains(t, Conclude(l, []Record{retried, refused}).Distinct()[0].Example.Advice[0], want)
	}
}

func TestEachAdviceHasAnExampleAndTheLargestLossIsFirst(t *testing.T) {
	l, atDot := whenBroken(func(s *story) { s.rejectAtDot(3) })
	_, refused := tell(1, Settings{Processes: true}, func(s *story) {
		s.orders()
		if s.confirmAll(2, 3, 4); s.broken() {
			s.Unconnected = 3
		}
	})
	again := atDot
	atDot.Fault, again.Fault, refused.Fault = "at-dot", "again", "refused"
	found := Conclude(l, []Record{atDot, again, refused}).Distinct()
	require.Len(t, found, 1)
	require.Equal(t, []string{retryClosed}, found[0].Example.Advice)
	require.Len(t, found[0].More, 1)
	require.Equal(t, []string{retryAfterDot}, found[0].More[0].Example.Advice)
	require.Equal(t, "shown by at-dot, again", found[0].More[0].ShownBy())
}
