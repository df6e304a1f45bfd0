package verify

import "mailproof/harness/evidence"

// Columns names the tables and columns that the checks read in the write-ahead log. The checks
// know nothing else about a schema. An empty name means that the system has no such column, and
// skips the checks that need it.
type Columns struct {
	Mails  MailColumns
	Outbox string // table of the outbox, schema-qualified
	// OutboxEvent and OutboxPublished are its columns with the event's id and the
	// time at which it was marked as published.
	OutboxEvent, OutboxPublished string
	Orders                       OrderColumns
}

// MailColumns are those of the table with one row per email.
type MailColumns struct {
	Table         string // schema-qualified
	ID, Key       string
	Status        string
	Attempts      string
	Limit         string
	Token         string
	LockedUntil   string
	NextAttemptAt string
	ExpiresAt     string
	CancelAsked   string
	Recoveries    string // how often the sweeper has taken care of the row
	SentAt        string // when the email was accepted
	PublishedAt   string // when the broker had confirmed its message, at the latest
}

// OrderColumns are those of the orders that emails are about.
type OrderColumns struct {
	Table, ID, Status string
	// Confirmed is the status that an email must follow.
	Confirmed string
	// Generation counts the reopenings, from 1.
	Generation string
}

// Monolith is the name of monolithd in [evidence.ParamSystem].
const Monolith = "monolith"

// ColumnsOf returns the columns of the system that a history is about.
func ColumnsOf(h *evidence.History) Columns {
	c := DefaultColumns()
	if h.Meta != nil && h.Meta.Params[evidence.ParamSystem] == Monolith {
		// The row of an email is written in the order's transaction, as an outbox row is.
		c.Outbox, c.OutboxEvent, c.OutboxPublished = c.Mails.Table, "", ""
		c.Orders.Table, c.Orders.Confirmed, c.Orders.Generation = "public.orders", "PLACED", ""
	}
	return c
}

// DefaultColumns are those of mailproof's own system.
func DefaultColumns() Columns {
	return Columns{
		Mails: MailColumns{
			Table: "public.notifications", ID: "id", Key: "dedupe_key", Status: "status", Attempts: "attempts",
			Limit: "attempt_limit", Token: "token", LockedUntil: "locked_until", NextAttemptAt: "next_attempt_at",
			ExpiresAt: "expires_at", CancelAsked: "cancel_requested", Recoveries: "rescues", SentAt: "sent_at",
			PublishedAt: "published_at",
		},
		Outbox: "public.outbox", OutboxEvent: "event_id", OutboxPublished: "published_at",
		Orders: OrderColumns{Table: "public.bookings", ID: "id", Status: "status", Confirmed: "CONFIRMED", Generation: "generation"},
	}
}
