package resendapi_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/base"
	"mailproof/fakes/resendapi"
)

// Whether a request's body is there before the close is chance. It must not turn the close into a reset.
func TestDropIsOrderlyDespiteUnreadBody(t *testing.T) {
	drop := resendapi.On(resendapi.StageHeaders, resendapi.Drop).Rule()
	srv, err := resendapi.Start(resendapi.Options{Rules: []resendapi.Rule{drop}})
	srv = base.ForTest(t, srv, err)
	client, err := net.Dial("tcp", srv.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))

	moreThanOneRead := strings.Repeat(" ", 12000)
	_, err = fmt.Fprintf(client, "POST /emails HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer k\r\nContent-Length: %d\r\n\r\n%s",
		len(moreThanOneRead), moreThanOneRead)
	require.NoError(t, err)
	_, err = client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
