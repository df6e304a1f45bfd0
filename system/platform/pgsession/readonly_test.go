package pgsession

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
)

// pooler greets with one value, whatever its server responds.
type pooler struct {
	greeting   string
	response   atomic.Value
	statements atomic.Int32
}

func (p *pooler) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	backend := pgproto3.NewBackend(conn, conn)
	_, _ = backend.ReceiveStartupMessage() // the client reports a failure
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ParameterStatus{Name: "in_hot_standby", Value: p.greeting})
	for {
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = backend.Flush()
		message, _ := backend.Receive()
		if _, ok := message.(*pgproto3.Query); !ok {
			return
		}
		p.statements.Add(1)
		backend.Send(&pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, 1)})
		backend.Send(&pgproto3.DataRow{Values: [][]byte{[]byte(p.response.Load().(string))}})
		backend.Send(&pgproto3.CommandComplete{CommandTag: []byte("SHOW")})
	}
}

func (p *pooler) connect(t *testing.T) *pgconn.PgConn {
	config, err := pgconn.ParseConfig("postgres://shop@127.0.0.1/shop?sslmode=disable")
	require.NoError(t, err)
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go p.serve(server)
		return client, nil
	}
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func TestTheResponseDecidesAndNotTheGreeting(t *testing.T) {
	want := map[string]error{"on": ErrReadOnly, "off": nil}
	for greeting, opposite := range map[string]string{"on": "off", "off": "on"} {
		synctest.Test(t, func(t *testing.T) {
			p := &pooler{greeting: greeting}
			p.response.Store(opposite)
			conn := p.connect(t)
			for range 3 {
				require.Equal(t, want[opposite], CheckWritable(t.Context(), conn))
			}
			require.EqualValues(t, 1, p.statements.Load())

			p.response.Store(greeting)
			time.Sleep(maxResponseAge)
			require.Equal(t, want[greeting], CheckWritable(t.Context(), conn), "no parameter shows this change")
		})
	}
}
