package targets

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Damage makes Postgres reject one kind of change for the customers of a fault, as a damaged index does.
// All other rows can be changed.
type Damage struct {
	// Desk is that of the service whose table it is.
	Desk Desk
	name string
}

// RejectedChange is what a [Damage] rejects.
type RejectedChange struct {
	on, row    string
	ofBookings bool
}

const ofRecipient = "NEW.recipient LIKE %s"

// EmailInsert rejects the row of an email.
func EmailInsert() RejectedChange {
	return RejectedChange{on: "INSERT ON notifications", row: ofRecipient}
}

// EmailUpdate rejects every change of that row.
func EmailUpdate() RejectedChange {
	return RejectedChange{on: "UPDATE ON notifications", row: ofRecipient}
}

// StatusInsert rejects what the booking service stores about an email.
func StatusInsert() RejectedChange {
	return RejectedChange{"INSERT ON booking_mails", "EXISTS (SELECT FROM bookings WHERE id = NEW.booking_id AND recipient LIKE %s)", true}
}

// BookingCancel rejects the cancellation of one booking, whoever its recipient is.
func BookingCancel(booking string) RejectedChange {
	return RejectedChange{on: "INSERT ON cancelled_bookings", row: "NEW.booking_id = " + literal(booking)}
}

// RequestCancel rejects the cancellation of one request, whoever its recipient is.
func RequestCancel(key string) RejectedChange {
	return RejectedChange{on: "INSERT ON notification_requests", row: "NEW.digest IS NULL AND NEW.dedupe_key = " + literal(requestKey(key))}
}

// literal is safe also inside the body of a function.
func literal(text string) string {
	return fmt.Sprintf("convert_from(decode('%x', 'hex'), 'UTF8')", text)
}

// The sequence counts the rejections: no rollback takes its numbers back.
const (
	damageSQL = `
CREATE SEQUENCE IF NOT EXISTS %[1]s;
CREATE OR REPLACE FUNCTION %[1]s() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF %[2]s THEN PERFORM nextval('%[1]s'); RAISE 'index %[1]s is corrupted'; END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER %[1]s BEFORE %[3]s FOR EACH ROW EXECUTE FUNCTION %[1]s()`
	// Dropping the trigger would lock the table.
	repairSQL     = `CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`
	rejectionsSQL = `SELECT CASE WHEN is_called THEN last_value ELSE 0 END FROM %s`
	alertedSQL    = `SELECT count(*) FROM alerts WHERE kind = 'message-failed' AND strpos(details, $1) > 0`
	undecidedSQL  = `SELECT count(*) FROM parked_events WHERE decided_at IS NULL AND strpos(reason, $1) > 0`
)

var faultID = regexp.MustCompile(`^[a-z][a-z0-9-]{0,50}$`)

// Damage affects the recipients whose address begins with id and a hyphen. It may be repeated.
func (d Desk) Damage(ctx context.Context, id string, change RejectedChange) (Damage, error) {
	if !faultID.MatchString(id) {
		return Damage{}, fmt.Errorf("damage: the id %q must match %v", id, faultID)
	}
	if change.ofBookings {
		d = d.Bookings()
	}
	damage := Damage{d, strings.ReplaceAll(id, "-", "_")}
	_, err := d.db.Exec(ctx, fmt.Sprintf(damageSQL, damage.name, strings.ReplaceAll(change.row, "%s", "'"+id+"-%'"), change.on))
	return damage, err
}

// Reason is a part of the error with which Postgres rejects.
func (d Damage) Reason() string { return d.name + " is corrupted" }

// Repair may be repeated.
func (d Damage) Repair(ctx context.Context) error {
	_, err := d.Desk.db.Exec(ctx, fmt.Sprintf(repairSQL, d.name))
	return err
}

// Rejections is how many statements have failed.
func (d Damage) Rejections(ctx context.Context) (int, error) {
	return d.count(ctx, fmt.Sprintf(rejectionsSQL, d.name))
}

// Alerts is how many alerts say that a worker has put such an email aside.
func (d Damage) Alerts(ctx context.Context) (int, error) { return d.count(ctx, alertedSQL, d.Reason()) }

// Parked is how many events wait for an operator because of it.
func (d Damage) Parked(ctx context.Context) (int, error) {
	return d.count(ctx, undecidedSQL, d.Reason())
}

func (d Damage) count(ctx context.Context, sql string, args ...any) (int, error) {
	n, err := query(ctx, d.Desk.db, "damaged rows", sql, pgx.RowTo[int], args...)
	if err != nil {
		return 0, err
	}
	return n[0], nil
}
