package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/joblog"
	"mailproof/harness/verify"
)

// rejectFor fails an attempt for a customer, and ends the fault.
func (s *story) rejectFor(n int) {
	a := s.confirm(n)
	a.Stored, a.Code, a.Fault = false, 451, "reply:451"
	s.Repaired = s.Closed
}

// queue writes a job that a worker takes at once, and that is due after five minutes.
func (s *story) queue() *joblog.Job {
	s.Jobs = append(s.Jobs, joblog.Job{Service: "redis", Queue: "celery", At: s.pass(1), Due: 5 * time.Minute, Served: true, Taken: s.pass(1)})
	return &s.Jobs[len(s.Jobs)-1]
}

// withQueuedJob is a story in which the email of customer 3 is rejected, and a job is queued.
func withQueuedJob(then func(*story, *joblog.Job)) func(*story) {
	return func(s *story) {
		s.orders()
		if s.confirmAll(3); s.broken() {
			s.rejectFor(3)
			then(s, s.queue())
			s.pass(time.Minute)
		}
	}
}

func TestAnEmailWhoseRetryIsQueuedIsNotLost(t *testing.T) {
	const queued, lost = "undecided late=1", "fail lost=1"
	kill := func(s *story, process string) {
		s.Events = append(s.Events, application.Event{At: s.pass(1), Process: process, What: application.Killed})
	}
	plots{
		"a worker holds it":                {queued, withQueuedJob(func(*story, *joblog.Job) {})},
		"also a day later":                 {queued, withQueuedJob(func(s *story, _ *joblog.Job) { s.nextDay() })},
		"it names the customer":            {queued, withQueuedJob(func(_ *story, j *joblog.Job) { j.Addresses = []string{customer(3)} })},
		"it names only the shop":           {queued, withQueuedJob(func(_ *story, j *joblog.Job) { j.Addresses = []string{"shop@shop.test"} })},
		"it names another customer":        {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Addresses = []string{customer(4)} })},
		"it was acknowledged":              {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Finished = true })},
		"nobody reads its table":           {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Opaque, j.Unread = true, true })},
		"it was queued during the attempt": {lost, withQueuedJob(func(s *story, j *joblog.Job) { j.At = s.Rows[len(s.Rows)-1].From + 1 })},
		"it was queued before":             {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.At = 100 })},
		"it was queued long after":         {lost, withQueuedJob(func(s *story, j *joblog.Job) { j.At, j.Taken = s.pass(time.Minute), s.pass(1) })},
		"it is overdue in real time":       {lost, withQueuedJob(func(s *story, _ *joblog.Job) { s.pass(5 * time.Minute) })},
		"it was taken when it was due":     {lost, withQueuedJob(func(s *story, j *joblog.Job) { s.nextDay(); j.Taken = s.pass(1) })},
		"its taker died":                   {lost, withQueuedJob(func(s *story, j *joblog.Job) { kill(s, "worker"); j.Disconnected = s.pass(1) })},
		"another process died":             {queued, withQueuedJob(func(s *story, _ *joblog.Job) { kill(s, "web") })},
		"Redis was restarted":              {queued, withQueuedJob(func(s *story, j *joblog.Job) { kill(s, "redis"); j.Disconnected = s.pass(1) })},
		"it has no due time":               {queued, withQueuedJob(func(_ *story, j *joblog.Job) { j.Due = 0 })},
		"and waits for ten minutes":        {lost, withQueuedJob(func(s *story, j *joblog.Job) { j.Due = 0; s.pass(9 * time.Minute) })},
		"and was popped":                   {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Due, j.Popped = 0, true })},
		"and nobody reads its queue":       {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Due, j.Served = 0, false })},
		"a row that nobody looked for":     {queued, withQueuedJob(func(s *story, j *joblog.Job) { j.Opaque = true; s.nextDay() })},
		"a row that a poll has left":       {lost, withQueuedJob(func(s *story, j *joblog.Job) { s.nextDay(); j.Opaque, j.Polled = true, s.pass(1) })},
		"a row with the moved time":        {lost, withQueuedJob(func(_ *story, j *joblog.Job) { j.Opaque, j.Due = true, 0 })},
		"a row that the server defers":     {queued, withQueuedJob(func(_ *story, j *joblog.Job) { j.Opaque, j.Due, j.Defers = true, 0, true })},
		"a heartbeat is no retry": {lost, func(s *story) {
			withQueuedJob(func(s *story, _ *joblog.Job) { s.Jobs = nil })(s)
			s.Jobs = append(s.Jobs, joblog.Job{Queue: "schedulers", At: s.Repaired + 1, Served: true})
		}},
		"a reminder is no retry": {lost, func(s *story) {
			if withQueuedJob(func(*story, *joblog.Job) {})(s); !s.broken() {
				s.queue()
			}
		}},
	}.judge(t, Settings{})
}

func TestAQueuedRetryNamesTheWithinThatShowsIt(t *testing.T) {
	l, r := tell(1, Settings{}, withQueuedJob(func(_ *story, j *joblog.Job) { j.Due = time.Hour }))
	require.Equal(t, "mailproof test --within 61m", Judge(l, r).LongerCommand)
}

func TestAQueuedRetryIsNoExampleOfALoss(t *testing.T) {
	for _, lost := range []int{2, 4} {
		l, r := tell(1, Settings{}, func(s *story) {
			s.orders()
			if s.confirmAll(3, lost); s.broken() {
				s.rejectFor(3)
				s.queue()
				s.rejectFor(lost)
			}
		})
		worst := Conclude(l, []Record{r}).Distinct()[0]
		require.Contains(t, worst.Text, "1 email did not arrive")
		require.Equal(t, customer(lost), worst.Example.Emails[0].Recipient)
	}
}

func TestAFaultWhoseRetryIsQueuedDoesNotShowAnothersLoss(t *testing.T) {
	l, queued := tell(1, Settings{}, withQueuedJob(func(*story, *joblog.Job) {}))
	_, lost := tell(1, Settings{}, withQueuedJob(func(_ *story, j *joblog.Job) { j.Finished = true }))
	queued.Fault, lost.Fault = "queued", "lost"
	found := Conclude(l, []Record{queued, lost}).Distinct()
	require.Len(t, found, 2)
	require.Equal(t, []verify.Verdict{verify.Fail, verify.Undecided}, []verify.Verdict{found[0].Verdict, found[1].Verdict})
	require.Equal(t, "not-retried, shown by lost", found[0].ShownBy())
}

func TestARetryThatComesOnTimeWasNotDelayedByAStep(t *testing.T) {
	l, r := tell(1, Settings{}, withQueuedJob(func(s *story, _ *joblog.Job) {
		s.step(5 * time.Hour)
		s.pass(5 * time.Minute)
		s.confirm(3)
	}))
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)
	require.Zero(t, Judge(l, r).Delayed)
}

func TestTheFakeClockCausesNoFailingDuplicate(t *testing.T) {
	twice := func(between time.Duration) func(*story, *joblog.Job) {
		return func(s *story, _ *joblog.Job) {
			s.step(5 * time.Hour)
			s.confirm(3)
			s.pass(between)
			s.confirm(3)
		}
	}
	unseen := func(plot func(*story, *joblog.Job)) func(*story) {
		return withQueuedJob(func(s *story, j *joblog.Job) { s.Jobs = nil; plot(s, j) })
	}
	plots{
		"a worker held the retry":         {"undecided avoidable=1 delayed=1", withQueuedJob(twice(0))},
		"a copy came long after the step": {"undecided avoidable=1 delayed=1", unseen(twice(time.Minute))},
		"both copies came with the step":  {"fail avoidable=1 delayed=1", unseen(twice(0))},
		"the repeat of the run had none":  {"undecided avoidable=1 delayed=1", unseen(func(s *story, j *joblog.Job) { twice(0)(s, j); s.DuplicatesUnconfirmed = true })},
		"it had arrived before the step":  {"fail avoidable=1", unseen(func(s *story, _ *joblog.Job) { s.confirm(3); s.step(facts.Horizon); s.pass(time.Minute); s.confirm(3) })},
		"both came while the clock stood": {"fail avoidable=1", withQueuedJob(func(s *story, _ *joblog.Job) { s.confirm(3); s.confirm(3); s.step(time.Hour) })},
	}.judge(t, Settings{})
}
