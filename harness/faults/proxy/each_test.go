package proxy_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/proxy"
)

// errorsUntilDone repeats work on new connections, and returns how often it failed.
func errorsUntilDone(t *testing.T, url string, work func(*pgx.Conn) error) (n int) {
	for ; work(connect(t, url)) != nil; n++ {
		require.Less(t, n, 10)
	}
	return n
}

func TestEachStatementFailsOnce(t *testing.T) {
	p, through, past := start(t)
	end := p.BreakEach(false)
	next := 0
	insert := func(conn *pgx.Conn) error {
		next++
		_, err := conn.Exec(t.Context(), "INSERT INTO kept VALUES ($1)", next)
		return err
	}
	require.Equal(t, 2, errorsUntilDone(t, through, insert), "when it is prepared, and when it is run")
	require.Equal(t, 1, count(t, past), "Postgres got none of those")
	require.Zero(t, errorsUntilDone(t, through, insert))
	require.Equal(t, 2, errorsUntilDone(t, through+"&application_name=other", insert))
	require.Equal(t, 4, end())
	require.Equal(t, 3, count(t, through), "a new statement passes afterwards")
}

func TestEachKindOfTransactionLosesItsAnswerOnce(t *testing.T) {
	p, through, past := start(t)
	end := p.BreakEach(true)
	for _, statement := range []string{"INSERT INTO kept SELECT count(*) FROM kept", "INSERT INTO kept SELECT max(n) + 1 FROM kept"} {
		require.Equal(t, 1, errorsUntilDone(t, through, func(conn *pgx.Conn) error {
			return pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
				_, err := tx.Exec(t.Context(), statement)
				return err
			})
		}))
	}
	require.Equal(t, 2, end())
	require.Equal(t, 4, count(t, past), "those without an answer were committed too")
}

func TestEachMethodFailsOnce(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, listener.Close()) }()
	p, err := proxy.Start(proxy.RabbitMQ, listener.Addr().String())
	require.NoError(t, err)
	defer func() { require.NoError(t, p.Close()) }()
	through, _ := p.Addr(listener.Addr().String())
	arrives := func(method []byte) bool {
		client, err := net.Dial("tcp", through)
		require.NoError(t, err)
		defer func() { _ = client.Close() }()
		server, err := listener.Accept()
		require.NoError(t, err)
		defer func() { _ = server.Close() }()
		require.NoError(t, server.SetDeadline(time.Now().Add(time.Minute)))
		method = append([]byte(protocolHead), method...)
		_, err = client.Write(method)
		require.NoError(t, err)
		_, err = io.ReadFull(server, make([]byte, len(method)))
		return err == nil
	}
	end := p.BreakEach(false)
	open, consume, publish := frame(10, 40), frame(60, 20), frame(60, 40)
	require.Equal(t, []bool{true, false, true, false, true}, []bool{arrives(open), arrives(consume), arrives(consume), arrives(publish), arrives(publish)})
	require.Equal(t, 2, end())
}
