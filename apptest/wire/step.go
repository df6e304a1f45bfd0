// Package wire stands between an application and its database or queue, reads the protocol, and
// tells its caller of each step: a request that may change something which outlasts the
// connection. The caller can hold a step before the server gets it or before the client sees the
// reply, make it fail, or lose its reply.
//
// Unless the caller breaks a step, every byte passes unchanged and in order. The one exception is
// the address that Kafka gives for its broker, which becomes the proxy's. What the proxy cannot
// read passes too, and is reported as unseen. The memory of a connection is bounded.
//
// It must not import system/.
package wire

import (
	"context"
	"net/netip"
	"time"
)

// Protocol is what a server speaks. Its value is the name of the service in mailproof.yaml.
type Protocol string

// The protocols that the proxy reads.
const (
	Postgres Protocol = "postgres"
	MySQL    Protocol = "mysql"
	Redis    Protocol = "redis"
	RabbitMQ Protocol = "rabbitmq"
	Kafka    Protocol = "kafka"
	// Other is any other one. Its connections pass unread, and can still be cut.
	Other Protocol = "other"
)

// Conn is one connection of a client.
type Conn struct {
	ID uint64 // unique within its proxy
	// Client and Proxy are the two ends of the client's socket.
	Client, Proxy netip.AddrPort
}

// Effect is what the server's reply says about a step.
type Effect string

// The effects of a step.
const (
	Changed   Effect = "changed"
	Unchanged Effect = "unchanged" // no row matched, the queue was empty
	// Unknown is the effect of a script or a function: it ran, and its reply does not show what it did.
	Unknown    Effect = "unknown"
	Refused    Effect = "refused"    // the server answered with an error
	Unanswered Effect = "unanswered" // the server got the request, and the connection ended before the reply
	NotSent    Effect = "not sent"   // the server did not get the request
)

// Step is a request that may change something. A write within a transaction is no step: its
// COMMIT or EXEC is.
type Step struct {
	ID       uint64 // unique within its proxy
	Protocol Protocol
	Conn     Conn
	// Name has no values in it, and is the same in every hook: "COMMIT", "UPDATE orders",
	// "Redis LPUSH".
	Name string
	// Target is the key, queue or topic, with * for ids, and Task the name of the job that the step carries.
	// Of a step that [Step.Takes], only the reply tells them.
	Target, Task string
	// Job is set if the step may put a job into a queue, or take or finish one.
	Job bool
	// Writes name what a transaction or a batch holds, each once: "INSERT orders". A write is left
	// out as soon as its reply shows that it changed nothing.
	Writes []string
	// SQL is the statement, or the writes of a COMMIT: shortened, and with ? for each string.
	SQL string
	// About is the first comment of a Redis script.
	About string
	// Data is the beginning of what the step carries, at most [MaxData] bytes, as on the wire: the
	// requests of its transaction, the reply, the message that it acknowledges. Do not change it.
	Data []byte
	// Takes is set for a request for work, such as BRPOP. It may be sent long before there is any.
	Takes bool
	// NoReply is set when the client does not wait for the server (basic.ack, a publish without
	// confirms): the process goes on while a hook holds the step, and its effect is Changed as soon
	// as it is sent.
	NoReply bool
	// Refusable is set for a message that [Reject] lets its broker refuse: a publish with confirms or a Produce with
	// acks, of which the broker has got nothing yet.
	Refusable bool

	Asked, Answered time.Time // when the proxy read the request, and the reply
	Effect          Effect    // empty in Before
	// Empty is set when the reply holds nothing but null, zero or no rows, as that to polling does.
	Empty bool

	// Pipelined is set in After if earlier replies have not gone on, so that Cut loses them too: see [Hooks.HoldPipelines].
	Pipelined bool

	// Shape is set only for [Hooks.Statement]. It is equal for statements that differ only in their values.
	Shape string
	// ReadsBeyond are the tables of a query that asks for the rows beyond a value, as with WHERE id > $1. It is set only
	// for [Hooks.Statement]. Do not change it.
	ReadsBeyond []string

	// Of a statement of SQL: its batch, where it begins in its request, and whether it ends a transaction.
	batch   *batch
	offset  int
	commits bool
}

// MaxData is the limit of [Step.Data], in bytes.
const MaxData = 16 << 10

// Action is what a hook decides.
type Action int

const (
	// Pass lets the request or the reply go on.
	Pass Action = iota
	// Cut closes the connection. Before a step, the server does not get it; after it, the reply is lost.
	Cut
	// Fail keeps the step from the server and gives the client the protocol's error. Only a
	// connection to Redis stays open; Kafka's client gets no error. After a step it is Cut.
	Fail
	// Reject is Fail with a connection that lives on, as after a timeout or a deadlock. Postgres aborts the
	// transaction, and MySQL undoes only the statement; both roll back a COMMIT. RabbitMQ sends a nack, and
	// Kafka an error. For a broker's step that is not [Step.Refusable], or a request beyond 1 MiB, it is Fail.
	Reject
)

// Hooks are how the caller sees and breaks steps; each may be nil. They are called from many
// goroutines at once. Before and After hold the step, and all behind it on its connection, until
// they return. They must return when ctx ends, which it does when the proxy closes the connection.
type Hooks struct {
	// Opened is called before the first byte of a connection passes.
	Opened func(Conn)
	// Before is called before the server gets a step, so also for polling that will find nothing.
	// After it has killed the client it must return Cut, or the server still gets the step.
	Before func(ctx context.Context, s Step) Action
	// After is called when the server has answered, before the client sees the reply.
	After func(ctx context.Context, s Step) Action
	// Statement is Before for a request that is no step: a read of a table or a key, or a write within a
	// transaction. No other hook is called for it.
	Statement func(ctx context.Context, s Step) Action
	// HoldPipelines is asked at each reply of Redis. If it says true, that reply waits a moment for further ones.
	HoldPipelines func() bool
	// Done is called once for each step, whatever became of it.
	Done func(Step)
	// Result is called for a statement of SQL that has failed, or has changed rows.
	Result func(Result)
	// Unseen says that steps may be missed, and why. It is called once per connection and reason.
	Unseen func(c Conn, why string)
}
