package amqp

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"mailproof/system/platform/retry"
	"mailproof/system/platform/tcp"
)

const (
	dialTimeout      = 5 * time.Second  // one TCP connect
	handshakeTimeout = 10 * time.Second // TLS and AMQP until the connection is open
	setupTimeout     = 30 * time.Second // channel, confirm or qos, and Setup: declaring a quorum queue takes an election
	closeTimeout     = 2 * time.Second  // an orderly close; then the socket is closed
	// writeTimeout ends a write into a socket that nobody reads: amqp091-go's
	// writes take no context, and heartbeats from the broker keep such a
	// connection alive.
	writeTimeout = 30 * time.Second

	// healthyAfter is how long a session must have lived to count as working.
	// After a shorter one the pause grows: a broker that accepts the connection and
	// closes the channel at once must not be called in a loop.
	healthyAfter = 5 * time.Second
)

var reconnect = retry.Backoff{First: 100 * time.Millisecond, Max: 3 * time.Second}

// repeat runs one session after the other until ctx ends.
func repeat(ctx context.Context, session func()) {
	for failures := 1; ctx.Err() == nil; failures++ {
		began := time.Now()
		session()
		if time.Since(began) > healthyAfter {
			failures = 1
		}
		_ = retry.Sleep(ctx, reconnect.After(failures)) // the loop sees the end of ctx
	}
}

// Connection is an open connection and the socket beneath it.
type Connection struct {
	*amqp091.Connection
	sock   *socket
	closed chan *amqp091.Error // one value at most, then closed
	node   int                 // index of its URL

	answers chan struct{} // see [watcher]
	blocked atomic.Bool
	probes  atomic.Int32 // in progress
}

// Dial connects to one of the nodes, for a task that needs no [Publisher] or
// [Consumer]. name is shown by RabbitMQ's tools. The connection ends if its node is cut
// off, provided that [ProbeQueue] exists.
func Dial(ctx context.Context, urls []string, name string) (*Connection, error) {
	d, err := newDialer(Config{URLs: urls, Name: name, ProbeQueue: ProbeQueue}.withDefaults())
	if err != nil {
		return nil, err
	}
	d.declares = false
	return d.dial(ctx)
}

// Close closes the connection, and after 2 s without an answer its socket. RabbitMQ
// has handled the acks that were sent before it when the error is nil.
func (c *Connection) Close() error {
	hard := time.AfterFunc(closeTimeout, func() { _ = c.sock.Close() })
	defer hard.Stop()
	err := c.Connection.Close()
	_ = c.sock.Close()
	return err
}

// drop ends a connection that has carried nothing, and does not wait.
func (c *Connection) drop() {
	if c.Connection != nil {
		go func() { _ = c.Close() }()
	}
}

// dialer connects to one of several nodes.
type dialer struct {
	cfg      Config
	states   *states
	declares bool // a missing probe queue
	next     int  // index of the URL to try
	// spare is the connection that showed that the last one's node was cut off.
	spare atomic.Pointer[Connection]
}

func newDialer(cfg Config) (*dialer, error) {
	if len(cfg.URLs) == 0 {
		return nil, errors.New("amqp: no URL is configured")
	}
	for i, u := range cfg.URLs {
		if _, err := amqp091.ParseURI(u); err != nil {
			// The parser's error would quote the password.
			return nil, fmt.Errorf("amqp: URL %d of %d is not amqp://USER:PASSWORD@HOST:PORT/VHOST; percent-encode special characters", i+1, len(cfg.URLs))
		}
	}
	return &dialer{cfg: cfg, states: &states{cfg: cfg}, declares: true, next: rand.IntN(len(cfg.URLs))}, nil
}

// dial returns a connection, which ends if its node is cut off.
func (d *dialer) dial(ctx context.Context) (conn *Connection, err error) {
	if conn = d.spare.Swap(nil); conn == nil || conn.IsClosed() {
		if conn, err = d.dialAny(ctx); err != nil {
			return nil, err
		}
	}
	d.next = (conn.node + 1) % len(d.cfg.URLs)
	if d.cfg.ProbeQueue != "" {
		go d.watch(conn)
	}
	return conn, nil
}

// dialAny tries each URL once, from the one after the last that was used, and
// returns the first connection. The URL's password is in no error.
func (d *dialer) dialAny(ctx context.Context) (*Connection, error) {
	var errs []error
	for i := range d.cfg.URLs {
		node := (d.next + i) % len(d.cfg.URLs)
		c, err := d.dialOne(ctx, node)
		if err == nil {
			return c, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		errs = append(errs, fmt.Errorf("%s: %w", hostOf(d.cfg.URLs[node]), err))
	}
	return nil, errors.Join(errs...)
}

func (d *dialer) dialOne(ctx context.Context, node int) (*Connection, error) {
	c := &Connection{node: node, answers: make(chan struct{}, 1)}
	stop := func() {}
	defer func() { stop() }()
	props := amqp091.NewConnectionProperties()
	props.SetClientConnectionName(d.cfg.Name)
	conn, err := amqp091.DialConfig(d.cfg.URLs[node], amqp091.Config{
		Heartbeat:  d.cfg.Heartbeat,
		Properties: props,
		Dial: func(network, addr string) (net.Conn, error) {
			sock, err := tcp.Dial(ctx, network, addr, dialTimeout)
			if err != nil {
				return nil, err
			}
			c.sock = &socket{Conn: sock}
			// A deadline on the socket would not do: amqp091-go renews it at each heartbeat.
			_, stop = c.sock.closeAfter(ctx, handshakeTimeout)
			return c.sock, nil
		},
	})
	if err != nil {
		if c.sock != nil {
			_ = c.sock.Close()
			err = c.sock.causeOr(err) // amqp091-go reports a timeout as a wrong password or a missing permission
		}
		return nil, err
	}
	c.Connection = conn
	c.closed = conn.NotifyClose(make(chan *amqp091.Error, 1))
	return c, nil
}

// Within runs f, which calls the connection. amqp091-go's calls take no context:
// they end because the socket is closed when ctx ends or d has passed.
func (c *Connection) Within(ctx context.Context, d time.Duration, f func(ctx context.Context) error) error {
	ctx, stop := c.sock.closeAfter(ctx, d)
	defer stop()
	err := f(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w (%w)", ctx.Err(), err)
	}
	return err
}

func hostOf(u string) string {
	parsed, err := url.Parse(u)
	if err != nil {
		return "amqp"
	}
	return parsed.Host
}
