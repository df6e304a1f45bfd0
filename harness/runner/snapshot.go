package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
)

const (
	// sweepSlack is how long after its grace the sweeper may act.
	sweepSlack = 5 * time.Second
	// snapshotBound ends the readings while there is time left to save the evidence.
	snapshotBound = saveBound/2 + sweepSlack
	// settleAgain is how long the effects of a late change may take to reach every source.
	settleAgain = 15 * time.Second
)

// snapshot reads the final state as of one moment. Tables, queues, topics, counters and reported
// statuses can only be read one after another, and checks compare them. So the reading is repeated
// until nothing was in transit at its start and no row changed until its end. The recorded changes
// end at that moment too.
//
// A system that never became idle is read once. If it still works, or if an idle one keeps changing,
// the state is marked as busy and the run cannot pass.
func (x *variantRun) snapshot(ctx context.Context) (evidence.Final, error) {
	changes := x.env.changes
	if changes == nil || x.stalled {
		return x.env.Target.Final(ctx)
	}
	began := x.clock()
	for try := 1; ; try++ {
		before, err := changes.count(ctx)
		if err != nil {
			return evidence.Final{}, err
		}
		moving := x.everything(ctx)
		final, err := x.env.Target.Final(ctx)
		if err != nil {
			return final, err
		}
		waited := time.Duration(x.clock() - began)
		if x.rested && x.alertMayCome(final, waited) && sleep.For(ctx, time.Second) {
			continue
		}
		after, err := changes.count(ctx)
		if err != nil || len(moving.pending)+len(moving.between) == 0 && changes.endAt(before) {
			return final, err
		}
		_ = x.journal.Note("reading %d of the final state: %d rows changed meanwhile; %s", try, after-before, moving.describe())
		if final.Busy = !x.rested || waited >= snapshotBound; final.Busy {
			x.findings.find(verify.Undecided, "comes-to-rest", "", "the system was still working while its final state was read")
			return final, nil
		}
		x.awaitIdle(ctx, settleAgain, x.everything)
	}
}

// alertMayCome reports an UNKNOWN email without an alert, while the sweeper's grace lasts. If a process
// dies between the two commits, nothing is pending until the sweeper raises the alert.
func (x *variantRun) alertMayCome(final evidence.Final, waited time.Duration) bool {
	grace := max(x.setup.System.SweepGrace, x.setup.System.Lease) + sweepSlack // the monolith's is its lease
	if waited >= grace || grace > snapshotBound {
		return false
	}
	return lacksAlert(final)
}

// awaitSweeper waits for such an alert under the default settings, where the grace is too long for [variantRun.snapshot].
func (x *variantRun) awaitSweeper(ctx context.Context) error {
	system := x.setup.System
	if system.SweepEvery != 0 || system.SweepGrace <= snapshotBound {
		return ctx.Err()
	}
	const defaultInterval = time.Minute
	deadline := x.clock() + int64(system.SweepGrace+defaultInterval+sweepSlack)
	for {
		final, err := x.env.Target.Final(ctx)
		if err != nil || !lacksAlert(final) || x.clock() >= deadline {
			return err
		}
		x.showPending(map[string]string{"an UNKNOWN email": "waits for the sweeper's alert"})
		if !sleep.For(ctx, settleAgain) {
			return ctx.Err()
		}
	}
}

// readLateLog catches up with the write-ahead log, if that was left unread during the load.
func (x *variantRun) readLateLog(ctx context.Context) error {
	if !x.setup.System.readsLogLate || x.env.changes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.setup.FaultTimeout)
	defer cancel()
	_, err := x.env.changes.count(ctx)
	return err
}

func lacksAlert(final evidence.Final) bool {
	alerted := map[string]bool{}
	for _, a := range final.Alerts {
		alerted[a.Key] = alerted[a.Key] || a.Kind == "mail-unknown"
	}
	return slices.ContainsFunc(final.Rows, func(r evidence.MailState) bool { return r.State == "unknown" && !alerted[r.Key] })
}

// changeLog records the changes of a system's rows until [changeLog.endAt] succeeds.
type changeLog struct {
	record func(evidence.Record)
	// syncs each return when all that one database has committed was added.
	syncs []func(context.Context) error

	mu    sync.Mutex
	total int64
	late  map[string]int64 // changes after the end, by database; nil until then
}

func (l *changeLog) add(c evidence.Change) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.late != nil {
		l.late[c.Database]++
		return nil
	}
	l.total++
	l.record(evidence.Record{T: evidence.Now(), Kind: evidence.KindChange, Change: &c})
	return nil
}

// count returns the number of changes that were committed so far.
func (l *changeLog) count(ctx context.Context) (int64, error) {
	for _, catchUp := range l.syncs {
		if err := catchUp(ctx); err != nil {
			return 0, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total, nil
}

// endAt ends the log if it still has count changes.
func (l *changeLog) endAt(count int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total == count {
		l.late = map[string]int64{}
	}
	return l.total == count
}

// afterEnd returns how many changes of a database were not recorded.
func (l *changeLog) afterEnd(database string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.late[database]
}
