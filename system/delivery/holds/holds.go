// Package holds records a cancellation from the moment it is received until it is stored. Meanwhile
// Postgres refuses every claim of what it names: see package delivery, which owns the table and ends
// a hold in the statement that stores the cancellation.
//
// A hold touches no row of a message or a booking, so it succeeds where the cancellation fails or
// waits for a lock.
package holds

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
)

// Hold names the messages of a booking up to a generation, or those of a request.
type Hold struct {
	Booking    string
	Generation int
	Key        string // of a request, as its caller names it

	source string
	parked bool
}

func (h Hold) String() string {
	if h.Key != "" {
		return "request " + h.Key
	}
	return "booking " + h.Booking
}

// Covers reports whether h names every message that other does. If the generation of other is not known, any will do.
func (h Hold) Covers(other Hold) bool {
	return h.String() == other.String() && (h.Generation >= other.Generation || other.Generation == delivery.EveryGeneration)
}

// PostponedUntil is the send_after that earlier releases give the emails of a booking on hold.
func PostponedUntil() time.Time { return time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC) }

// OfRecord returns what a record cancels, also if the rest of its body is malformed: a producer may
// repeat the type in a header, and the booking or the request in the record's key.
func OfRecord(r *kgo.Record) (h Hold, ok bool) {
	var e struct {
		EventType    contract.EventType `json:"event_type"`
		BookingID    string             `json:"booking_id"`
		Generation   int32              `json:"generation"`
		Notification struct{ Key string }
	}
	_ = json.Unmarshal(r.Value, &e) // fills what it can read
	for _, header := range r.Headers {
		if header.Key == "event_type" && e.EventType == "" {
			e.EventType = contract.EventType(header.Value)
		}
	}
	booking, key := cmp.Or(e.BookingID, string(r.Key)), cmp.Or(e.Notification.Key, string(r.Key))
	switch {
	case e.EventType == contract.BookingCancelled && contract.ValidID(booking):
		return Hold{Booking: booking, Generation: cmp.Or(int(max(e.Generation, 0)), delivery.EveryGeneration), source: sourceOf(r)}, true
	case e.EventType == contract.NotificationCancelled && contract.CheckRequestKey(key) == nil:
		return Hold{Key: key, source: sourceOf(r)}, true
	}
	return Hold{}, false
}

// sourceOf identifies a record, as parkedSource does when it is the parked event p.
func sourceOf(r *kgo.Record) string {
	return fmt.Sprintf("%s/%d/%d/%s", r.Topic, r.Partition, r.Offset, parked.Digest(r.Value))
}

const (
	parkedSource = `concat_ws('/', p.topic, p.partition, p."offset", p.body_digest)`

	markSQL = `-- hold_parked
UPDATE cancellation_holds h SET parked = true FROM parked_events p
WHERE NOT h.parked AND h.source <> '' AND p.topic = split_part(h.source, '/', 1)
  AND p.partition = nullif(split_part(h.source, '/', 2), '')::integer
  AND p."offset" = nullif(split_part(h.source, '/', 3), '')::bigint AND p.body_digest = split_part(h.source, '/', 4)`

	// The cancellation of a request is small, so no large body is read.
	unheldSQL = `-- unheld
SELECT ` + parkedSource + `, coalesce(p.booking_id, ''), coalesce(p.generation, 0), p.record_key, p.body FROM parked_events p
WHERE p.decided_at IS NULL
  AND (p.booking_id IS NOT NULL OR octet_length(p.body) < 2000 AND position('NotificationCancelled' IN p.body) > 0)
  AND ` + parkedSource + ` NOT IN (SELECT source FROM cancellation_holds)`

	releaseSQL = `-- release
DELETE FROM cancellation_holds h
WHERE h.parked AND h.source NOT IN (SELECT ` + parkedSource + ` FROM parked_events p WHERE p.decided_at IS NULL)`

	// Releases before c6dccd07 store a cancellation and leave its hold. A young one may be about to be deleted.
	storedSQL = `-- release_stored
DELETE FROM cancellation_holds h
WHERE NOT h.parked AND starts_with(h.subject, 'booking:') AND h.created_at < statement_timestamp() - interval '1 minute'
  AND cancellation_of(substr(h.subject, length('booking:') + 1), h.generation, '') = 'stored'`

	receivedSQL = `-- received
SELECT cancellation_of($1, $2, $3)`

	ofRowSQL = `-- holds_of_row
SELECT subject, parked, created_at FROM cancellation_holds
WHERE subject IN ('booking:' || $1::text, split_part($3, ':resend:', 1)) AND generation >= $2::integer
ORDER BY created_at LIMIT 100`

	abandonedSQL = `-- abandoned
SELECT subject FROM cancellation_holds WHERE source = '' AND created_at < statement_timestamp() - $1::interval
ORDER BY random() LIMIT 100`
)

// Put records holds. It may be repeated.
func Put(ctx context.Context, db delivery.DB, all ...Hold) error {
	if len(all) == 0 {
		return nil
	}
	subjects, sources := make([]string, len(all)), make([]string, len(all))
	generations, areParked := make([]int, len(all)), make([]bool, len(all))
	for i, h := range all {
		subjects[i], generations[i], sources[i], areParked[i] = "booking:"+h.Booking, h.Generation, h.source, h.parked
		if h.Key != "" {
			subjects[i], generations[i] = contract.RequestKey(h.Key), delivery.EveryGeneration
		}
	}
	return delivery.PutHolds(ctx, db, subjects, sources, generations, areParked)
}

// PutRecords records the holds of the cancellations among the records.
func PutRecords(ctx context.Context, db delivery.DB, records []*kgo.Record) error {
	var all []Hold
	for _, r := range records {
		if h, ok := OfRecord(r); ok {
			all = append(all, h)
		}
	}
	return Put(ctx, db, all...)
}

// OfParked returns what a parked event cancels, as far as it shows without its headers: see [OfEvents].
func OfParked(e parked.Event) (h Hold, ok bool) {
	if h, ok = OfRecord(e.Record()); e.BookingID != "" { // its headers are gone
		h, ok = Hold{Booking: e.BookingID, Generation: e.Generation, source: sourceOf(e.Record())}, true
	}
	h.parked = true
	return h, ok
}

// Adopt records the holds of cancellations that an earlier release has parked.
func Adopt(ctx context.Context, db delivery.DB) error {
	var all []Hold
	var source string
	var e parked.Event
	rows, _ := db.Query(ctx, unheldSQL) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&source, &e.BookingID, &e.Generation, &e.Key, &e.Body}, func() error {
		if h, ok := OfParked(e); ok {
			h.source = source // the body may be erased
			all = append(all, h)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("find parked cancellations: %w", err)
	}
	return Put(ctx, db, all...)
}

// Release ends the holds of cancellations that were parked and are decided or deleted now, or that an earlier release has stored.
func Release(ctx context.Context, db delivery.DB) error {
	for _, sql := range []string{markSQL, releaseSQL, storedSQL} {
		if _, err := db.Exec(ctx, sql); err != nil {
			return fmt.Errorf("end the holds of parked cancellations: %w", err)
		}
	}
	return nil
}

// Cancellation is how far the cancellation of a message has come. It may be neither of these: then there is none.
type Cancellation string

const (
	Stored Cancellation = "stored"
	Held   Cancellation = "held" // received, and not stored
)

// Received returns the cancellation that names the row.
func Received(ctx context.Context, db delivery.DB, r delivery.Row) (Cancellation, error) {
	rows, _ := db.Query(ctx, receivedSQL, r.BookingID, r.Generation, r.DedupeKey) // CollectExactlyOneRow returns its error
	received, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[Cancellation])
	if err != nil {
		return "", fmt.Errorf("find the cancellation of %s: %w", r.DedupeKey, err)
	}
	return received, nil
}

// Summary is a hold as the caller of a request sees it.
type Summary struct {
	Of     string    `json:"of"` // "booking:ID" or "request:KEY"
	Parked bool      `json:"parked"`
	Since  time.Time `json:"since"`
}

// OfRow returns the holds that name the row, the oldest first.
func OfRow(ctx context.Context, db delivery.DB, r delivery.Row) ([]Summary, error) {
	rows, _ := db.Query(ctx, ofRowSQL, r.BookingID, r.Generation, r.DedupeKey) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Summary])
	if err != nil {
		return nil, fmt.Errorf("find the holds of %s: %w", r.DedupeKey, err)
	}
	for i := range all {
		all[i].Since = all[i].Since.UTC()
	}
	return all, nil
}

// Abandoned returns some keys whose cancellation came over HTTP or from package send at least so long ago, and is not stored.
func Abandoned(ctx context.Context, db delivery.DB, age time.Duration) ([]string, error) {
	rows, _ := db.Query(ctx, abandonedSQL, age) // CollectRows returns its error
	keys, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("find failed cancellations: %w", err)
	}
	for i := range keys {
		keys[i] = strings.TrimPrefix(keys[i], contract.RequestKey(""))
	}
	return keys, nil
}
