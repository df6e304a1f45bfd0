package pgsession

import (
	"errors"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Disconnected reports that a call ended with its connection. That says nothing about its data, however
// often it happens, and also if another connection works. A timeout is no such error.
func Disconnected(err error) bool {
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return !network.Timeout()
	}
	if server, ok := errors.AsType[*pgconn.PgError](err); ok {
		return server.SeverityUnlocalized == "FATAL" || isConnectionException(server)
	}
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed)
}

// isConnectionException reports SQLSTATE class 08. The pooler Odyssey sends it with the severity ERROR when it has
// lost its server.
func isConnectionException(err *pgconn.PgError) bool { return strings.HasPrefix(err.Code, "08") }
