package judge

import (
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// class is what happened to a customer. It says where a finding is counted, and which limit of allow it has.
type class int

const (
	absent  class = iota // an email has not arrived
	overdue              // it arrived after a within that the user wrote
	unwanted
	unusable // open failed for each copy
	avoidable
	queuedTwice // a copy after a step before the send was repeated
	willRepeat
	unavoidable
	afterLongWait // a copy whose sender had waited long enough for the reply
	slow          // behind a flood
	failedOrder
	hung         // an order did not end
	inconclusive // the evidence cannot decide it
)

// finding is one thing that happened to one customer, with its cause.
type finding struct {
	cause
	class    class
	n        int             // emails, copies or orders
	mail     *result.Mail    // nil if no email shows it
	attempts []facts.Attempt // of mail
	about    *facts.Email    // an email that is wrong; only its first finding counts
	// mayCome is true for an absent email that may not be lost; waits if there are signs that it is only late.
	mayCome, waits bool
	retry          *facts.Retry // of an absent email, if one is queued
	evidence       string       // a sentence, for a finding that no email shows
	byClock        bool         // a duplicate that the fake clock may have caused
	handedOver     bool         // an absent email that the application has given up
	sampled        bool         // its check sees only the customers who have ordered alone
	// exemption is set, and nothing else, for a candidate that is no finding.
	exemption string

	// Set by [judgement.weigh].
	verdict verify.Verdict
	known   *record.Known
}

// inDoubt reports whether a finding cannot fail a run.
func (f finding) inDoubt() bool { return f.mayCome || f.byClock || f.class == inconclusive }

// newFinding is a finding about one email.
func newFinding(r *facts.Run, class class, c cause, what, recipient, name string, attempts []facts.Attempt) finding {
	return finding{cause: c, class: class, n: 1, attempts: attempts, mail: new(mailOf(r, what, recipient, name, c, attempts))}
}

func findingIn(r *facts.Run, d facts.Delivery, class class, c cause, what string) finding {
	return newFinding(r, class, c, what, d.Promise.Recipient, d.Name(), r.AttemptsOf(d))
}

func of(classes ...class) func(finding) bool {
	return func(f finding) bool { return slices.Contains(classes, f.class) }
}

// sum counts the emails, copies or orders of some findings.
func sum(all []finding, is func(finding) bool) (n int) {
	for _, f := range all {
		if is(f) {
			n += f.n
		}
	}
	return n
}

// exemption is a named reason why a candidate for a finding is none. Each must have a story in the tests.
type exemption[T any] struct {
	name    string
	applies func(r *facts.Run, candidate T) bool
}

// exemptions are all those of one check.
type exemptions[T any] []exemption[T]

// find names the first exemption that applies, "" if none does.
func (all exemptions[T]) find(r *facts.Run, candidate T) string {
	for _, e := range all {
		if e.applies(r, candidate) {
			return e.name
		}
	}
	return ""
}

// findings has one for each candidate. That of an exempt one holds only the name of its exemption.
func (all exemptions[T]) findings(r *facts.Run, candidates []T, describe func(T) finding) (found []finding) {
	for _, c := range candidates {
		if name := all.find(r, c); name != "" {
			found = append(found, finding{exemption: name})
		} else {
			found = append(found, describe(c))
		}
	}
	return found
}
