package faults

import (
	"context"
	"errors"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/script"
)

const (
	// overlapHold is how long each email is held. It is far shorter than any lease, so a correct claim lasts.
	overlapHold = 500 * time.Millisecond
	// overlapLeast is how long the emails are held in all, for copies that only poll.
	overlapLeast = 2 * time.Second
)

// overlap keeps a sender in the middle of an email until another copy has looked for work. Two copies
// run from the start, for those that look at fixed times. One more is started at the first email, for
// those that look when they start.
func overlap(a *Application, p Params) Outage {
	return arm(a, p, after(0, a.hold(incomplete).For(overlapHold)), func(ctx context.Context, r *armed) (Witness, error) {
		defer r.remove()
		if err := r.until(ctx, r.Wait, func() bool { return r.holds() || r.stored() > 0 }); err != nil {
			return Witness{}, err
		}
		// Which process sends is not asked first: on a busy machine the answer may come after the last email.
		looked, err := r.Supervisor.OneMoreOfEach(ctx)
		if err != nil {
			return Witness{}, err
		}
		return r.awaitSecond(ctx, looked)
	})
}

func (r *armed) holds() bool {
	_, ok := r.held(func(script.Hold) bool { return true })
	return ok
}

// awaitSecond returns when two copies send, or when the others have looked for work and send nothing.
func (r *armed) awaitSecond(ctx context.Context, looked func() bool) (Witness, error) {
	var (
		senders  []*application.Process
		stranger bool
		both     string
	)
	seen, began := map[int64]bool{}, time.Now()
	err := r.until(ctx, r.Wait, func() bool {
		if hold, ok := r.held(func(h script.Hold) bool { return !seen[h.ID] }); ok {
			seen[hold.ID] = true
			p, _ := r.Supervisor.Owner(hold.Peer)
			if stranger = stranger || p == nil && r.waits(hold); p != nil && !slices.Contains(senders, p) {
				if i := slices.IndexFunc(senders, func(other *application.Process) bool { return other.Run == p.Run }); i >= 0 {
					both = senders[i].Name() + " and " + p.Name()
				}
				senders = append(senders, p)
			}
		}
		return both != "" || time.Since(began) > overlapLeast && (looked() || r.stored() >= len(r.Usual))
	})
	switch {
	case err != nil && !errors.Is(err, ErrNoMoment): // emails that stop are for the verdict
		return Witness{}, err
	case both != "":
		return Witness{Text: both + " sent at the same time", Count: 1}, nil
	case len(senders) == 0 && stranger:
		return Witness{}, notAProcess
	case len(senders) == 0:
		senders = r.Supervisor.Processes()
	}
	if !slices.ContainsFunc(senders, func(p *application.Process) bool { return onlyOne(p) == nil }) {
		return Witness{}, Inapplicable("there is only one of each process that sends: it has single: yes, kill: no or ready")
	}
	return Witness{Text: "other copies ran while emails were held, and none was seen to send meanwhile", Count: 1}, nil
}
