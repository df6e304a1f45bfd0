package judge

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

func (s *story) open(a *facts.Attempt, failed string) *record.Open {
	s.Opens = append(s.Opens, record.Open{Row: a.ID, From: s.pass(time.Millisecond), To: s.pass(time.Millisecond), Link: fmt.Sprint("/t/", a.ID), Failed: failed})
	return &s.Opens[len(s.Opens)-1]
}

// opening lets all customers use their email after 5 s. With a fault, plot tells about customer 3.
func opening(plot func(*story)) func(*story) {
	return func(s *story) {
		s.orders()
		s.confirmAll(3)
		if !s.broken() {
			s.pass(5 * time.Second)
		}
		for i := range s.Rows {
			s.open(&s.Rows[i], "")
		}
		if s.broken() {
			plot(s)
		}
	}
}

func deadLink(s *story) { s.open(s.confirm(3), "404") }

// retried is an email that comes between 15 and 30 minutes late, and fails. Without a fault, one works or fails at an age.
func retried(age time.Duration, works bool) func(*story) {
	return func(s *story) {
		s.refuse("smtp", 451, "reject")
		s.step(15 * time.Minute)
		s.step(30 * time.Minute)
		deadLink(s)
		s.Lifetimes = []record.Lifetime{{Subject: "Order 8", Age: age, Works: works}}
	}
}

func hangingOpen(s *story) { s.open(s.confirm(3), "killed").Hung = true }

func TestVerdictOnOpenedEmails(t *testing.T) {
	plots{
		"no copy works":             {"fail unusable=1", opening(deadLink)},
		"the order was rolled back": {"fail unusable=1 failed=1", opening(func(s *story) { s.Orders[2].Failed = "500"; deadLink(s) })},
		"another copy works":        {"pass unavoidable=1", opening(func(s *story) { deadLink(s); s.loseReply(); s.open(s.confirm(3), "") })},
		"a second try works":        {"pass", opening(func(s *story) { a := s.confirm(3); s.open(a, "500"); s.open(a, "") })},
		"the order was cancelled":   {"pass", opening(func(s *story) { deadLink(s); s.cancel(""); s.pass(time.Minute) })},
		"expired before the step":   {"fail unusable=1 delayed=1", opening(retried(15*time.Minute, false))},
		"expired within the step":   {"pass delayed=1", opening(retried(20*time.Minute, false))},
		"a step came between its renewal and its attempt": {"pass delayed=2", func(s *story) {
			s.orders()
			s.confirmAll(3, 4)
			for i := range s.Rows {
				s.open(&s.Rows[i], "")
			}
			if s.broken() {
				s.rejectAtDot(3)
				s.rejectAtDot(4)
				s.step(15 * time.Minute)
				s.step(30 * time.Minute)
				s.open(s.confirm(4), "")
				s.step(time.Hour)
				deadLink(s)
				s.Lifetimes = []record.Lifetime{{Subject: "Order 8", Age: 15 * time.Minute}}
			}
		}},
		"late, and it never expires":    {"fail unusable=1 delayed=1", opening(retried(time.Hour, true))},
		"the lifetime is unknown":       {"undecided delayed=1", opening(retried(time.Minute, true))},
		"an empty email is one finding": {"fail unexpected=1", opening(func(s *story) { s.open(s.send(customer(3), "Order 3", ""), "no URL") })},
		"the command hangs":             {"undecided", opening(hangingOpen)},
		"nothing works after a kill":    {"undecided", opening(func(s *story) { s.event("web", application.Killed); deadLink(s) })},
		"expired while mailproof waited": {"pass", opening(func(s *story) {
			s.pass(40 * time.Second)
			a := s.confirm(3)
			s.pass(40 * time.Second)
			s.open(a, "410")
			s.Lifetimes = []record.Lifetime{{Subject: "Order 8", Age: 30 * time.Second}}
		})},
		"a try that failed may have used up the link": {"undecided", opening(func(s *story) {
			s.Events = []application.Event{{At: s.Began, Process: "redis", What: application.Killed}}
			a := s.confirm(3)
			for _, status := range []string{"500", "410", "410"} {
				s.open(a, status)
			}
		})},
		"opening sends an email, which is rejected": {"pass", opening(func(s *story) {
			o := s.open(s.confirm(3), "500")
			s.refuse("smtp", 451, "reject")
			o.To = s.pass(1)
		})},
		"the emails that opening causes are not promised": {"pass", func(s *story) {
			opening(func(s *story) { s.open(s.confirm(3), "") })(s)
			s.each(func(n int) { s.send(customer(n), "Welcome", "Hello") }, 5)
		}},
	}.judge(t, Settings{Open: true})
}

func TestOnlyKindsThatWorkAreOpenedUntilOneCopyWorks(t *testing.T) {
	l, r := tell(1, Settings{Open: true}, func(s *story) {
		s.orders()
		s.each(func(n int) { s.confirm(n); s.send(customer(n), "Terms", "Be kind") })
		for i := 0; i < len(s.Rows) && !s.broken(); i += 2 {
			s.open(&s.Rows[i], "")
			s.open(&s.Rows[i+1], "no URL")
		}
		if s.broken() {
			s.open(s.confirm(1), "")
			s.confirm(8)
		}
	})
	require.NoError(t, Unopenable(l))
	require.Contains(t, Conclude(l, nil).Untested(), `"Terms"`)
	due := facts.ModelOf(l).ToOpen((*facts.Record)(&r), 1)
	require.Len(t, due, customers-1)
	require.Equal(t, []facts.Attempt{r.Rows[17], r.Rows[14]}, due[0])
}

func TestOpenThatFailsWithoutAFault(t *testing.T) {
	learn := func(failing ...int) Learned {
		l, _ := tell(1, Settings{Open: true}, func(s *story) {
			s.orders()
			s.confirmAll()
			for i := range slices.Backward(s.Rows) {
				s.pass(time.Second)
				if o := s.open(&s.Rows[i], ""); slices.Contains(failing, i+1) {
					o.Failed = "404"
				}
			}
		})
		return l
	}
	require.ErrorContains(t, Unopenable(learn(1, 2, 3, 4, 5, 6, 7, 8)), "404")
	require.Error(t, Unopenable(learn(1, 2)), "the oldest may have expired")
	require.NoError(t, Unopenable(learn(5)))
	require.Equal(t, "fail unusable=1", fixture.Counts(Conclude(learn(5), nil).Faults[0]))
}

func TestProbesBracketTheStepOfTheClock(t *testing.T) {
	l, r := tell(1, Settings{Open: true}, opening(retried(0, true)))
	m := facts.ModelOf(l)
	require.True(t, ClockMayHaveExpired(m, (*facts.Record)(&r)))
	var ages []string
	for _, p := range slices.Compact(Probes(m, (*facts.Record)(&r))) {
		ages = append(ages, About(p.Age))
	}
	require.Equal(t, []string{"15 min", "30 min"}, ages)
}

func TestBaselineAcceptsAnUnusableEmail(t *testing.T) {
	l, r := tell(1, Settings{Open: true}, opening(deadLink))
	l.Baseline = Baseline(l, []Record{r})
	require.Equal(t, "does-not-work", l.Baseline[0].ID)
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)
	require.NotContains(t, Conclude(l, nil).Untested(), `no "open" command`)
	l.Settings.Open = false
	require.Contains(t, Conclude(l, nil).Untested(), `no "open" command`)
}

func TestOpenMayFailAfterALaterOrder(t *testing.T) {
	l, r := tell(1, Settings{Open: true}, opening(func(s *story) {
		a := s.confirm(3)
		s.Orders = append(s.Orders, record.Order{Email: customer(3), From: s.pass(1), To: s.pass(1), Failed: "500"})
		s.open(a, "404")
	}))
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)
}
