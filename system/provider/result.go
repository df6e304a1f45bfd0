package provider

import (
	"errors"
	"net"
	"net/http"
)

// Result is how a dial or an attempt has ended. The worker, the scheduler and the budget all decide by it, and
// docs/system/provider-replies.md shows it for operators.
type Result int

const (
	// These results say nothing about the provider.
	NotSent   Result = iota // no request was made
	NoSession               // no connection was free in time, or this process has ended the dialogue
	Invalid                 // no server could accept the email
	Undecided               // the provider may have the email, but is not counted as failing

	// These results may depend on the email or its recipient.
	Accepted  // 250
	Permanent // a permanent rejection of the recipient or the content
	Deferred  // a temporary error about the email, or a lost connection before its final dot
	Throttled // the account, or the recipient's domain, is rate-limited
	Rejected  // the sender is rejected, and that may depend on the recipient
	Silent    // no reply in time, after the recipient was named and before the final dot
	Lost      // the provider may have the email, and did not confirm it

	// These results concern every email, because they come before a recipient is named.
	Crowded       // the server says that it has too many connections
	NoConnection  // a dial got no greeting: an outage, or a limit of connections
	Unavailable   // a temporary error, or no reply
	TLSRejected   // TLS has failed for good. No password was sent, so probes cannot lock the account
	LoginRejected // the account is rejected
)

// ConcernsProvider reports whether the result says anything about the provider's health.
func (r Result) ConcernsProvider() bool { return r >= Accepted }

// ConcernsEverybody reports whether any other email would have fared the same.
func (r Result) ConcernsEverybody() bool { return r >= Crowded }

// IsLimit reports a limit of the rate or of the connections, which a healthy but busy provider also states.
func (r Result) IsLimit() bool { return r == Throttled || r == Crowded }

// IsAboutAccount reports a reply about the account's limits or its rights.
func (r Result) IsAboutAccount() bool { return r.IsLimit() || r == Rejected || r == LoginRejected }

// IsUnknown reports an unknown outcome.
func (r Result) IsUnknown() bool { return r == Lost || r == Undecided }

// MayHaveArrived reports whether the provider has the email, or may have it.
func (r Result) MayHaveArrived() bool { return r == Accepted || r.IsUnknown() }

// ResultOf classifies an error of Send. An error of an unknown type leaves the outcome unknown: treating it as a
// failure could lose or duplicate the email.
func ResultOf(err error) Result {
	if err == nil {
		return Accepted
	}
	f, known := FailureOf(err)
	if !known {
		return Undecided
	}
	return f.result(err)
}

// ResultOfDial classifies an error of [SMTPSender.Connect].
func ResultOfDial(err error) Result {
	f, _ := FailureOf(err)
	r := f.result(err)
	beforeGreeting := f.Stage == StageConnect || f.Stage == StageEHLO
	if r == NoSession || (r == Unavailable && beforeGreeting) {
		return NoConnection
	}
	return r
}

// result classifies the error that holds f.
func (f Failure) result(err error) Result {
	_, isAmbiguous := errors.AsType[*AmbiguousError](err)
	_, isRejection := errors.AsType[*SenderRejectedError](err)
	_, isPermanent := errors.AsType[*PermanentError](err)
	netError, isNetError := errors.AsType[net.Error](err)
	replied := f.Code != 0
	atImplicitTLS := f.Stage == StageEHLO && !replied
	switch {
	case isAmbiguous && (!replied || f.Code >= 500):
		return Lost
	case isAmbiguous:
		return Undecided
	case isRejection && f.MayBeOfRecipient():
		return Rejected
	case isRejection && (atImplicitTLS || f.Stage == StageSTARTTLS):
		return TLSRejected
	case isRejection:
		return LoginRejected
	case isPermanent && replied:
		return Permanent
	case isPermanent:
		return Invalid
	case f.Unavailable:
		return Unavailable
	case f.Free && replied && f.Limit == LimitConnections:
		return Crowded
	case f.Free && replied:
		return Throttled
	case f.Free:
		return NoSession
	case !replied && isNetError && netError.Timeout():
		return Silent
	}
	return Deferred
}

// MayBeOfRecipient reports that the provider knew the recipient when it refused.
func (f Failure) MayBeOfRecipient() bool {
	switch f.Stage {
	case StageRcpt, StageData, StageDot:
		return true
	case StageResponse: // not a wrong login or URL, and not a 429, which is about the client
		return f.Code == http.StatusBadRequest || f.Code == http.StatusForbidden || f.Code == http.StatusUnprocessableEntity
	default:
		return false
	}
}
