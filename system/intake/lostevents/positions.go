package lostevents

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	sqlLoadPositions = `-- load_positions
SELECT partition, next_offset, topic_id, saved_at FROM kafka_positions WHERE consumer_group = $1 AND topic = $2`

	// The row of a partition that is gone would seem lost once the topic has that many partitions again.
	sqlSavePositions = `-- save_positions
WITH gone AS (DELETE FROM kafka_positions WHERE consumer_group = $1 AND topic = $2 AND partition <> ALL($3::integer[]))
INSERT INTO kafka_positions AS p (consumer_group, topic, partition, next_offset, topic_id)
SELECT $1, $2, * FROM unnest($3::integer[], $4::bigint[], $5::text[])
ON CONFLICT (consumer_group, topic, partition) DO UPDATE SET next_offset = EXCLUDED.next_offset, topic_id = EXCLUDED.topic_id, saved_at = now()
WHERE (p.next_offset, p.topic_id) <> (EXCLUDED.next_offset, EXCLUDED.topic_id)`
)

// Positions are the copy of a group's offsets, by partition.
type Positions map[int32]position

type position struct {
	next    int64
	topicID string
	savedAt time.Time
}

// topicID returns "" if none is known. A row that an earlier release has added has none.
func (ps Positions) topicID() string {
	for _, p := range ps {
		if p.topicID != "" {
			return p.topicID
		}
	}
	return ""
}

// Load reads the copy, which is nil only after an error.
func (w *Watch) Load(ctx context.Context) (Positions, error) {
	saved := Positions{}
	var partition int32
	var p position
	rows, _ := w.DB.Query(ctx, sqlLoadPositions, w.Group, w.Topic) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&partition, &p.next, &p.topicID, &p.savedAt}, func() error {
		saved[partition] = p
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the positions in topic %s: %w", w.Topic, err)
	}
	return saved, nil
}

// save replaces the copy with next, unless nothing has changed.
func (w *Watch) save(ctx context.Context, saved, next Positions) error {
	if maps.Equal(saved, next) {
		return nil
	}
	partitions := slices.Sorted(maps.Keys(next)) // so that two processes lock the rows in the same order
	var offsets []int64
	var ids []string
	for _, partition := range partitions {
		offsets = append(offsets, next[partition].next)
		ids = append(ids, next[partition].topicID)
	}
	if _, err := w.DB.Exec(ctx, sqlSavePositions, w.Group, w.Topic, partitions, offsets, ids); err != nil {
		return fmt.Errorf("save the positions in topic %s: %w", w.Topic, err)
	}
	return nil
}
