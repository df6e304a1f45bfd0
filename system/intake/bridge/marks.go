package bridge

import (
	"context"
	"slices"
	"time"
	"uuid"

	"mailproof/system/platform/failpoint"
)

// A row's mark keeps a repeated event from publishing a second wake-up message while the row waits. The claim
// makes such a message harmless, so a mark may be late or lost. Most rows are sent before they would get it.
const (
	markAfter = 10 * time.Second
	// markEvery lets the rows of many batches share a statement.
	markEvery    = time.Second
	maxMarks     = 1000 // in one statement
	markAttempts = 3
)

// unmarked holds the rows whose message was published, until their mark is due.
type unmarked struct {
	ids         []uuid.UUID // the oldest first
	publishedAt map[uuid.UUID]time.Time
}

func (u *unmarked) add(ids []uuid.UUID) {
	if u.publishedAt == nil {
		u.publishedAt = map[uuid.UUID]time.Time{}
	}
	now := time.Now()
	for _, id := range ids {
		u.publishedAt[id] = now
	}
	u.ids = append(u.ids, ids...)
}

func (u *unmarked) has(id uuid.UUID) bool {
	_, ok := u.publishedAt[id]
	return ok
}

func (u *unmarked) oldestHasAge(age time.Duration) bool {
	return len(u.ids) > 0 && time.Since(u.publishedAt[u.ids[0]]) >= age
}

func (u *unmarked) takeDue() (due []uuid.UUID) {
	age := failpoint.Value("bridge.mark-after", markAfter)
	if !u.oldestHasAge(age + markEvery) {
		return nil
	}
	for u.oldestHasAge(age) {
		due = append(due, u.ids[0])
		delete(u.publishedAt, u.ids[0])
		u.ids = u.ids[1:]
	}
	return due
}

// markPublished takes the rows of a batch, and writes the marks that are due. It returns an error only when ctx ends.
func (b *Bridge) markPublished(ctx context.Context, ids []uuid.UUID) error {
	if b.cfg.MarkWaiting == nil {
		return b.writeMarks(ctx, b.cfg.Store.MarkPublished, ids)
	}
	b.unmarked.add(ids)
	return b.writeMarks(ctx, b.cfg.MarkWaiting, b.unmarked.takeDue())
}

func (b *Bridge) writeMarks(ctx context.Context, mark func(context.Context, []uuid.UUID) error, ids []uuid.UUID) error {
	failures := 0
	giveUp := func(error) bool {
		failures++
		return failures == markAttempts
	}
	for chunk := range slices.Chunk(ids, failpoint.Value("bridge.mark-batch", maxMarks)) {
		err := b.cfg.Retry.Do(ctx, "mark rows as published", giveUp, func(ctx context.Context) error { return mark(ctx, chunk) })
		if err != nil && ctx.Err() == nil {
			b.cfg.Log.Warn("rows not marked as published, continuing", "rows", len(ids), "error", err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}
