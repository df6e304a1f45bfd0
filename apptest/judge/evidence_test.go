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
	"mailproof/fakes/ledger"
	"mailproof/harness/verify"
)

// repeatedAfter fails the third order after its email, lets before happen, sends the order again, and goes on with then.
func repeatedAfter(before func(*story, *facts.Attempt), refused string, then func(*story)) func(*story) {
	return opening(func(s *story) {
		s.Orders[2].Failed = "500"
		lostReply(s)
		before(s, &s.Rows[len(s.Rows)-1])
		again := record.Order{Email: customer(3), From: s.pass(1), To: s.pass(1), Failed: refused}
		s.Repeats = []record.Repeat{{Order: again, When: record.AfterFailure}}
		then(s)
	})
}

func TestTheRepeatOfAnOrderHidesNoDeadLink(t *testing.T) {
	dead := func(s *story, a *facts.Attempt) { s.open(a, "404") }
	used := func(s *story, a *facts.Attempt) { s.open(a, "") }
	workingCopy, nothing := func(s *story) { s.open(s.confirm(3), "") }, func(*story) {}
	plots{
		"the first link is dead":          {"fail unusable=1 unavoidable=1 failed=1", repeatedAfter(dead, "", workingCopy)},
		"a used link, and a refusal":      {"pass failed=1", repeatedAfter(used, "409", nothing)},
		"a used link, and no second copy": {"pass failed=1", repeatedAfter(used, "", nothing)},
		"a used link, and a spent copy":   {"pass unavoidable=1 failed=1", repeatedAfter(used, "", deadLink)},
		"an older link is replaced": {"pass unavoidable=1 failed=1", repeatedAfter(func(*story, *facts.Attempt) {}, "", func(s *story) {
			s.open(&s.Rows[len(s.Rows)-1], "404")
			workingCopy(s)
		})},
	}.judge(t, Settings{Open: true})
}

func TestAReminderFailsOnlyIfItIsThatOfTheCancelledOrder(t *testing.T) {
	reminded := func(subject, text string, then func(*story)) func(*story) {
		return func(s *story) {
			s.orders()
			for n := 1; n <= customers; n++ {
				s.send(customer(n), fmt.Sprint("Order ", n), fmt.Sprintf("Dear Buyer %d, thank you for order %[1]d", n))
			}
			if s.broken() {
				s.cancel("")
				s.pass(2 * grace)
			}
			if !s.nextDay() {
				return
			}
			for n := 1; n <= customers; n++ {
				own := strings.NewReplacer("#", fmt.Sprint(n))
				a := s.send(customer(n), own.Replace(subject), own.Replace(text))
				s.Contents[a.ID] = contentOf(own.Replace("Subject: " + subject + "\r\n\r\n" + text))
			}
			if s.broken() && then != nil {
				then(s)
			}
		}
	}
	listed := func(s *story) { s.Unlisted = []record.Line{{Recipient: customer(3), Name: "Tomorrow: order 3"}} }
	notice := func(s *story) {
		s.Contents[s.Rows[len(s.Rows)-6].ID] = contentOf("Subject: Tomorrow: order 3\r\n\r\nOrder 3 is cancelled")
	}
	plots{
		"it names the order":          {"fail unexpected=1", reminded("Tomorrow: order #", "See you", nil)},
		"its text does":               {"fail unexpected=1", reminded("Tomorrow", "Dear Buyer #, order # is ready at 3 pm", nil)},
		"it names only the customer":  {"pass", reminded("Our news", "Dear Buyer #, we open at 3 pm", nil)},
		"so does its subject":         {"pass", reminded("Buyer #, we miss you", "Come back", nil)},
		"expect lists it":             {"pass", reminded("Tomorrow: order #", "See you", listed)},
		"the others get another text": {"pass", reminded("Tomorrow: order #", "See you", notice)},
	}.judge(t, Settings{Grace: grace})
}

// breakSteps lets customer n meet the n-th step.
func (s *story) breakSteps(labels ...string) {
	s.Fault, s.Breaks = faults.KilledBeforeStep, &record.Breaks{}
	for i, label := range labels {
		process, name, _ := strings.Cut(label, ": ")
		s.Breaks.Steps = append(s.Breaks.Steps, faults.Step{Process: process, Service: application.Postgres, Name: name})
		o := record.Order{Email: customer(i + 1), From: s.pass(time.Second)}
		s.Breaks.Cases = append(s.Breaks.Cases, faults.Case{Label: label, Customers: []string{o.Email}, From: s.pass(1), To: s.pass(1), Sends: process == "worker"})
		o.To = s.pass(1)
		s.Orders = append(s.Orders, o)
	}
}

func TestALossQuotesOnlyLinesOfItsOwnProcessAndTime(t *testing.T) {
	for name, c := range map[string]struct {
		process, text string
		after         time.Duration // its case; the next one follows after a second
		quoted        bool
	}{
		"its own":                       {"web", "error: closed", time.Millisecond, true},
		"of another process":            {"worker", "error: closed", time.Millisecond, false},
		"before its fault":              {"web", "error: closed", -time.Millisecond, false},
		"after the next fault":          {"web", "error: closed", 2 * time.Second, false},
		"about another customer":        {"web", "error: " + customer(1), time.Millisecond, false},
		"about this customer, later":    {"worker", "error: " + customer(2), 2 * time.Second, true},
		"in a file that anybody writes": {"", "error: closed", time.Millisecond, true},
	} {
		l, r := tell(1, Settings{}, func(s *story) {
			if !s.broken() {
				s.orders()
				s.confirmAll()
				return
			}
			s.breakSteps("web: INSERT orders", "web: INSERT outbox", "worker: DELETE outbox")
			s.confirm(1)
			s.confirm(3)
			line := record.LogLine{File: "a.log", Text: c.text, Count: 1, IsError: true}
			s.NewLogLine = &line
			s.Logged = []record.Logged{{LogLine: line, Process: c.process, At: s.Breaks.Cases[1].From + c.after.Nanoseconds()}}
		})
		next := strings.Join(Judge(l, r).Causes[0].Emails[0].Next, "\n")
		require.Equal(t, c.quoted, strings.Contains(next, c.text), name)
	}
}

func TestAStopHidesNoStep(t *testing.T) {
	l, r := tell(1, Settings{}, func(s *story) {
		if !s.broken() {
			s.orders()
			s.confirmAll()
			return
		}
		s.breakSteps("web: INSERT orders", "worker: UPDATE outbox", "web: INSERT outbox")
		s.confirm(1)
		s.Breaks.Cases = append(s.Breaks.Cases, faults.Case{Label: "worker: DELETE outbox", Untried: faults.StoppedSending})
		s.Orders = append(s.Orders, record.Order{Email: customer(4), From: s.pass(1), To: s.pass(1)})
	})
	found := Judge(l, r).Causes
	require.Len(t, found, 1)
	require.Equal(t, "sending-stops worker", found[0].ID+" "+found[0].Place)
	require.Equal(t, "After worker was killed before UPDATE outbox, sending stopped, and 3 emails did not arrive.", found[0].Finding)

	settled, more := Settle(facts.ModelOf(l), (*facts.Record)(&r), faults.Settled{})
	require.True(t, more)
	require.Equal(t, []string{"web: INSERT orders", "worker: UPDATE outbox"}, facts.Map(settled.Cases, func(c faults.Case) string { return c.Label }))
}

func TestARepeatTakesBackOnlyWhatTheClockMayHaveCaused(t *testing.T) {
	l, clean := tell(1, Settings{}, after(func(*story) {}))
	m := facts.ModelOf(l)
	for name, c := range map[string]struct {
		plot func(*story)
		want verify.Verdict
	}{
		"a duplicate after a step":  {func(s *story) { s.step(time.Hour); s.confirm(3) }, verify.Pass},
		"a duplicate before a step": {func(s *story) { s.confirm(3); s.step(time.Hour); s.confirm(4) }, verify.Fail},
	} {
		_, first := tell(1, Settings{}, after(c.plot))
		result := Judge(l, Record(*Counting(m, (*facts.Record)(&first), (*facts.Record)(&clean))))
		require.Equal(t, c.want, result.Verdict, name)
		require.Equal(t, c.want == verify.Pass, slices.ContainsFunc(result.Notes, func(n string) bool { return strings.Contains(n, "run again") }), name)
	}
}

func TestAFaultThatWasNotInjectedHidesNoDuplicate(t *testing.T) {
	l, r := tell(1, Settings{}, after(func(s *story) { s.confirm(3); s.Skipped = "no child" }))
	require.Equal(t, "fail avoidable=1", fixture.Counts(Judge(l, r)))
}

// pending may show that a missing email is still to come, which makes it UNDECIDED. It never makes a run pass.
func TestPendingHidesNoFinding(t *testing.T) {
	harmed := func(l Learned, r Record) (customers []string) {
		for _, c := range Judge(l, r).Causes {
			for _, m := range c.Emails {
				customers = append(customers, m.Recipient)
			}
		}
		return customers
	}
	compared := 0
	eachSavedCase(t, func(path string, s fixture.Saved) {
		for _, r := range facts.Filter(s.Records, func(r Record) bool { return r.Pending != nil }) {
			without := r
			without.Pending = nil
			require.Subset(t, harmed(s.Learned, r), harmed(s.Learned, without), "%s: %s", path, r.Fault)
			compared++
		}
	})
	require.Positive(t, compared)
}

func TestALossWithoutAFaultShowsTheStatementsNearIt(t *testing.T) {
	lose := func(then func(*story)) (Learned, Record) {
		l, _ := tell(1, Settings{}, func(s *story) {
			s.orders()
			s.confirm(1)
			then(s)
		})
		return l, l.Runs[0]
	}
	write := func(s *story, name string, rows uint64) facts.Statement {
		return facts.Statement{Name: name, Rows: rows, Addresses: []string{customer(1)}, From: s.pass(1)}
	}
	for want, then := range map[string]func(*story){
		`^[^\n]*DELETE outbox changed 8 rows; since its previous change, the application had sent 1 email[^\n]*$`: func(s *story) {
			s.Writes = []facts.Statement{write(s, "UPDATE orders", 1), write(s, "DELETE outbox", customers)}
		},
		`a second run, which lost nothing, made DELETE outbox`: func(s *story) { s.WritesOfRepeat = []facts.Statement{write(s, "DELETE outbox", 1)} },
	} {
		found := Judge(lose(then)).Causes[0]
		require.Regexp(t, want, strings.Join(found.Emails[0].Next, "\n"))
	}
}

func TestADialogueHasOnlyItsOwnAttemptAndMarksAReplyThatNobodyRead(t *testing.T) {
	l, r := whenBroken(func(s *story) {
		c := application.Connection{Session: 7, Process: "worker", Child: 42}
		for _, n := range []int{1, 3} {
			command := ledger.Line{At: s.pass(1), Kind: ledger.LineClient, Text: fmt.Sprint("MAIL ", n)}
			a := s.rejectAtDot(n)
			a.Session, a.PeerGone = c.Session, true
			c.Lines = append(c.Lines, command, ledger.Line{At: a.To, Kind: ledger.LineServer, Text: a.Reply})
		}
		s.Connections = []application.Connection{c}
	})
	require.Regexp(t, `^attempt 1 \[worker, child 42, connection 7\]\n.*C: MAIL 3\n.*S: 451 \(the sender had already gone\)$`,
		strings.Join(Judge(l, r).Causes[0].Emails[0].Dialogue, "\n"))
}

func TestAWriteThatIsIdleInOnlyOneRunHasOneRow(t *testing.T) {
	release := faults.Step{Process: "cron", Name: "DELETE lock"}
	idle, orders := release, []record.Order{{}}
	idle.Detail = "also when idle"
	first := faults.Step{Process: "web", Name: "INSERT orders"}
	rows, _ := facts.StepRows([]Record{
		{Fault: "a", Orders: orders, Breaks: &record.Breaks{Steps: []faults.Step{first, release}}},
		{Fault: "b", Orders: orders, Breaks: &record.Breaks{Steps: []faults.Step{first}, Idle: []faults.Step{idle}}},
	})
	require.Len(t, rows, 2)
}
