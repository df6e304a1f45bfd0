package scenarios

import (
	"context"
	"sync"
	"time"

	"mailproof/harness/evidence"
)

const (
	// snapshotTries bounds the readings of a system that keeps changing although nothing is pending.
	snapshotTries = 5
	// settleAgain is how long the effects of a late change may take to reach every source.
	settleAgain = 15 * time.Second
)

// snapshot reads the final state as of one moment. Tables, queues, topics, counters and reported
// statuses can only be read one after another, and checks compare them. So the reading is repeated
// until nothing was in transit at its start and no row changed until its end. The recorded changes
// end at that moment too.
//
// A system that never became idle has no such moment. It is read once, and cannot pass.
func (x *variantRun) snapshot(ctx context.Context) (evidence.Final, error) {
	changes := x.env.changes
	if changes == nil || !x.rested {
		return x.env.Target.Final(ctx)
	}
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
		after, err := changes.count(ctx)
		if err != nil || len(moving.pending)+len(moving.between) == 0 && changes.endAt(before) {
			return final, err
		}
		_ = x.journal.Note("reading %d of the final state: %d rows changed meanwhile; %s", try, after-before, moving.describe())
		if try == snapshotTries {
			return final, nil
		}
		x.awaitIdle(ctx, settleAgain, x.everything)
	}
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
