package worker

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/mail"
	"mailproof/system/platform/logging"
)

// kind classifies what happened to an email at one provider. Package mail parses the text of a reply, and everything
// after that depends only on the kind.
type kind int

const (
	notSent        kind = iota // the email is postponed, and no server was contacted
	noSession                  // no connection was free in time, or this process has ended the dialogue
	invalid                    // no server could accept the email
	isAccepted                 // 250
	permanentError             // a permanent rejection of its recipient or its content
	deferred                   // a temporary error about the email, or a lost connection before its dot
	timedOut                   // no reply in time, after its recipient was named and before its dot
	throttle                   // the account sends too fast
	outage                     // a temporary error or no reply, before its recipient was named
	loginRejected              // the account is rejected, whoever the recipient is
	senderUnwanted             // the account is rejected, and that may depend on the recipient
	lostReply                  // the provider may have the email, and did not confirm it
	undecided                  // the provider may have the email, but is not counted as failing
)

// meaning is what a kind means for the email, for the provider and for its budget.
type meaning struct {
	outcome string // the row's transition
	// free is true if the result costs no attempt, unless the email is refused again and again while others are
	// accepted.
	free   bool
	result scheduler.Result
	budget budget.Kind
}

const free, costs = true, false

// meanings is the one table of what a result means. docs/system/provider-replies.md shows it for operators.
var meanings = map[kind]meaning{
	notSent:        {postponed, free, scheduler.Nothing, budget.Unused},
	noSession:      {transient, free, scheduler.Nothing, budget.Refused},
	invalid:        {permanent, costs, scheduler.Nothing, budget.Refused},
	isAccepted:     {accepted, costs, scheduler.Accepted, budget.Accepted},
	permanentError: {permanent, costs, scheduler.Permanent, budget.Refused},
	deferred:       {transient, costs, scheduler.Deferred, budget.Refused},
	timedOut:       {transient, costs, scheduler.Silent, budget.Refused},
	throttle:       {transient, free, scheduler.Throttled, budget.Throttled},
	outage:         {transient, free, scheduler.Unavailable, budget.Refused},
	loginRejected:  {senderRejected, free, scheduler.LoginRejected, budget.Refused},
	senderUnwanted: {senderRejected, free, scheduler.Rejected, budget.Refused},
	lostReply:      {ambiguous, costs, scheduler.Lost, budget.Unknown},
	undecided:      {ambiguous, costs, scheduler.Nothing, budget.Unknown},
}

// resultFor refines the table for the failures that concern a connection.
func resultFor(k kind, f mail.Failure) scheduler.Result {
	implicitTLS := f.Stage == mail.StageEHLO && f.Code == 0
	switch {
	case k == throttle && f.Limit == mail.LimitConnections:
		return scheduler.Crowded
	case k == loginRejected && (implicitTLS || f.Stage == mail.StageSTARTTLS): // no password was sent, so probes cannot lock the account
		return scheduler.Unavailable
	}
	return meanings[k].result
}

func resultOfDial(err error) scheduler.Result {
	f, _ := mail.FailureOf(err)
	k := kindOf(err, f)
	beforeGreeting := f.Stage == mail.StageConnect || f.Stage == mail.StageEHLO
	if k == noSession || (k == outage && beforeGreeting) {
		return scheduler.NoConnection
	}
	return resultFor(k, f)
}

// The outcomes are labels of a metric, and words of the log.
const (
	accepted       = "accepted"
	transient      = "transient"
	permanent      = "permanent"
	ambiguous      = "ambiguous"
	senderRejected = "sender-rejected"
	postponed      = "postponed" // no attempt was made
)

// result is what happened to an email at one provider. Its first values come from its kind's row of [meanings].
type result struct {
	kind       kind
	outcome    string
	providerID string
	refusal    delivery.Refusal
	err        error
	stays      bool // the email goes on waiting in the lane, and not in a retry queue
	took       time.Duration
	alert      alerts.Kind
	segments   int        // of an SMS
	awaits     memoryNeed // the worker waits for this memory, and claims the email again
}

func resultOf(k kind, err error) result {
	m := meanings[k]
	r := result{kind: k, outcome: m.outcome, err: err}
	if err != nil {
		r.refusal = delivery.Refusal{Err: logging.Plain(err.Error(), 1000), Free: m.free}
	}
	return r
}

// classify turns the sender's return values into a result. An error of an unknown type leaves the outcome unknown:
// treating that error as a failure could lose or duplicate the email.
func classify(id string, err error) result {
	if err == nil {
		r := resultOf(isAccepted, nil)
		r.providerID = logging.Plain(id, 500)
		return r
	}
	f, known := mail.FailureOf(err)
	if !known {
		return resultOf(undecided, fmt.Errorf("unclassified: %w", err))
	}
	r := resultOf(kindOf(err, f), err)
	r.refusal.RetryAfter = max(f.RetryAfter, 0)
	return r
}

func kindOf(err error, f mail.Failure) kind {
	_, isAmbiguous := errors.AsType[*mail.AmbiguousError](err)
	_, isRejection := errors.AsType[*mail.SenderRejectedError](err)
	_, isPermanent := errors.AsType[*mail.PermanentError](err)
	netError, isNetError := errors.AsType[net.Error](err)
	replied := f.Code != 0
	switch {
	case isAmbiguous && (!replied || f.Code >= 500):
		return lostReply
	case isAmbiguous:
		return undecided
	case isRejection && mayBeOfRecipient(f):
		return senderUnwanted
	case isRejection:
		return loginRejected
	case isPermanent && replied:
		return permanentError
	case isPermanent:
		return invalid
	case f.Unavailable:
		return outage
	case f.Free && replied:
		return throttle
	case f.Free:
		return noSession
	case !replied && isNetError && netError.Timeout():
		return timedOut
	}
	return deferred
}

// interrupted is the result of a dialogue that this process has ended: after a timeout, in favour of another provider,
// or at the end of the drain time. None of these is the email's fault.
func interrupted(res result, cause error) result {
	f, _ := mail.FailureOf(res.err)
	switch {
	case res.outcome == ambiguous:
		return resultOf(undecided, res.err)
	case res.outcome != transient || f.Code != 0:
		return res
	}
	k := noSession
	if errors.Is(cause, scheduler.ErrSilent) {
		k = timedOut
	}
	if k == timedOut && !mayBeOfRecipient(f) && f.Stage != mail.StageBody {
		k = outage
	}
	res = resultOf(k, &mail.TransientError{Failure: mail.Failure{Stage: f.Stage, Err: cause}})
	res.refusal.Free = true
	return res
}

// afterLease is the result of a dialogue during which the lease has run out. This process was paused or cut off, so a
// missing reply says nothing about the provider, and must trip no circuit breaker.
func afterLease(res result) result {
	f, _ := mail.FailureOf(res.err)
	switch {
	case f.Code != 0:
	case res.outcome == transient:
		res.kind = noSession
	case res.outcome == ambiguous:
		res.kind = undecided
	}
	return res
}

// mayBeOfRecipient reports that the provider knew the recipient when it refused.
func mayBeOfRecipient(f mail.Failure) bool {
	switch f.Stage {
	case mail.StageRcpt, mail.StageData, mail.StageDot:
		return true
	case mail.StageResponse: // not a wrong login or URL, and not a 429, which is about the client
		return f.Code == http.StatusBadRequest || f.Code == http.StatusForbidden || f.Code == http.StatusUnprocessableEntity
	default:
		return false
	}
}
