package outbox

import (
	"context"
	"maps"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
)

// TRAP-2-9: through a transaction pooler no session is opened, so that nobody believes to hold a
// lock that lives in somebody else's session.
func TestNoSessionThroughAPooler(t *testing.T) {
	t.Parallel()
	for name, lastFirst := range map[string]bool{"the last idle session is used first": true, "sessions are used in turn": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			through := (&pooler{shares: true, lastFirst: lastFirst}).start(t, servers.EmptyDatabase(t))
			cfg := fast(through, "127.0.0.1:1", "a").withDefaults()
			_, err := openSession(t.Context(), &cfg)
			require.ErrorIs(t, err, errPooled)
			require.ErrorIs(t, Migrate(t.Context(), through), pgsession.ErrShared)
			require.Equal(t, "0", statementTimeout(t, through), "other clients would get it")
		})
	}
}

// PgBouncer in session mode and Neon's proxy invent the process id too, and pass no settings on.
func TestProxyThatKeepsSessionsIsUsed(t *testing.T) {
	t.Parallel()
	through := (&pooler{}).start(t, servers.EmptyDatabase(t))
	require.NoError(t, Migrate(t.Context(), through))
	cfg := fast(through, "127.0.0.1:1", "a").withDefaults()
	s, err := openSession(t.Context(), &cfg)
	require.NoError(t, err)
	defer s.close()
	var idle time.Duration
	require.NoError(t, s.conn.QueryRow(t.Context(), `SELECT current_setting('idle_session_timeout')::interval`).Scan(&idle))
	require.Equal(t, cfg.SessionTimeout, idle)
	require.Equal(t, "7s", statementTimeout(t, through))
}

func statementTimeout(t *testing.T, url string) (limit string) {
	pool, err := pgsession.Pool(t.Context(), url+"&default_query_exec_mode=simple_protocol", "test", 1, 7*time.Second)
	require.NoError(t, err)
	defer pool.Close()
	require.NoError(t, pool.QueryRow(t.Context(), `SHOW statement_timeout`).Scan(&limit))
	return limit
}

// pooler greets clients itself, and drops their parameters. If it shares sessions, a client
// has one only during a transaction.
type pooler struct {
	shares, lastFirst bool

	mu   sync.Mutex
	idle []*pgconn.HijackedConn
}

func (p *pooler) start(t *testing.T, database string) (through string) {
	t.Helper()
	for range 4 {
		conn, err := pgconn.Connect(t.Context(), database)
		require.NoError(t, err)
		server, err := conn.Hijack()
		require.NoError(t, err)
		t.Cleanup(func() { _ = server.Conn.Close() })
		p.give(server)
	}
	parameters := maps.Clone(p.idle[0].ParameterStatuses)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go p.serve(client, database, parameters)
		}
	}()
	u, err := url.Parse(database)
	require.NoError(t, err)
	u.Host, u.RawQuery = l.Addr().String(), "sslmode=disable"
	return u.String()
}

func (p *pooler) give(server *pgconn.HijackedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, server)
}

func (p *pooler) take(database string) (server *pgconn.HijackedConn, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch last := len(p.idle) - 1; {
	case last < 0:
		conn, err := pgconn.Connect(context.Background(), database)
		if err != nil {
			return nil, err
		}
		return conn.Hijack()
	case p.lastFirst:
		server, p.idle = p.idle[last], p.idle[:last]
	default:
		server, p.idle = p.idle[0], p.idle[1:]
	}
	return server, nil
}

func (p *pooler) serve(conn net.Conn, database string, parameters map[string]string) {
	defer func() { _ = conn.Close() }()
	client := pgproto3.NewBackend(conn, conn)
	if _, err := client.ReceiveStartupMessage(); err != nil {
		return
	}
	client.Send(&pgproto3.AuthenticationOk{})
	for name, value := range parameters {
		client.Send(&pgproto3.ParameterStatus{Name: name, Value: value})
	}
	client.Send(&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: make([]byte, 4)})
	client.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	var server *pgconn.HijackedConn
	for client.Flush() == nil {
		m, err := client.Receive()
		if _, leaves := m.(*pgproto3.Terminate); leaves || err != nil {
			break
		}
		if server == nil {
			if server, err = p.take(database); err != nil {
				break
			}
		}
		server.Frontend.Send(m)
		switch m.(type) {
		case *pgproto3.Query, *pgproto3.Sync:
			if passAnswer(server.Frontend, client) == 'I' && p.shares {
				p.give(server)
				server = nil
			}
		}
	}
	if server != nil {
		_ = server.Conn.Close()
	}
}

// passAnswer returns the state of the transaction after the answer.
func passAnswer(server *pgproto3.Frontend, client *pgproto3.Backend) byte {
	for err := server.Flush(); err == nil; {
		var m pgproto3.BackendMessage
		if m, err = server.Receive(); err == nil {
			client.Send(m)
		}
		if ready, ok := m.(*pgproto3.ReadyForQuery); ok {
			return ready.TxStatus
		}
	}
	return 0
}
