// Package readerwatch is the services' view of the reader of Postfix's log. It exports the reader's health, raises
// log-reader-failing, and raises each mail-unknown that has waited for the reader in vain.
//
// It keeps no state outside the database, so any number of processes may watch, and a restart loses no alert. In a
// shop that has never had a reader, it exports and raises nothing.
package readerwatch

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
)

const (
	// Interval is the time between two rounds.
	Interval = 5 * time.Second
	// batchSize is how many alerts one statement raises.
	batchSize = 500
	// subject names the reader in its alert.
	subject = "postfix"
)

// Watch is one process's view of the reader.
type Watch struct {
	DB      *pgxpool.Pool
	Store   *delivery.Store
	Raise   func(context.Context, ...alerts.Alert) error
	Gauges  Gauges
	Timeout time.Duration // of a round
}

// reader is the row of table log_reader at one check.
type reader struct {
	HeartbeatAge time.Duration
	FindsEmails  bool      // at the time of the last heartbeat
	HealthyUntil time.Time // or the first heartbeat, if no reader has been healthy since
	Failing      bool
	Retired      bool
}

// incident names the failure that has begun, or would begin, after the reader's last healthy heartbeat.
func (r reader) incident() string { return strconv.FormatInt(r.HealthyUntil.UnixMicro(), 10) }

func (r reader) alert() alerts.Alert {
	const runningWithin = 30 * time.Second
	detail := fmt.Sprintf("The reader of Postfix's log has stored no heartbeat for %s", r.HeartbeatAge.Round(time.Second))
	if r.HeartbeatAge < runningWithin {
		detail = "The reader of Postfix's log runs, but has not found the recently sent emails in its log for a minute"
	}
	return alerts.Alert{Kind: alerts.LogReaderFailing, Subject: subject, Occurrence: r.incident(), Detail: detail}
}

// Round checks the reader once.
func (w Watch) Round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	rows, _ := w.DB.Query(ctx, sqlCheck) // the next line returns its error
	r, err := pgx.CollectOneRow(rows, pgx.RowToStructByPos[reader])
	if errors.Is(err, pgx.ErrNoRows) {
		w.Gauges.remove()
		return nil
	}
	if err != nil {
		w.Gauges.remove()
		return fmt.Errorf("check the log reader: %w", err)
	}
	isAlertOpen, err := w.updateAlert(ctx, r)
	if err != nil || r.Retired {
		w.Gauges.remove()
	} else {
		w.Gauges.set(r, isAlertOpen)
	}
	return errors.Join(err, w.raiseUnknown(ctx))
}

// updateAlert raises or resolves the alert about the reader, and reports whether the alert is then open.
func (w Watch) updateAlert(ctx context.Context, r reader) (isOpen bool, err error) {
	if r.Failing {
		if err := w.Raise(ctx, r.alert()); err != nil {
			return false, err
		}
	}
	if err := w.DB.QueryRow(ctx, sqlResolve, r.incident(), r.Retired).Scan(&isOpen); err != nil {
		return false, fmt.Errorf("resolve the alert %s: %w", alerts.LogReaderFailing, err)
	}
	return isOpen, nil
}

// raiseUnknown raises the alerts of the UNKNOWN emails that no longer wait for the reader.
func (w Watch) raiseUnknown(ctx context.Context) error {
	for {
		rows, _ := w.DB.Query(ctx, sqlUnalerted, batchSize) // the next line returns its error
		ids, err := pgx.CollectRows(rows, pgx.RowTo[uuid.UUID])
		if err != nil {
			return fmt.Errorf("find the UNKNOWN emails without an alert: %w", err)
		}
		if len(ids) == 0 {
			return nil
		}
		emails, err := w.Store.Rows().ByIDs(ctx, ids)
		if err != nil {
			return err
		}
		var due []alerts.Alert
		for _, email := range emails {
			if email.Status == delivery.Unknown {
				due = append(due, dlq.Alert(alerts.MailUnknown, email))
			}
		}
		if err := w.Raise(ctx, due...); err != nil || len(ids) < batchSize {
			return err
		}
	}
}
