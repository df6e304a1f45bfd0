package faults

import (
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// MailServer is what faults need of a fake mail server; those of SMTP and of
// Resend's API have it.
type MailServer interface {
	AddRule(r script.Rule) (string, error)
	RemoveRule(id string) bool
	AwaitHold(ctx context.Context, filter func(script.Hold) bool) (script.Hold, error)
	Release(id int64) bool
	Ledger() []ledger.Attempt
	// Refuse closes the listening socket, and Listen opens it again.
	Refuse() error
	Listen() error
}

// Process is what faults need of a process; targets.Process and infra.Node have
// it.
type Process interface {
	Name() string
	PID() int
	Kill(ctx context.Context) error
	Restart(ctx context.Context) error
}

// MailServerDown is the most ordinary outage: for so long the mail server refuses
// connections. It closes those that a client has kept at their next MAIL.
func MailServerDown(server MailServer, lasts time.Duration) Outage {
	return serverDown(server, "mail-server-down", smtp.StageMail, 0, lasts)
}

// serverDown closes kept connections at a stage, by a rule of this name. For at most patience, it
// accepts new ones too, until the rule has closed one: a client may keep none.
func serverDown(server MailServer, rule string, stage script.Stage, patience, lasts time.Duration) Outage {
	countClosed := func() (closed int) {
		for _, a := range server.Ledger() {
			if slices.Contains(a.Rules, rule) {
				closed++
			}
		}
		return closed
	}
	restore := func(context.Context) error {
		server.RemoveRule(rule)
		return server.Listen()
	}
	return Outage{
		Title: rule, Target: "smtp server", Cleanup: restore,
		Inject: func(ctx context.Context) (Witness, error) {
			if _, err := server.AddRule(script.Rule{ID: rule, Action: script.Action{Kind: script.Drop, Stage: stage}}); err != nil {
				return Witness{}, fmt.Errorf("closing pooled connections: %w", err)
			}
			for end := time.Now().Add(patience); time.Now().Before(end) && countClosed() == 0; {
				if !sleep.For(ctx, 20*time.Millisecond) {
					return Witness{}, ctx.Err()
				}
			}
			refused := evidence.Span{From: evidence.Now()} // the socket closes before Refuse returns
			if err := server.Refuse(); err != nil {
				return Witness{}, fmt.Errorf("refusing connections: %w", err)
			}
			if !sleep.For(ctx, lasts) {
				return Witness{}, ctx.Err()
			}
			refused.To = evidence.Now()
			if err := restore(ctx); err != nil {
				return Witness{}, err
			}
			closed := countClosed()
			if closed == 0 {
				// No witness, because a refused connection leaves no trace. It still explains a failed claim.
				return Witness{Refused: []evidence.Span{refused}}, nil
			}
			return Witness{
				Text:  fmt.Sprintf("connections were refused for %.1f s, and %d that clients had kept were closed when they were to be used", lasts.Seconds(), closed),
				Count: closed, Refused: []evidence.Span{refused},
			}, nil
		},
	}
}
