package faults

import (
	"context"
	"fmt"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// mayWait is how long a client may wait for the greeting, or for the reply to MAIL (RFC 5321 4.5.3.2).
	mayWait = 5 * time.Minute
	// hangingUp is added for a client whose limit is just that.
	hangingUp = 10 * time.Second
	// probe is the time within which a connection ends that was only to see whether the port is open.
	probe = 300 * time.Millisecond
)

// Silence is a connection that never got an answer, and that was still open when its fault ended.
type Silence struct {
	Emails  int           `json:"emails"` // so many may wait on the connection itself
	Lasted  time.Duration `json:"lasted"`
	Allowed time.Duration `json:"allowed"` // so long a sender may wait
}

// silentConnection never greets the first connection. If the application has opened its connection
// before, that one never answers MAIL. An API stores nothing for a sender that has given up.
func silentConnection(a *Application, p Params) Outage {
	if len(a.Usual) < 2 {
		return Outage{Unavailable: Inapplicable("the application sends a single email, so none can wait behind it")}
	}
	stages := []script.Stage{smtp.StageConnect, smtp.StageMail}
	if a.HTTP {
		stages = []script.Stage{resendapi.StageRequest}
	}
	var rules []script.Rule
	for _, stage := range stages {
		rules = append(rules, script.On(stage, script.HoldUntilReleased).For(time.Hour).Discard().Rule())
	}
	return arm(a, p, rules, keepSilent)
}

// keepSilent returns when the sender hangs up, when all other emails have arrived, or when it has waited too long.
func keepSilent(ctx context.Context, r *armed) (Witness, error) {
	hold, err := r.firstSender(ctx)
	r.holdNoMore(ctx, hold.ID)
	if err != nil {
		return Witness{}, err
	}
	limit := mayWait + hangingUp
	if r.Patience > 0 && r.Patience < mayWait {
		limit = r.Patience
	}
	silence := &Silence{Emails: r.perMessage(), Allowed: mayWait}
	for missing, stored := len(r.Usual), 0; sleep.For(ctx, 5*glance); {
		silence.Lasted = time.Duration(evidence.Now() - hold.Since)
		if !r.waits(hold) {
			r.server().Release(hold.ID)
			return Witness{Text: fmt.Sprintf("a connection got no response, and its sender closed it after %.0f s", silence.Lasted.Seconds()), Count: 1}, nil
		}
		if now := r.stored(); now != stored {
			stored, missing = now, r.Missing()
		}
		if missing > 0 && missing <= silence.Emails { // its own emails must arrive too
			r.server().Release(hold.ID)
			return Witness{
				Text: fmt.Sprintf("a connection got no response for %.0f s, until all other emails had arrived", silence.Lasted.Seconds()), Count: 1,
				Note: fmt.Sprintf("The sender still waited after %.0f s, when mailproof let the silent connection respond. "+
					"The other emails had arrived by then. Whether it has a timeout was not seen.", silence.Lasted.Seconds()),
			}, nil
		}
		if missing == 0 || silence.Lasted >= limit {
			return Witness{Text: fmt.Sprintf("a connection got no response, and was still open after %.0f s", silence.Lasted.Seconds()), Count: 1, Silence: silence}, nil
		}
	}
	return Witness{}, ctx.Err()
}

// firstSender returns the first held session that is no probe.
func (r *armed) firstSender(ctx context.Context) (script.Hold, error) {
	for seen := map[int64]bool{}; ; {
		hold, err := r.nextHold(ctx, r.Wait, seen)
		if err == nil {
			err = lastFor(ctx, probe-time.Duration(evidence.Now()-hold.Since))
		}
		if err != nil || r.waits(hold) {
			return hold, err
		}
		r.server().Release(hold.ID)
	}
}

func (r *armed) waits(hold script.Hold) bool {
	_, ok := r.held(func(h script.Hold) bool { return h.ID == hold.ID && !h.PeerGone })
	return ok
}

// perMessage is how many emails one connection carries at a time. It is 0 for a batch of most of them:
// that must not wait for ever.
func (a *Application) perMessage() int {
	if n := len(a.Usual) / a.sends(); 2*n <= len(a.Usual) {
		return n
	}
	return 0
}
