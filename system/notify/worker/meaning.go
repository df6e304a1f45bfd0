package worker

import (
	"errors"
	"fmt"
	"net/http"

	"mailproof/system/delivery"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/internal/memory"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/logging"
)

// kind is what became of an email at one provider. Package mail reads the words of a reply. All that follows
// depends only on the kind.
type kind int

const (
	notSent        kind = iota // it is postponed, and no server was asked
	noSession                  // no connection was free in time
	invalid                    // no server could accept it
	isAccepted                 // 250
	verdict                    // a permanent rejection of its recipient or its content
	deferred                   // a temporary error about the email
	brokenOff                  // no reply, after its recipient was named and before its dot
	throttle                   // the account sends too fast
	outage                     // a temporary error or no reply, before its recipient was named
	loginRejected              // the account is rejected, whoever the recipient is
	senderUnwanted             // the account is rejected, and that may depend on the recipient
	lostReply                  // the provider may have it, and said nothing
	undecided                  // the provider may have it, and works
)

// meaning is what a kind means for the email, for the provider and for its budget.
type meaning struct {
	outcome string // the row's transition
	// free: it costs no attempt, unless the email is refused again and again while others pass.
	free bool
	// triesOther: the email goes to the other provider at once. A throttled one waits first.
	triesOther bool
	// server is the evidence for the lane's circuit breaker. If byRegion is set, it counts only when the failures
	// cover many regions, and until then holds back the recipient's region: see [suspects].
	server   evidence
	byRegion bool
	router   failover.Result
	budget   budget.Kind
}

const (
	free, costs     = true, false
	moves, stays    = true, false
	region, account = true, false
)

// meanings is the one table of what a result means. docs/system/provider-replies.md shows it for operators.
var meanings = map[kind]meaning{
	notSent:        {postponed, free, moves, nothing, account, failover.Nothing, budget.Unused},
	noSession:      {transient, free, moves, nothing, account, failover.Throttled, budget.Refused},
	invalid:        {permanent, costs, stays, nothing, account, failover.Nothing, budget.Refused},
	isAccepted:     {accepted, costs, stays, answers, account, failover.Accepted, budget.Accepted},
	verdict:        {permanent, costs, stays, answers, account, failover.Nothing, budget.Refused},
	deferred:       {transient, costs, moves, answers, account, failover.Refused, budget.Refused},
	brokenOff:      {transient, costs, moves, acceptsLogin, account, failover.Refused, budget.Refused},
	throttle:       {transient, free, moves, answers, region, failover.Throttled, budget.Throttled},
	outage:         {transient, free, moves, isUnavailable, account, failover.NoLogin, budget.Refused},
	loginRejected:  {senderRejected, free, moves, rejectsSender, account, failover.NoLogin, budget.Refused},
	senderUnwanted: {senderRejected, free, moves, rejectsForNow, region, failover.Refused, budget.Refused},
	lostReply:      {ambiguous, costs, stays, losesReplies, region, failover.Lost, budget.Unknown},
	undecided:      {ambiguous, costs, stays, nothing, account, failover.Nothing, budget.Unknown},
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

// result is what became of an email at one provider. It begins as its kind's row of [meanings].
type result struct {
	kind       kind
	outcome    string
	server     evidence
	provider   string // the one that it was meant for
	providerID string
	refusal    delivery.Refusal
	err        error
	keep       bool // the worker claims the email again, without a retry queue
	inTurn     bool // it waits for [Worker.nextTurn] instead of a time of its own
	alert      alerts.Kind
	segments   int         // of an SMS
	awaits     memory.Need // the worker waits for this memory, and claims the email again
}

func resultOf(k kind, err error) result {
	m := meanings[k]
	r := result{kind: k, outcome: m.outcome, server: m.server, err: err}
	if err != nil {
		r.refusal = delivery.Refusal{Err: logging.Plain(err.Error(), 1000), Free: m.free}
	}
	return r
}

// classify turns the sender's answer into a result. An error of an unknown type
// leaves the outcome unknown: as a failure it could lose or duplicate the email.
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
	r.refusal.RetryAfter = f.RetryAfter
	return r
}

func kindOf(err error, f mail.Failure) kind {
	_, isAmbiguous := errors.AsType[*mail.AmbiguousError](err)
	_, isRejection := errors.AsType[*mail.SenderRejectedError](err)
	_, isPermanent := errors.AsType[*mail.PermanentError](err)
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
		return verdict
	case isPermanent:
		return invalid
	case f.Unavailable:
		return outage
	case f.Free && replied:
		return throttle
	case f.Free:
		return noSession
	case replied:
		return deferred
	}
	return brokenOff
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
