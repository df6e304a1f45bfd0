// Package infra starts, kills, pauses, isolates and stops the infrastructure of a
// notification system: real Postgres, a RabbitMQ cluster of three nodes, and Kafka.
//
// A [Provider] starts the servers as plain processes or in containers; both return
// the same small set of interfaces and pass one conformance suite (package
// infratest).
//
// Package infra knows nothing of the system under test, of its queues or its
// tables, and must import neither system/ nor harness/targets/.
package infra

import (
	"context"

	"mailproof/harness/infra/guardian"
)

// Provider starts the infrastructure.
type Provider interface {
	// Name is "processes" or "containers".
	Name() string
	// Start starts every server of spec in parallel and returns when each of them
	// answers. On an error nothing is left running.
	Start(ctx context.Context, spec Spec) (Stack, error)
}

// Spec says what to start and where to keep it.
type Spec struct {
	// LogDir receives one log per node and outlives the stack.
	LogDir string
	// Progress, if set, receives the state of each starting server, from several goroutines.
	Progress func(server, state string)
	// Which servers; all false means all of them.
	Postgres, RabbitMQ, Kafka bool
	// RabbitNodes is the size of the cluster; 0 means 3.
	RabbitNodes int
	// PostgresEnv is added to the environment of Postgres, if it runs as a process.
	PostgresEnv []string
	// KafkaJoinDelay keeps Kafka's default delay of 3 s for the first join of an empty group. Otherwise there is none.
	KafkaJoinDelay bool
}

// Stack is the running infrastructure. A server that Spec left out is nil.
type Stack interface {
	Postgres() Postgres
	RabbitMQ() RabbitMQ
	Kafka() Kafka
	// Nodes of all servers.
	Nodes() []Node
	Versions() Versions
	// Guardian starts processes that end with the stack, even when the caller is
	// killed with SIGKILL.
	Guardian() *guardian.Guardian
	// Restore makes every server work again, whatever was done to it: it starts what
	// was killed, resumes what was paused, rejoins what was isolated, ends alarms. It
	// returns when each node answers.
	Restore(ctx context.Context) error
	// Stop ends every node, waits for it and removes the data. It is safe to
	// call twice.
	Stop(ctx context.Context) error
}

// Versions is what each server said of itself; empty when it was not started.
type Versions struct {
	Postgres string `json:"postgres"`
	RabbitMQ string `json:"rabbitmq"`
	Kafka    string `json:"kafka"`
	Provider string `json:"provider"`
	// KafkaKind is "apache", or "kfake" in a run of the first release that used its stand-in.
	KafkaKind string `json:"kafka_kind,omitempty"`
}

// Node is one server process that faults act on.
type Node interface {
	Name() string
	PID() int
	Log() string // path of the node's log
	// Kill ends it at once (SIGKILL) and returns when it is gone.
	Kill(ctx context.Context) error
	// Pause stops it from running (SIGSTOP) without closing a connection.
	Pause(ctx context.Context) error
	// Resume lets a paused node run again (SIGCONT).
	Resume(ctx context.Context) error
	// Restart starts a killed node, or stops a running one first, on the same
	// data and ports; it returns when the node answers.
	Restart(ctx context.Context) error
	// Running reports whether the process exists.
	Running() bool
}

// Postgres is a server with wal_level=logical.
type Postgres interface {
	Node
	// URL of a database, for a superuser.
	URL(database string) string
	CreateDatabase(ctx context.Context, name string) error
}

// RabbitMQ is a cluster.
type RabbitMQ interface {
	Nodes() []Node
	// URLs of a virtual host, one per node; "" is the default virtual host.
	URLs(vhost string) []string
	// CreateVhost makes virtual hosts that the user of URLs may use. To make many at
	// once costs little more than to make one.
	CreateVhost(ctx context.Context, names ...string) error
	// DeleteVhost deletes a virtual host with its queues.
	DeleteVhost(ctx context.Context, name string) error
	// Queues lists the queues of a virtual host as the broker's own tool does.
	Queues(ctx context.Context, vhost string) ([]Queue, error)
	// Leader is the node that leads a quorum queue.
	Leader(ctx context.Context, vhost, queue string) (Node, error)
	// Publishers are the nodes that have a member of a quorum queue, and an open channel that has published to it.
	Publishers(ctx context.Context, vhost, queue string) ([]Node, error)
	// MoveLeader makes node to the leader of a quorum queue, and waits for that. Consumers and
	// publishers keep their connections.
	MoveLeader(ctx context.Context, vhost, queue string, to Node) error

	// CutOff isolates a node from all its peers at once, in both directions. The clients' network
	// is not affected. It returns when the node has paused itself (pause_minority). From RabbitMQ 4.2
	// on the node keeps its clients, and it returns when the node has no peer. Only one node
	// at a time can be cut off.
	CutOff(ctx context.Context, n Node) error
	// Rejoin undoes CutOff and returns when every node serves and sees every
	// other. It is no error if none was cut off. Every node must run.
	Rejoin(ctx context.Context) error

	// Alarm raises or ends a node's memory alarm. During an alarm the whole cluster blocks
	// publishers, and still serves consumers.
	Alarm(ctx context.Context, n Node, on bool) error
	// CancelConsumers makes the broker send basic.cancel to every consumer of a quorum queue, as if
	// the queue were deleted. It returns the number of channels.
	CancelConsumers(ctx context.Context, vhost, queue string) (int, error)
	// TimeOutConsumers ends the time that consumers of a queue have for an ack
	// (consumer_timeout): the broker closes each channel that holds a message. It
	// returns how many were closed. Channels that are opened later have the
	// configured time. From RabbitMQ 4.3 on, the error is [errors.ErrUnsupported].
	TimeOutConsumers(ctx context.Context, vhost, queue string) (int, error)
}

// Queue is one line of "rabbitmqctl list_queues".
type Queue struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"` // quorum, classic, stream
	Leader   string   `json:"leader"`
	Members  []string `json:"members"`
	Online   []string `json:"online"`
	Messages int      `json:"messages"`
	Ready    int      `json:"messages_ready"`
	Unacked  int      `json:"messages_unacknowledged"`
	// These are arguments with which the queue was declared; "" means that it has none.
	DeadLetterExchange string `json:"x-dead-letter-exchange,omitempty"`
	DeadLetterStrategy string `json:"x-dead-letter-strategy,omitempty"`
	Overflow           string `json:"x-overflow,omitempty"`
}

// Kafka is one broker that is its own controller.
type Kafka interface {
	Node
	Brokers() []string
	// CreateTopic makes a topic; an existing one of the same name is an error.
	CreateTopic(ctx context.Context, name string, partitions int) error
}
