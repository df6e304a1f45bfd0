package judge

import (
	"fmt"
	"time"

	"mailproof/apptest/facts"
)

// withRetry turns a missing email into one whose retry has not come yet.
func withRetry(f finding, retry facts.Retry) finding {
	f.retry, f.mayCome, f.waits = &retry, true, true
	f.symptom = retryQueued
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
