package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/internal/apptest/facts"
)

const (
	retryLonger = "The application retries, but not for long enough. An outage can last for hours: allow more attempts, with growing delays."
	retryLater  = "The application retries with little or no delay, so a short outage uses up all attempts. " +
		"Wait before each retry, with growing delays, and keep trying for hours."
	fixStatement = "%s fails after the fault, either when the retry is scheduled or when it runs. Fix the cause of that error."
	resumeJob    = " If the key is one that an earlier attempt has stored, let the retry continue, for example with an upsert, " +
		"and skip only an email that is marked as sent."
	fixLoggedError = "The application logs this error far more often than the fault gave it one. If the line comes from retries, " +
		"they fail before they reach the mail server: look for what the first attempt has left behind or used up. If it does not, no retry was seen."

	// quickRetries is the time within which retries cannot outlast even a restart of a mail server.
	quickRetries = time.Minute
	// maxStatements limits those that are shown, of the failed ones and of the others.
	maxStatements = 2
)

// explainedByRetries are the defects that only say which fault came before a loss. What followed can say more.
var explainedByRetries = []defect{notRetried, jobLost, lostInOutage, lostUnexplained}

// duplicateKeyStates are the SQLSTATEs of Postgres and MySQL. MySQL has the same one for other constraints.
var duplicateKeyStates = []string{"23505", "23000"}

// addAftermath shows what the application did after it lost an email, and corrects the cause by that. It leaves the
// verdict as it is.
func addAftermath(r *facts.Run, f *finding) {
	next := r.AftermathOf(f.mail.Recipient, f.attempts)
	f.mail.Next = describeAftermath(r, f.mail.Recipient, next)
	lasted, retried := r.Retried(f.attempts, next)
	switch {
	case !slices.Contains(explainedByRetries, f.id):
	case next.Blocking != nil:
		isDuplicateKey := slices.Contains(duplicateKeyStates, next.Blocking.State)
		f.cause = f.failsInRetry(fmt.Sprintf(fixStatement, next.Blocking.Name) + either(isDuplicateKey, resumeJob, ""))
		f.title = either(f.mayCome, "An email has not come", "An email is lost") + " because its retry fails at " + next.Blocking.Name
		f.mail.Detail = next.Blocking.Name + " failed after the fault"
	case hasRetry(*f):
	case r.RepeatsError() && !retried:
		f.cause = f.failsInRetry(fixLoggedError)
		f.title = "An email is missing, and one error is logged again and again"
		f.mail.Detail = "it did not reach the mail server after the fault"
	case f.id != notRetried, f.advice != "", !retried:
	case f.mayCome: // nothing shows that the retries have ended
		f.tips = nil
	case lasted < quickRetries:
		f.title, f.advice, f.tips = "An email is lost because its retries are used up within seconds", retryLater, ifGivenUp
	default:
		f.title, f.advice, f.tips = "An email is lost because its retries end too early", retryLonger, ifGivenUp
	}
}

// failsInRetry has no place, because every fault that causes a retry shows the same defect.
func (c cause) failsInRetry(advice string) cause {
	return because(retryFails, c.detail, advice).formerly(append([]defect{c.id}, c.formerIDs...)...)
}

func describeAftermath(r *facts.Run, recipient string, next facts.Aftermath) (lines []string) {
	name := func(s facts.Statement) string {
		return s.Name + either(facts.Names(s, recipient), "", ", for this or another email,")
	}
	if n := len(next.Unnamed); n > 0 {
		first, last := next.Unnamed[0], next.Unnamed[n-1]
		lines = append(lines, fmt.Sprintf("an attempt, for this or another email, failed before it named a recipient%s: %s",
			howOften(r, n, first.From, last.From), describe(last)))
	}
	if next.Refused > 0 {
		lines = append(lines, fmt.Sprintf("connections refused in the whole run: %d, for %s that did not arrive", next.Refused, Emails(len(r.Missing()))))
	}
	for _, s := range next.Failed[:min(len(next.Failed), maxStatements)] {
		lines = append(lines, fmt.Sprintf("%s failed%s: %s (%s)", name(s), howOften(r, s.Count, s.From, s.To), s.Error, s.SQL))
	}
	for _, s := range next.Deleted[:min(len(next.Deleted), maxStatements)] {
		lines = append(lines, fmt.Sprintf("%s removed %d %s (%s)", name(s), s.Rows, either(s.Rows == 1, "row", "rows"), s.SQL))
	}
	if l := r.NewLogLine; l != nil {
		lines = append(lines, fmt.Sprintf("most frequent new line in %s (%d in the whole run): %s", l.File, l.Count, l.Text))
	}
	return lines
}

// howOften is " 10 times within 2 s" on the application's clock, and "" for once.
func howOften(r *facts.Run, n int, from, to int64) string {
	return either(n == 1, "", fmt.Sprintf(" %d times within %s", n, About(max(time.Second, r.Elapsed(from, to)))))
}
