package dlq

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
)

// Crash points: wake-up message confirmed → dead letter removed.
const (
	fpSyncPublished = "letters.after-publish"
	fpSyncRemoved   = "letters.after-remove"
)

// DeadLetter is one message of the dead-letter queue. It names a row.
type DeadLetter struct {
	Body []byte
	// Cause is why RabbitMQ itself moved the message there ("delivery_limit");
	// empty if notifyd published it.
	Cause string
	// Remove acks the message. If the ack is lost, the message returns to the queue.
	Remove func() error
}

// Queue is the dead-letter queue.
type Queue interface {
	Count(ctx context.Context) (int, error)
	// Browse calls do with batches of the dead letters that are in the queue now,
	// each once. Those that do has not removed return to the queue at the end, also
	// when the process dies: none is copied, and none is lost.
	Browse(ctx context.Context, do func([]DeadLetter) error) error
}

type Rows interface {
	ByIDs(ctx context.Context, ids []uuid.UUID) ([]delivery.Row, error)
}

// Discards reads what operators discarded.
type Discards interface {
	Discarded(ctx context.Context, rows []delivery.Row) (map[uuid.UUID]bool, error)
	CountDeadLetters(ctx context.Context) (int, error)
}

// RevivalCounter counts dead letters whose email is still to be sent, by cause.
type RevivalCounter interface{ DeadLetterRevived(lane, cause string) }

// Tally counts what a sync did with the dead letters.
type Tally struct {
	Removed     int `json:"removed"`     // the row needs no dead letter any more
	Republished int `json:"republished"` // the email is still to be sent: replaced by a wake-up message
	Kept        int `json:"kept"`        // the row is DEAD
	Unreadable  int `json:"unreadable"`  // there is no row: kept for an operator
}

// Syncer makes the dead-letter queue agree with the table:
//
//   - The row is DEAD, and was neither discarded nor refused by a cap: one dead letter stays.
//   - The email is still to be sent: a wake-up message is published and confirmed,
//     then the dead letter is removed. Either RabbitMQ moved the message there at
//     its delivery limit, or a replay died before it published.
//   - There is no row: the dead letter stays.
//   - Every other dead letter is removed.
//
// Each row is read after its dead letter was fetched. A row that dies again in
// between gets a new dead letter, behind this one.
type Syncer struct {
	Queue    Queue
	Rows     Rows
	Discards Discards
	Messages wakeup.Publisher
	Count    RevivalCounter
	Log      *slog.Logger
	Timeout  time.Duration // of the database queries for one batch
}

// Round syncs the queue if it has too many dead letters. It takes and returns the
// number of those without a row.
func (s Syncer) Round(ctx context.Context, unreadable int) (int, error) {
	// Count the queue first, so that an email that becomes DEAD between the two counts does not
	// look like an extra dead letter.
	deadLetters, err := s.Queue.Count(ctx)
	if err != nil {
		return unreadable, err
	}
	bounded, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	expected, err := s.Discards.CountDeadLetters(bounded)
	if err != nil {
		return unreadable, err
	}
	if extra := max(deadLetters-expected, 0); extra <= unreadable {
		return extra, nil
	}
	tally, err := s.Sync(ctx, nil)
	return tally.Unreadable, err
}

// fetchesPerEmail is how many dead letters a replay or a discard fetches at most for each of its emails, beyond one batch.
const fetchesPerEmail = 10

// syncIfShort ends a replay or a discard that has changed so many emails. RabbitMQ hands out dead letters only one by
// one and in order, so a long queue is left to the next [Syncer.Round], and the tally is zero.
func (s Syncer) syncIfShort(ctx context.Context, changed int, published map[uuid.UUID]bool) (Tally, error) {
	deadLetters, err := s.Queue.Count(ctx)
	if err != nil {
		return Tally{}, err
	}
	if deadLetters > browseBatch+fetchesPerEmail*changed {
		s.Log.Info("dead-letter queue is long, left to the periodic sync", "dead_letters", deadLetters)
		return Tally{}, nil
	}
	return s.Sync(ctx, published)
}

// Sync goes through the whole queue once. published holds rows whose wake-up
// message the caller has just published: they need no other one.
func (s Syncer) Sync(ctx context.Context, published map[uuid.UUID]bool) (Tally, error) {
	var tally Tally
	kept := map[uuid.UUID]bool{}
	err := s.Queue.Browse(ctx, func(deadLetters []DeadLetter) error {
		rows, discarded, err := s.read(ctx, deadLetters)
		if err != nil {
			return err
		}
		for _, l := range deadLetters {
			row, found := rows[rowID(l.Body)]
			switch {
			case !found:
				tally.Unreadable++
				continue
			case needsDeadLetter(row) && !discarded[row.ID] && !kept[row.ID]:
				kept[row.ID] = true
				tally.Kept++
				continue
			case !row.Status.Settled() && !published[row.ID]:
				if err := s.wakeUp(ctx, l, row); err != nil {
					return err
				}
				tally.Republished++
			default:
				tally.Removed++
			}
			if err := l.Remove(); err != nil {
				return fmt.Errorf("remove the dead letter of %s: %w", row.DedupeKey, err)
			}
			failpoint.At(fpSyncRemoved)
		}
		return nil
	})
	return tally, err
}

// read returns the rows that the dead letters name, and which of them were discarded.
func (s Syncer) read(ctx context.Context, deadLetters []DeadLetter) (rows map[uuid.UUID]delivery.Row, discarded map[uuid.UUID]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	ids := make([]uuid.UUID, len(deadLetters))
	for i, l := range deadLetters {
		ids[i] = rowID(l.Body)
	}
	found, err := s.Rows.ByIDs(ctx, ids)
	if err != nil {
		return nil, nil, err
	}
	rows = make(map[uuid.UUID]delivery.Row, len(found))
	for _, r := range found {
		rows[r.ID] = r
	}
	discarded, err = s.Discards.Discarded(ctx, found)
	return rows, discarded, err
}

// rowID returns the nil id, which no row has, for a body that cannot be decoded.
func rowID(body []byte) uuid.UUID {
	m, err := contract.DecodeMessage(body)
	if err != nil {
		return uuid.Nil()
	}
	id, err := uuid.Parse(m.NotificationID)
	if err != nil {
		return uuid.Nil()
	}
	return id
}

func (s Syncer) wakeUp(ctx context.Context, l DeadLetter, row delivery.Row) error {
	if err := s.Messages.Publish(ctx, wakeup.Message(row)); err != nil {
		return err
	}
	failpoint.At(fpSyncPublished)
	cause := cmp.Or(l.Cause, "replayed")
	s.Count.DeadLetterRevived(row.Type.Lane(), cause)
	s.Log.Warn("email with a dead letter is still to be sent, wake-up message published", logging.DedupeKey, row.DedupeKey,
		logging.EventID, row.EventIDText(), logging.Attempts, row.Attempts, "cause", cause, "state", string(row.Status))
	return nil
}
