package smtp_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// Whether a client's next command is there before the close is chance. It must not turn the close into a reset.
func TestCloseIsOrderlyDespiteUnreadCommands(t *testing.T) {
	moreThanOneRead := strings.Repeat("RSET\r\n", 2000)
	srv := smtp.New(t, smtp.On(smtp.StageMail, smtp.Reply).Code(421))
	c := raw(t, srv.Addr())
	c.write("MAIL FROM:<a@example.com>\r\n" + moreThanOneRead)
	c.expect("421")
	_, err := c.br.ReadByte()
	require.ErrorIs(t, err, io.EOF)
}

// The race detector fails this test if Close waits for the sessions while another one can still begin.
func TestCloseWhileAClientConnects(t *testing.T) {
	for range 200 {
		srv, err := smtp.Start(smtp.Options{})
		require.NoError(t, err)
		client, err := net.Dial("tcp", srv.Addr())
		require.NoError(t, err)
		require.NoError(t, srv.Close())
		require.NoError(t, client.Close())
	}
}
