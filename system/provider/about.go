package provider

import "errors"

// About says what a refusal is about, and so who has to wait.
type About string

const (
	// AboutEmail: this email, its recipient or the recipient's domain. Other emails
	// may pass. A failure without a reply has this value too.
	AboutEmail About = ""
	// AboutRate: the account sends too fast. The error is a [TransientError] that is Free.
	AboutRate About = "rate"
	// AboutAccount: no email passes until a quota is renewed or a person acts. The
	// error is a [SenderRejectedError].
	AboutAccount About = "account"
)

// Limit names the limit that was reached, if the reply does.
type Limit string

const (
	LimitConnections Limit = "connections" // too many at once; with [AboutRate]
	LimitQuota       Limit = "quota"       // of an hour, a day or a month; with [AboutAccount]
)

// FailureOf returns the Failure in an error of Send.
func FailureOf(err error) (Failure, bool) {
	if e, ok := errors.AsType[sendError](err); ok {
		return e.failure(), true
	}
	return Failure{}, false
}

type sendError interface {
	error
	failure() Failure
}

func (f Failure) failure() Failure { return f }

func throttled(f Failure) error {
	f.About, f.Free = AboutRate, true
	return &TransientError{f}
}

func senderRejected(f Failure) error {
	f.About = AboutAccount
	return &SenderRejectedError{f}
}
