package judge

import (
	"fmt"
	"slices"

	"mailproof/harness/verify"
	"mailproof/internal/apptest/facts"
)

// tip is a piece of advice that evidence can refute, with the condition under which it holds. The advice of a
// [cause] is the part that follows from the cause alone.
type tip struct {
	holds func(situation) bool
	text  func(situation) string
}

func tipIf(holds func(situation) bool, text string) tip {
	return tip{holds, func(situation) string { return text }}
}

func not(holds func(situation) bool) func(situation) bool {
	return func(s situation) bool { return !holds(s) }
}

func both(a, b func(situation) bool) func(situation) bool {
	return func(s situation) bool { return a(s) && b(s) }
}

// situation is a finding in its run, and in its test.
type situation struct {
	*judgement
	finding
}

// adviceOn is that of a finding's cause, and the tips that hold.
func (j *judgement) adviceOn(f finding) []string {
	switch {
	case f.verdict == verify.Invalid && j.WorkloadFailed != "":
		return []string{useOrder}
	case f.verdict == verify.Invalid:
		return nil
	}
	s, advice, tips := situation{j, f}, []string{f.advice}, f.tips
	if f.class == absent && f.retry == nil {
		tips = slices.Concat(tips, ifMissing)
	}
	for _, t := range tips {
		if t.holds(s) {
			advice = append(advice, t.text(s))
		}
	}
	return advice
}

// ifMissing is for every email that has not arrived.
var ifMissing = []tip{
	tipIf(func(s situation) bool { return s.mayBeLate() && s.mayCome },
		"pending counts a job, which may be this one. Wait longer to see whether a timer sends it."),
	tipIf(func(s situation) bool { return s.mayBeLate() && !s.mayCome && !s.Processes },
		"The file names no processes. If a worker or a cron job would send the missing emails later, add it, or wait longer."),
	tipIf(func(s situation) bool { return s.Serves && !s.NamesCustomers() }, useOrder),
}

// ifNotRetried is for an email whose only attempt failed for the time being. retry says what to do instead.
func ifNotRetried(retry string) []tip {
	return append([]tip{
		tipIf(both(not(situation.wasRetried), not(situation.retriesElsewhere)), retry),
		{both(not(situation.wasRetried), situation.retriesElsewhere), situation.describeRetries},
	}, ifGivenUp...)
}

var ifGivenUp = []tip{tipIf(situation.nothingPending, "pending counts no job, so the application has given up.")}

// ifJobLost is for an email whose sender was interrupted. keep says how to keep its job.
func ifJobLost(keep string) []tip {
	return []tip{
		tipIf(both(not(situation.stillPending), not(situation.metError)), keep),
		tipIf(both(not(situation.stillPending), situation.metError),
			"The job was not run again after the error. Let the queue retry a job that fails, and remove it only after the mail server has accepted its email."),
		tipIf(both(not(situation.stillPending), situation.lostReply),
			"If this step takes the job, no worker has received it. The same step must record it as running, with a time limit after which a worker gets it again."),
		tipIf(situation.stillPending, "pending still counts a job, and no worker takes it again. Give each job a time limit after which another worker gets it."),
	}
}

// ifDamaged is for an email that lacks a part. inRetry holds only for one that was built more than once.
func ifDamaged(usual, inRetry string) []tip {
	swallowed := both(situation.metError, not(situation.wasRetried))
	return []tip{
		tipIf(swallowed, "The application caught the error, and sent the email anyway. If a part of an email cannot be loaded, fail the attempt and try again."),
		tipIf(situation.wasRetried, inRetry),
		tipIf(both(not(situation.metError), not(situation.wasRetried)), usual),
	}
}

var ifStopped = []tip{
	tipIf(func(s situation) bool { return len(s.Cases) > 0 },
		"After an error of a service, it must connect again and go on, or end so that it is started again."),
	tipIf(func(s situation) bool { return s.Ever(facts.Killed, facts.Terminated) },
		"A lock or a running job that a dead worker leaves behind must expire."),
}

// mayBeLate reports whether waiting may still bring a missing email.
func (s situation) mayBeLate() bool { return s.Silence == nil && !s.id.final() && !s.nothingPending() }

func (s situation) nothingPending() bool { return s.PendingJobs() == 0 }

func (s situation) stillPending() bool { return s.PendingJobs() > 0 }

func (s situation) wasRetried() bool { return len(s.attempts) > 1 }

// metError reports whether the email's order met an error of a service, and no kill.
func (s situation) metError() bool {
	if s.mail == nil {
		return false
	}
	p, met := s.CaseOf(s.mail.Recipient)
	return met && p.Fails()
}

// lostReply reports whether a service did a step of the email's order, and its reply was lost.
func (s situation) lostReply() bool { return s.metError() && s.Fault == facts.StepReplyLost }

// retriedElsewhere returns an attempt of the test that was rejected at another stage than this email's last one, and then repeated.
func (s situation) retriedElsewhere() (rejected facts.Attempt, ok bool) {
	own := s.lastFailure()
	if own == "" {
		return rejected, false
	}
	for _, run := range append(slices.Clone(s.beside), s.judgement) {
		for _, d := range run.Arrived() {
			if first := run.AttemptsOf(d)[0]; run.RejectedForNow(first) && rejection(first) != own {
				return first, true
			}
		}
	}
	return rejected, false
}

func (s situation) retriesElsewhere() bool {
	_, ok := s.retriedElsewhere()
	return ok
}

func (s situation) describeRetries() string {
	other, _ := s.retriedElsewhere()
	return fmt.Sprintf("A retry was seen after %s, but not after %s. Both mean \"try again later\": handle them alike.",
		rejection(other), s.lastFailure())
}

// lastFailure names the temporary error that the email's sender has read last, "" if there is none.
func (s situation) lastFailure() string {
	n := len(s.attempts)
	switch {
	case n > 0 && s.RejectedForNow(s.attempts[n-1]):
		return rejection(s.attempts[n-1])
	case n == 0 && s.Unconnected > 0 && s.Unconnected <= len(s.Missing()): // further ones may be retries
		return "a refused connection"
	}
	return ""
}

// rejection is the code and the stage: "451 at RCPT".
func rejection(a facts.Attempt) string {
	if a.HTTP() {
		return fmt.Sprint("status ", a.Code)
	}
	return fmt.Sprint(a.Code, either(a.DotAt > 0, " at the final dot", " at RCPT"))
}
