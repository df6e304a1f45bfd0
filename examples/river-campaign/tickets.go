package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/wneessen/go-mail"
)

// bookingsTable has the columns of bookingd's table that an email needs.
const bookingsTable = `CREATE TABLE IF NOT EXISTS bookings (
    id text PRIMARY KEY, status text NOT NULL, recipient text NOT NULL, name text NOT NULL, locale text NOT NULL,
    event text NOT NULL, seats text[] NOT NULL, amount text NOT NULL, currency text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now(), updated_at timestamptz NOT NULL DEFAULT now()
) WITH (fillfactor = 80)`

// ticket is the job of one confirmation email.
type ticket struct {
	BookingID, To, Name, Locale, Event, Price string
	Seats                                     []string
}

func (ticket) Kind() string { return "ticket" }

// confirm is bookingd's transaction, with a job in place of the outbox row.
func confirm(pool *pgxpool.Pool, client *river.Client[pgx.Tx]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		t := ticket{BookingID: r.PathValue("id")}
		err := commitTicket(r.Context(), pool, client, &t)
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			http.NotFound(w, r)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			_ = json.NewEncoder(w).Encode(t) // fails only if the client is gone
		}
	}
}

// commitTicket needs three round trips, as bookingd does. River cannot queue its insert in a batch.
func commitTicket(ctx context.Context, pool *pgxpool.Pool, client *river.Client[pgx.Tx], t *ticket) error {
	var status string
	var batch pgx.Batch
	batch.BeginTx(pgx.TxOptions{})
	batch.Queue(`SELECT status, recipient, name, locale, event, amount || ' ' || currency, seats
		FROM bookings WHERE id = $1 FOR UPDATE`, t.BookingID).QueryRow(func(row pgx.Row) error {
		return row.Scan(&status, &t.To, &t.Name, &t.Locale, &t.Event, &t.Price, &t.Seats)
	})
	batch.Queue(`UPDATE bookings SET status = 'CONFIRMED', updated_at = now() WHERE id = $1 AND status = 'NEW'`, t.BookingID)
	results := pool.SendBatch(ctx, &batch)
	tx := results.Tx()
	defer func() { _ = tx.Rollback(ctx) }() // does nothing after a commit
	if err := results.Close(); err != nil || status != "NEW" {
		return err
	}
	if _, err := client.InsertTx(ctx, tx, *t, nil); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

func (s *Sender) sendTicket(ctx context.Context, job *river.Job[ticket]) error {
	t := job.Args
	m, err := s.composeTicket("ticket:"+t.BookingID, t.To, t.Locale, t)
	if err != nil {
		return river.JobCancel(err)
	}
	return s.send(ctx, m)
}

func (s *Sender) composeTicket(key, to, locale string, fields any) (*mail.Msg, error) {
	m := mail.NewMsg()
	name := "ticket-confirmed." + language(locale)
	var subject strings.Builder
	err := errors.Join(
		m.From("tickets@example.test"), m.To(to), s.text[name].ExecuteTemplate(&subject, "subject", fields),
		m.SetBodyTextTemplate(s.text[name].Lookup("body"), fields), m.AddAlternativeHTMLTemplate(s.html[name], fields),
	)
	m.Subject(subject.String())
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetGenHeader("X-Dedupe-Key", key)
	return m, err
}
