package judge

import (
	"fmt"
	"time"

	"mailproof/internal/apptest/facts"
)

// withRetry turns a missing email into one whose retry has not come yet.
func withRetry(f finding, retry facts.Retry) finding {
	f.retry, f.mayCome, f.waits = &retry, true, true
	f.title, f.tips = "The retry of an email is queued, and has not come in time", nil
	f.advice = "Wait longer to see the retry, or shorten its delay for the test. A timer in memory and the clock of a broker ignore the fake clock."
	f.mail.Detail = "a job for it waits in " + retry.Queue
	if retry.Delay > 0 {
		f.mail.Detail += ", with a delay of " + About(retry.Delay)
	}
	f.detail = f.mail.Detail
	return f
}

func hasRetry(f finding) bool { return f.retry != nil }

// withinForRetries is the within that shows what becomes of each queued retry.
func (j *judgement) withinForRetries() (within time.Duration) {
	for _, f := range facts.Filter(j.findings, hasRetry) {
		within = max(within, facts.Since(f.retry.Deadline, j.FaultEnded()).Truncate(time.Minute)+time.Minute)
	}
	return within
}

// describeRetries completes the sentence about the missing emails.
func (j *judgement) describeRetries() string {
	return fmt.Sprintf("a retry is queued for %d, which needs a within of %s", sum(j.findings, hasRetry), About(j.withinForRetries()))
}

// clockDuplicate is the cause of a duplicate for which the fake clock may be to blame.
var clockDuplicate = cause{
	id:     repeated,
	title:  "An email arrived twice, but only after the clock was moved",
	detail: "a step of the fake clock may have ended the lease of its job, while its retry waited on a timer in memory",
	advice: "Wait longer: the duplicate is a defect only if it also comes while the clock stands.",
}
