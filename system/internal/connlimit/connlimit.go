// Package connlimit connects an SMTP sender with the budget of its provider. Only the sender sees that
// a new connection is refused. Only the budget knows whether the connections of other lanes and processes
// work, and so whether the refusal is a limit or an outage.
//
// It must import neither of them.
package connlimit

import (
	"context"
	"time"
)

// Silence is how much later than usual a greeting must be to count as a refusal.
const Silence = time.Second

// Account counts the connections to one provider.
type Account interface {
	// BeginDial reports whether one more connection is within the known limit. Then EndDial must follow.
	// Otherwise it has waited briefly, so the caller may look for an idle session and ask again at once.
	BeginDial(ctx context.Context) bool
	// EndDial reports whether the server greeted, and after how long. Closed must follow a greeting.
	EndDial(greeted bool, took time.Duration)
	Closed()
	// Connected reports that the request has a session, new or idle.
	Connected()
	// Diagnose watches the other connections for less than a second, from when a greeting is overdue.
	Diagnose(ctx context.Context, r Refusal) Cause
}

// Refusal is a connection that the server has refused or reset, or has not greeted yet.
type Refusal struct {
	Dialled time.Time
	// Since is when the sender noticed it. Only a later email proves that other connections work.
	Since time.Time
	// Silent means that the dial still waits for the greeting.
	Silent bool
	// Reply is the server's reply, if that says "too many connections".
	Reply string
	// HasSpare reports that the sender has a session that no other request wants. It may be nil.
	HasSpare func() bool
}

// Cause is the reason for a [Refusal].
type Cause int

const (
	Outage    Cause = iota // no other connection is open
	Undecided              // others are open, but have carried no email meanwhile
	Vacated                // others were open, and have made room by ending or by becoming idle
	Limit                  // others work
)

type accountKey struct{}

// WithAccount returns a context under which a sender reports its connections to account.
func WithAccount(ctx context.Context, account Account) context.Context {
	return context.WithValue(ctx, accountKey{}, account)
}

// AccountOf returns the account of ctx, or nil.
func AccountOf(ctx context.Context) Account {
	account, _ := ctx.Value(accountKey{}).(Account)
	return account
}
