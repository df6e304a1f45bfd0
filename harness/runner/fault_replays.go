package runner

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

const (
	// deadBound is how long the last email may take to be DEAD.
	deadBound = 2 * time.Minute
	// replayPace of the slow operator, per second. It selects a DEAD email and replays it 5 s later,
	// when the email has been sent.
	replayPace = 0.2
)

// replays is a background fault: the rejection of all emails, and the four replays after it.
type replays struct {
	*faults.Task
	env    *Env
	target *targets.Admin
	rule   string

	mu      sync.Mutex
	reports []targets.ReplayReport
}

func (u users) RejectThenReplay() faults.Fault {
	return &replays{Task: faults.NewTask(), env: u.Env, target: u.Parts.Admin}
}

func (*replays) Name() string { return faults.DeadThenReplayedName }

func (r *replays) Available() error {
	if r.target == nil {
		return errors.New("the target's dead emails cannot be replayed")
	}
	return nil
}

func (r *replays) Progress() (made, of int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.reports), 4
}

// Inject refuses every recipient from now on.
func (r *replays) Inject(ctx context.Context) (err error) {
	r.rule, err = r.env.Mail.AddRule(script.Rule{
		Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 451, Enhanced: "4.3.0", Text: "not now"},
	})
	if err != nil {
		return fmt.Errorf("refusing all recipients: %w", err)
	}
	r.Start(ctx, r.run)
	return nil
}

func (r *replays) run(ctx context.Context) error {
	if err := r.awaitDead(ctx); err != nil {
		return err
	}
	r.env.Mail.RemoveRule(r.rule)
	errs := make(chan error, 3)
	for _, pace := range []float64{replayPace, 0, 0} {
		go func() { errs <- r.replay(ctx, pace) }()
	}
	if err := errors.Join(<-errs, <-errs, <-errs); err != nil {
		return err
	}
	return r.replay(ctx, 0)
}

// awaitDead waits until each email that the workload asked for is DEAD.
func (r *replays) awaitDead(ctx context.Context) error {
	want, dead := len(r.env.Plan.DuringFaults), 0
	wait := overdue.Begin(overdue.Progress)
	for deadline := time.Now().Add(deadBound); time.Now().Before(deadline); {
		var err error
		if dead, err = r.target.DeadCount(ctx); err != nil {
			return err
		}
		if dead >= want {
			return nil
		}
		if !sleep.For(ctx, PollEvery) {
			return ctx.Err()
		}
	}
	return wait.Missed(fmt.Errorf("%d of %d emails were dead after %s", dead, want, deadBound))
}

// replay makes one operator's replay, and records it as an operation on every email.
func (r *replays) replay(ctx context.Context, pace float64) error {
	call := evidence.Now()
	report, err := r.target.ReplayDead(ctx, ReplayAttempts, pace)
	returned := evidence.Now()
	for _, b := range r.env.Plan.DuringFaults {
		r.env.Record(evidence.Op{
			Name: "replay", Booking: b.ID, Key: r.env.Target.Key(b.ID, 1), Recipient: b.Recipient,
			Intended: call, Call: call, Return: returned, Outcome: OutcomeOf(err),
		}.Record())
	}
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports = append(r.reports, report)
	return nil
}

// Remove ends the rejections, and replays in progress.
func (r *replays) Remove(ctx context.Context) error {
	r.env.Mail.RemoveRule(r.rule)
	return r.Task.Remove(ctx)
}

// Witness checks that the four operators together replayed as many emails as were dead.
func (r *replays) Witness(context.Context) (faults.Witness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	want, moved, text := len(r.env.Plan.DuringFaults), 0, ""
	for _, report := range r.reports {
		moved += report.Replayed
		text += fmt.Sprintf("; %d found, %d replayed, %d already replayed by another operator", report.Matched, report.Replayed, report.Refused)
	}
	if moved != want {
		return faults.Witness{}, fmt.Errorf("%d dead emails, and %d replayed%s", want, moved, text)
	}
	return faults.Witness{Text: fmt.Sprintf("%d dead emails%s", want, text), Count: want}, nil
}

// OutcomeOf is the outcome of an operation whose error does not say whether it took effect.
func OutcomeOf(err error) evidence.OpOutcome {
	if err != nil {
		return evidence.OpUnknown
	}
	return evidence.OpOK
}
