package faults

import (
	"context"
	"errors"
	"fmt"

	"mailproof/fakes/smtp"
)

// senderDown stops a sender cleanly, and starts it only after a while.
func senderDown(s Site, p Params) Outage {
	return stopping(s.Sender, func(sender Stoppable) Outage { return endedFor("", sender, p.Lasts) })
}

// stoppedTwice sends a second SIGTERM to a sender that waits for the reply to an email. Unlike [StoppedAtOnce], it
// takes a session of that very process, and has no witness if the email ends before the second signal.
func stoppedTwice(s Site, p Params) Outage {
	return stopping(s.Sender, func(sender Stoppable) Outage {
		return Outage{
			Target: sender.Name(), Processes: []string{sender.Name()}, Cleanup: revive(sender),
			Inject: func(ctx context.Context) (Witness, error) {
				hold, err := holdSession(ctx, s.Mail, sender.Name(), smtp.StageStored, p.Wait)
				if err != nil {
					return Witness{}, unlessTimeout(err)
				}
				defer s.Mail.Release(hold.ID)
				if err := errors.Join(sender.Terminate(ctx), For(drains)(ctx)); err != nil {
					return Witness{}, err
				}
				signalled := sender.Terminate(ctx) == nil
				how, _, err := ended(ctx, sender, endBound)
				if err != nil {
					return Witness{}, err
				}
				if err := sender.Restart(ctx); err != nil || !signalled {
					return Witness{}, err
				}
				return Witness{Text: fmt.Sprintf("%s got SIGTERM twice while it waited for a reply, and ended with %s", sender.Name(), how), Count: 1}, nil
			},
		}
	})
}
