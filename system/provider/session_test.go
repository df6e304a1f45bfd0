package provider

import (
	"context"
	"net"
	"net/textproto"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// RFC 5321 4.5.3.2.6: the limit of all other steps does not end the wait for the reply to the
// final dot.
func TestFinalDotHasALimitOfItsOwn(t *testing.T) {
	t.Parallel()
	for delay, accepted := range map[time.Duration]bool{defaultDotTimeout - time.Second: true, defaultDotTimeout + time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			done := make(chan struct{})
			go func() { answerDotAfter(delay, textproto.NewConn(server)); close(done) }()
			s, err := NewSMTPSender(SMTPConfig{Addr: "unused:25", Names: []string{"n"}})
			require.NoError(t, err)
			c := &session{cfg: &s.cfg, name: "n", sock: client, expiry: time.NewTimer(time.Hour)}
			require.NoError(t, c.greet(context.Background()))
			s.slots[0].idle.Store(c)
			_, err = s.Send(t.Context(), Message{From: shop, To: bob, Bytes: []byte("text\r\n")}, nil)
			require.Equal(t, accepted, err == nil, "%v", err)
			<-done
			require.NoError(t, server.Close())
		})
	}
}

func answerDotAfter(delay time.Duration, c *textproto.Conn) {
	for _, reply := range []string{"220 hi", "250 hello", "250 sender", "250 recipient"} {
		_ = c.PrintfLine("%s", reply)
		_, _ = c.ReadLine()
	}
	_ = c.PrintfLine("354 go")
	_, _ = c.ReadDotBytes()
	time.Sleep(delay)
	_ = c.PrintfLine("250 queued")
}
