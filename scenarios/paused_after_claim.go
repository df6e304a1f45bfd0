package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (

	// beforeMailFrom is the worker's last crash point before the mail server hears of the email. A worker that is paused
	// any earlier learns of its loss when it stores the email's bytes.
	beforeMailFrom = "worker.after-render"
	// pausesAfterClaim is more than one, because a resumed worker may also lose its connection before its dot.
	pausesAfterClaim = 3
	// maxPauseAfterClaim is well below the lease, so that only the log reader can have ended the claim.
	maxPauseAfterClaim = 20 * time.Second
	// pauseTries allows for a pause that also stops another worker within a transaction, which is a doubt for the reader.
	pauseTries = 3
)

// pausedAfterClaim pauses a worker between its claim and MAIL FROM. The log has no trace of the attempt, so the reader
// takes the row, and another process delivers the email. When the worker is resumed, its lease has not run out, and
// only the rule for a late final dot keeps it from sending a second copy.
func pausedAfterClaim() runner.Scenario {
	return runner.Scenario{
		Name:     "paused-after-claim",
		Title:    "a worker is paused before MAIL FROM, and is resumed within its lease after the log reader has taken its row",
		Proves:   []string{"OB-02", "OB-07"},
		Variants: []runner.Variant{runner.AtMostOnce()},
		Setup:    pausedAfterClaimSetup,
		Expect:   50 * time.Second,
	}
}

func pausedAfterClaimSetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(runner.EveryEmailWithEarlySweeper(), scenariocheck.TakenRowGetsNoDot, scenariocheck.NothingStaysUnknown, scenariocheck.ExactlyOnce),
		System:     runner.FastSystem().WithSendDeadline(runner.NotifydDefaults().SendDeadline),
		Load:       runner.Load{Baseline: 20, Bookings: 2500, PerSecond: runner.TicketRate, UntilFaultsEnd: true},
		FaultNames: []string{faults.PausedAfterClaimName},
	}
	s.Quiesce = s.System.StuckAfter()
	s.System.MailServices = 2
	s.System.CrashPoints = true
	s.System.PostfixLog = true
	// The reader's wake-up message may go to the paused process, so the sweeper runs early and often.
	s.System.SweepEvery = 250 * time.Millisecond
	s.System.SweepGrace = 200 * time.Millisecond
	s.Faults = func(env *runner.Env) []faults.Fault {
		return faults.Sequence(evidence.Now, nil, slices.Repeat([]faults.Outage{pauseAfterClaim(env)}, pausesAfterClaim)...)
	}
	return s
}

func pauseAfterClaim(env *runner.Env) faults.Outage {
	victim := env.Sender()
	o := faults.Outage{Title: faults.PausedAfterClaimName, Target: victim.Name(), Processes: []string{victim.Name()}, Cleanup: victim.Resume}
	if !hasCrashPoints(env) {
		o.Unavailable = errors.New("the target has no crash points")
		return o
	}
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		wait := overdue.Begin(overdue.Progress)
		for range pauseTries {
			keys, err := pauseUntilResent(ctx, env)
			if err != nil {
				return faults.Witness{}, err
			}
			if len(keys) > 0 {
				text := fmt.Sprintf("%s was paused before MAIL FROM, and was resumed when another process had delivered %v", victim.Name(), keys)
				return faults.Witness{Text: text, Count: len(keys), Keys: keys}, nil
			}
		}
		return faults.Witness{}, wait.Ended(ctx, fmt.Errorf("in %d pauses of %s, no other process delivered the email that %s had claimed: %w",
			pauseTries, maxPauseAfterClaim, victim.Name(), context.DeadlineExceeded))
	}
	return o
}

// resentSQL finds the emails that were first claimed before $1, and that a later claim has sent since.
const resentSQL = `SELECT dedupe_key FROM notifications WHERE status = 'SENT' AND token > 1 AND first_claimed_at < $1 AND sent_at > $1`

// pauseUntilResent returns the emails that another process has delivered during one pause of the sender.
func pauseUntilResent(ctx context.Context, env *runner.Env) (keys []string, err error) {
	conn, err := env.ConnectToEmails(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	victim := env.Sender()
	points := env.Parts.Services.CrashPoints(victim.Name())
	if err := points.Arm(beforeMailFrom, "stop", 1); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, points.Disarm(), victim.Resume(context.WithoutCancel(ctx))) }()
	wait := overdue.Begin(overdue.NextSend)
	if _, err := awaitHit(ctx, points, time.Minute); err != nil {
		return nil, wait.Ended(ctx, fmt.Errorf("%s has claimed no email: %w", victim.Name(), err))
	}
	if err := points.AwaitStop(ctx); err != nil {
		return nil, err
	}
	if err := victim.Pause(ctx); err != nil { // records the pause as evidence
		return nil, err
	}
	var pausedAt time.Time
	if err := conn.QueryRow(ctx, `SELECT now()`).Scan(&pausedAt); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(maxPauseAfterClaim)
	for time.Now().Before(deadline) && sleep.For(ctx, 100*time.Millisecond) {
		rows, _ := conn.Query(ctx, resentSQL, pausedAt) // CollectRows returns the error
		keys, err = pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil || len(keys) > 0 {
			return keys, err
		}
	}
	return nil, ctx.Err()
}
