package faults

import (
	"io"
	netsmtp "net/smtp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/fakes/smtp"
)

func TestDisconnectedEndsConnectionsBeforeTheDataAndAfterThe250(t *testing.T) {
	server := smtp.New(t)
	a := &Application{System: &application.System{Mail: &application.Mail{SMTP: server}}}
	outage := disconnected(a, Params{ID: "disconnected"})
	require.NoError(t, outage.Prepare(t.Context()))
	send := func() error {
		return netsmtp.SendMail(server.Addr(), nil, "shop@shop.test", []string{"ann@example.test"}, []byte("Subject: Order\r\n\r\nThanks"))
	}
	require.ErrorContains(t, send(), "421")
	require.ErrorIs(t, send(), io.EOF)
	require.ErrorIs(t, send(), syscall.ECONNRESET)
	require.Zero(t, server.Totals().Stored)
	require.Error(t, send(), "QUIT meets a closed connection")
	require.ErrorIs(t, send(), io.EOF, "QUIT gets no reply")
	require.EqualValues(t, 2, server.Totals().Stored)
	require.NoError(t, send())
	require.Equal(t, 5, outage.Later().Count)
}
