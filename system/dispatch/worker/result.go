package worker

import (
	"errors"
	"fmt"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/platform/logging"
	"mailproof/system/provider"
)

// The outcomes are labels of a metric, and words of the log.
const (
	accepted       = "accepted"
	transient      = "transient"
	permanent      = "permanent"
	ambiguous      = "ambiguous"
	senderRejected = "sender-rejected"
	postponed      = "postponed" // no attempt was made
)

// result is what happened to an email at one provider.
type result struct {
	kind       provider.Result
	providerID string
	refusal    delivery.Refusal
	err        error
	stays      bool // the email goes on waiting in the lane, and not in a retry queue
	took       time.Duration
	alert      alerts.Kind
	segments   int        // of an SMS
	awaits     memoryNeed // the worker waits for this memory, and claims the email again
}

// outcome names the row's transition.
func (r result) outcome() string {
	switch r.kind {
	case provider.NotSent:
		return postponed
	case provider.Accepted:
		return accepted
	case provider.Lost, provider.Undecided:
		return ambiguous
	case provider.Rejected, provider.TLSRejected, provider.LoginRejected:
		return senderRejected
	case provider.Permanent, provider.Invalid:
		if r.refusal.BackupRejected { // the primary may still accept the email
			return transient
		}
		return permanent
	default:
		return transient
	}
}

// resultOf is a result without acceptance. It costs no attempt unless the email itself may be the cause. The scheduler
// overrules that if the email is refused again and again while others are accepted.
func resultOf(kind provider.Result, err error) result {
	noFault := kind == provider.NotSent || kind == provider.NoSession
	free := noFault || kind.IsAboutAccount() || kind.ConcernsEverybody()
	return result{kind: kind, err: err, refusal: delivery.Refusal{Err: logging.Plain(err.Error(), 1000), Free: free}}
}

// classify turns the sender's return values into a result.
func classify(id string, err error) result {
	if err == nil {
		return result{kind: provider.Accepted, providerID: logging.Plain(id, 500)}
	}
	f, known := provider.FailureOf(err)
	if !known {
		err = fmt.Errorf("unclassified: %w", err)
	}
	r := resultOf(provider.ResultOf(err), err)
	r.refusal.RetryAfter = max(f.RetryAfter, 0)
	return r
}

// interrupted is the result of a dialogue that this process has ended: after a timeout, in favour of another provider,
// or at the end of the drain time. None of these is the email's fault.
func interrupted(res result, cause error) result {
	f, _ := provider.FailureOf(res.err)
	switch {
	case res.outcome() == ambiguous:
		return resultOf(provider.Undecided, res.err)
	case res.outcome() != transient || f.Code != 0:
		return res
	}
	k := provider.NoSession
	if errors.Is(cause, scheduler.ErrSilent) {
		k = provider.Silent
	}
	if k == provider.Silent && !f.MayBeOfRecipient() && f.Stage != provider.StageBody {
		k = provider.Unavailable
	}
	res = resultOf(k, &provider.TransientError{Failure: provider.Failure{Stage: f.Stage, Err: cause}})
	res.refusal.Free = true
	return res
}

// afterLease is the result of a dialogue during which the lease has run out. This process was paused or cut off, so a
// missing reply says nothing about the provider, and must trip no circuit breaker.
func afterLease(res result) result {
	f, _ := provider.FailureOf(res.err)
	switch {
	case f.Code != 0:
	case res.outcome() == transient:
		res.kind = provider.NoSession
	case res.outcome() == ambiguous:
		res.kind = provider.Undecided
	}
	return res
}
