package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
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

func TestWhatFollowedALossIsShownAndOnlyItsOwnStatementIsItsCause(t *testing.T) {
	const duplicate, shutdown = "23505", "57P01"
	for name, c := range map[string]struct {
		plot func(*story)
		id   defect
		seen string // a pattern of the detail, and of what happened next
	}{
		"nothing":                       {func(s *story) { s.rejectAtDot(3) }, notRetried, "no later attempt was seen$"},
		"quick retries":                 {func(s *story) { s.rejectAtDot(3); s.rejectAtDot(3) }, notRetried, "last of 2 attempts within 1 s$"},
		"a retry after an hour":         {func(s *story) { s.rejectAtDot(3); s.step(time.Hour); s.rejectAtDot(3) }, notRetried, "within 1 h$"},
		"a silent connection is closed": {func(s *story) { s.Fault = "silent-connection" }, notRetried, "followed$"},
		"one unnamed attempt":           {func(s *story) { s.rejectUnnamed(1) }, notRetried, "before it named a recipient: .*451"},
		"many unnamed attempts":         {func(s *story) { s.rejectUnnamed(10) }, lostUnexplained, "10 times within 1 s"},
		"unnamed after a named one":     {func(s *story) { s.rejectAtDot(3); s.rejectUnnamed(3) }, notRetried, "3 times"},
		"refused connections":           {func(s *story) { s.Unconnected = 10 }, lostUnexplained, "refused in the whole run: 10"},
		"a statement with its address":  {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 1, customer(3)) }, retryFails, `duplicate key \(INSERT INTO`},
		"one with another's address":    {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 9, customer(4)) }, notRetried, "was seen$"},
		"one without an address":        {func(s *story) { s.rejectAtDot(3); s.failInsert(duplicate, 9) }, notRetried, "another email, failed 9 times"},
		"an error that passes":          {func(s *story) { s.rejectAtDot(3); s.failInsert(shutdown, 9, customer(3)) }, notRetried, "9 times"},
		"one that also failed before": {
			func(s *story) { s.failInsert(duplicate, 2); s.rejectAtDot(3); s.failInsert(duplicate, 9, customer(3)) }, notRetried, "9 times",
		},
		"its job is deleted":     {func(s *story) { s.rejectAtDot(3); s.deleteJob() }, notRetried, "DELETE jobs, .* removed 1 row"},
		"another job is deleted": {func(s *story) { s.rejectAtDot(3); s.send("staff@shop.test", "Report", ""); s.deleteJob() }, notRetried, "was seen$"},
		"a clean-up":             {func(s *story) { s.rejectAtDot(3); s.step(time.Hour); s.deleteJob() }, notRetried, "DELETE jobs"},
		"an opened link's token is deleted": {
			func(s *story) {
				s.rejectAtDot(3)
				s.step(time.Hour)
				from := s.pass(1)
				s.deleteJob()
				s.Opens = []record.Open{{Row: 1, From: from, To: s.pass(1)}}
			}, notRetried, "was seen$",
		},
		"an error fills the log":  {func(s *story) { s.rejectAtDot(3); s.logs(24, true) }, notRetried, "worker.log .24 in the whole run.*no such file"},
		"an outage fills the log": {func(s *story) { s.outage(customer(3)); s.logs(24, true) }, lostInOutage, "24 in the whole run"},
	} {
		t.Run(name, func(t *testing.T) {
			found := Judge(whenBroken(c.plot)).Causes[0]
			require.EqualValues(t, c.id, found.ID)
			require.Regexp(t, c.seen, strings.Join(append([]string{found.Emails[0].Detail}, found.Emails[0].Next...), "\n"))
		})
	}
}

func TestRefusedConnectionsAreNotCalledUnseen(t *testing.T) {
	f := Judge(tell(1, Settings{}, withWorker("smtp", func(s *story) {
		s.by("worker", "smtp", 4)
		s.Rows = s.Rows[:len(s.Rows)-1]
		s.Unconnected = 10
		s.Orders[3].From = s.pass(1)
	})))
	next := strings.Join(f.Emails[1].Next, "\n")
	require.Regexp(t, "refused in the whole run: 10.*\n.*except perhaps connections that were refused", next)
}

func TestASenderThatWentOnIsCountedFromANamedMomentAndByRecipient(t *testing.T) {
	for when, attempted := range map[string]bool{"after the last attempt": true, "while this email waited": false} {
		f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
			s.event("worker", "started")
			s.orders()
			if s.broken() && attempted {
				a := s.by("worker", "smtp", 1)
				a.Stored = false
			} else if !s.broken() {
				s.by("worker", "smtp", 1)
			}
			for n := 2; n <= len(s.Orders); n++ {
				s.by("worker", "smtp", n)
			}
			if s.broken() {
				s.by("worker", "smtp", 2)
			}
		}))
		i := slices.IndexFunc(f.Emails, func(m result.Mail) bool { return m.Recipient == customer(1) })
		require.Contains(t, f.Emails[i].Next, fmt.Sprintf("worker went on %s, and sent email to %d recipients", when, f.Expected-1))
	}
}

func TestAFindingNamesTheUnavoidableDuplicatesThatItLeavesOut(t *testing.T) {
	s := fixture.ReadCase(t, "testdata/records/providers.json.gz")
	f := Conclude(s.Learned, s.Records).Faults[0]
	require.Equal(t, "fail avoidable=1 unavoidable=2", fixture.Counts(f))
	require.Contains(t, f.Causes[0].Pattern, "This leaves out 2 unavoidable duplicates.")
}

func TestALineThatItsLoggerCallsInformationIsQuotedLast(t *testing.T) {
	const access = `time=12:00 level=info msg="completed handling request" headers=map[ory-error-id:x]` + "\n"
	for _, failure := range []string{`time=12:00 level=error msg="Unable to send"`, "OSError: closed"} {
		f := Judge(whenBroken(func(s *story) {
			s.rejectAtDot(3)
			s.Logged = record.NewLines([]record.Output{{File: "a.log", At: s.pass(1), Text: failure + "\n" + strings.Repeat(access, 9)}}, nil)
		}))
		require.Equal(t, []string{"new line in a.log: " + failure}, f.Emails[0].Next)
	}
}

func TestLossesWithOneFailingStatementAreOneFindingThatFormerIDsAccept(t *testing.T) {
	l, rejected := whenBroken(func(s *story) { s.rejectAtDot(3); s.failInsert("23505", 9, customer(3)) })
	_, killed := whenBroken(func(s *story) { s.event("worker", application.Killed); s.failInsert("23505", 9, customer(3)) })
	rejected.Fault, killed.Fault = "rejected", "killed"
	found := Conclude(l, []Record{rejected, killed}).Distinct()
	require.Len(t, found, 1)
	require.Len(t, found[0].Faults, 2)
	require.Empty(t, found[0].More)

	l.Baseline = []record.Known{{ID: string(notRetried), Faults: []string{"rejected"}}, {ID: string(jobLost), Place: "worker", Faults: []string{"killed"}}}
	require.Equal(t, verify.Pass, Conclude(l, []Record{rejected, killed}).Verdict)
}

func TestEachSymptomHasAnExampleAndTheLargestLossIsFirst(t *testing.T) {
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
	require.Equal(t, missingAfterConnection.usual, found[0].Example.Advice)
	require.Len(t, found[0].More, 1)
	require.Equal(t, missingAfterRejection.usual, found[0].More[0].Example.Advice)
	require.Equal(t, "shown by at-dot, again", found[0].More[0].ShownBy())
}

// log adds a line to a file that anybody may write.
func (s *story) log(text string) {
	s.Logged = append(s.Logged, record.NewLines([]record.Output{{File: "a.log", At: s.pass(time.Millisecond), Text: text}}, nil)...)
}

func TestADuplicateQuotesWhatWasLoggedBetweenItsCopies(t *testing.T) {
	f := Judge(whenBroken(func(s *story) {
		s.log("error: earlier")
		s.confirm(3)
		s.log("error: use of closed connection")
		s.log("error: cannot send to " + customer(4))
		s.confirm(3)
		s.pass(time.Second)
		s.log("error: later")
	}))
	require.Equal(t, []string{"new line in a.log: error: use of closed connection"}, f.Causes[0].Emails[0].Next)
}

func TestWithoutAFaultNoLineIsNewAndRoutineIsNotQuoted(t *testing.T) {
	l, r := whenBroken(func(s *story) {
		s.log("skipped " + customer(3))
		s.each(func(n int) { s.log("about to send to " + customer(n)) })
	})
	r.Fault = facts.NoFault
	require.Equal(t, []string{"line in a.log: skipped " + customer(3)}, Judge(l, r).Causes[0].Emails[0].Next)
}

func TestWhatFollowedALossEndsAtTheNextFault(t *testing.T) {
	kill := func(s *story, _ int) {
		s.event("worker", application.Killed)
		s.event("relay", application.Killed)
	}
	outage := func(s *story, n int) {
		if s.Breaks == nil {
			s.Breaks = new(record.Breaks)
		}
		c := faults.Case{Label: "redis", OfService: true, Customers: []string{customer(n)}, From: s.pass(1), To: s.pass(time.Second)}
		s.Breaks.Cases = append(s.Breaks.Cases, c)
	}
	for name, inject := range map[string]func(*story, int){"kills": kill, "outages": outage} {
		t.Run(name, func(t *testing.T) {
			f := Judge(tell(1, Settings{Processes: true}, func(s *story) {
				s.event("worker", "started")
				s.orders()
				s.each(func(n int) {
					switch {
					case s.broken() && n == 1:
						inject(s, n)
						s.log("error: its own")
						s.failInsert("57P01", 9)
						return
					case s.broken() && n == 4:
						inject(s, n)
						s.log("error: of the next fault")
						s.Statements[0].To = s.pass(1)
						s.failInsert("26000", 3)
						s.rejectUnnamed(1)
					}
					s.by("worker", "smtp", n)
				})
			}))
			require.Equal(t, []string{
				"INSERT notices, for this or another email, failed: duplicate key (INSERT INTO notices VALUES ($1))",
				"worker went on while this email waited, and sent email to 2 recipients before the next fault",
				"new line in a.log: error: its own",
			}, f.Causes[0].Emails[0].Next)
		})
	}
}

func TestTheRejectionAfterALongOutageIsTheNextFault(t *testing.T) {
	l, r := tell(1, Settings{}, probed(nil, func(*story) {}))
	run := facts.ModelOf(l).Read((*facts.Record)(&r))
	rejection, _ := facts.ProbeRejection(run.Record, run.History)
	inOutage := facts.Attempt{From: run.Cases[0].To}
	require.Equal(t, rejection.From, facts.WindowOfLoss(run, customer(2), []facts.Attempt{inOutage}).Until)
	require.False(t, facts.WindowOfLoss(run, customer(3), []facts.Attempt{rejection}).Ends())
}
