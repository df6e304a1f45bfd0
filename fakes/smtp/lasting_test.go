package smtp_test

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// The rules begin at the last step of each client, so a slow test cannot be idle too early.
func TestIdleConnectionEndsWithTheGivenReply(t *testing.T) {
	const idle = 20 * time.Millisecond

	t.Run("after the greeting", func(t *testing.T) {
		began := time.Now()
		c := greeted(t, smtp.New(t, smtp.On(smtp.StageConnect, smtp.CloseIdle).For(idle)).Addr())
		c.expect("421 4.4.2 Error: timeout exceeded\r\n")
		require.GreaterOrEqual(t, time.Since(began), idle)
		c.closed()
	})
	t.Run("after an email inside TLS", func(t *testing.T) {
		rules, err := script.ParseRules([]byte(
			`{"action": {"stage": "replied", "kind": "alter-idle", "for": "20ms", "code": 451, "text": "Timeout waiting for data from client."}}`))
		require.NoError(t, err)
		srv, conf := tlsServer(t, smtp.Options{Rules: rules})
		c := raw(t, srv.Addr())
		c.cmd("STARTTLS", "220")
		c.nc = tls.Client(c.nc, conf)
		c.br.Reset(c.nc)
		c.cmd("EHLO raw", "250")
		c.mail("k1")
		c.expect("250")
		c.expect("451 4.4.2 Timeout waiting for data from client.\r\n")
		c.closed()
		rows := finished(t, srv, 1)
		require.Len(t, rows, 1)
		require.Equal(t, 250, rows[0].Code)
	})
	t.Run("before DATA, by an address", func(t *testing.T) {
		srv := smtp.New(t)
		c := raw(t, srv.Addr())
		c.cmd("MAIL FROM:<a@example.com>", "250")
		c.cmd("RCPT TO:<b+fault-rcpt-alter-idle-20ms@example.com>", "250")
		c.expect("421")
		c.closed()
		row := finished(t, srv, 1)[0]
		require.Equal(t, 421, row.Code)
		require.True(t, row.ClosedWithoutStoring)
	})
	t.Run("not while the server itself is slow", func(t *testing.T) {
		srv := smtp.New(t, smtp.On(smtp.StageDot, smtp.CloseIdle).For(idle), smtp.On(smtp.StageDot, smtp.Delay).For(3*idle))
		c := raw(t, srv.Addr())
		began := time.Now()
		c.mail("k1")
		c.expect("250")
		c.expect("421")
		require.GreaterOrEqual(t, time.Since(began), 4*idle)
	})
}

func TestRefusedSessionStaysRefusedWhileOthersWork(t *testing.T) {
	const refusal = "451 4.7.1 Service unavailable - try again later\r\n"
	reach := map[smtp.Stage]func(*rawClient){
		smtp.StageMail: func(c *rawClient) { c.write("MAIL FROM:<a@example.com>\r\n") },
		smtp.StageRcpt: func(c *rawClient) {
			c.cmd("MAIL FROM:<a@example.com>", "250")
			c.write("RCPT TO:<b@example.com>\r\n")
		},
		smtp.StageData: func(c *rawClient) {
			c.envelope()
			c.write("DATA\r\n")
		},
		smtp.StageDot: func(c *rawClient) { c.mail("refused") },
	}
	for stage, reachStage := range reach {
		t.Run(string(stage), func(t *testing.T) {
			srv := smtp.New(t, smtp.On(stage, smtp.RefuseSession).Times(1).ID("milter"))
			spoiled, other := raw(t, srv.Addr()), raw(t, srv.Addr())
			reachStage(spoiled)
			spoiled.expect(refusal)
			for _, c := range []*rawClient{other, raw(t, srv.Addr())} {
				c.mail("accepted")
				c.expect("250")
			}

			srv.ClearRules()
			for _, command := range []string{"RSET", "NOOP", "EHLO again"} {
				spoiled.cmd(command, "250")
				spoiled.cmd("MAIL FROM:<a@example.com>", refusal)
			}
			spoiled.cmd("QUIT", "221")

			refused := 0
			for _, row := range finished(t, srv, 6) {
				if !row.Stored {
					refused++
					require.Equal(t, []string{"milter"}, row.Rules)
				}
			}
			require.Equal(t, 4, refused)
		})
	}
}

func TestRefusedSessionDoesNotFinishItsEmail(t *testing.T) {
	srv := smtp.New(t, smtp.On(smtp.StageRcpt, smtp.RefuseSession).To("second@*").Code(554).Text("No more"))
	c := raw(t, srv.Addr())
	c.envelope()
	c.cmd("RCPT TO:<second@example.com>", "554 5.7.1 No more")
	srv.ClearRules()
	c.cmd("RCPT TO:<third@example.com>", "554 5.7.1 No more")
	c.cmd("DATA", "554 5.7.1 No more")
	for _, row := range finished(t, srv, 3) {
		require.False(t, row.Stored)
	}
}

func TestLastingFaultsRefuseBadRules(t *testing.T) {
	for want, rule := range map[string]smtp.Builder{
		`needs "for"`:           smtp.On(smtp.StageConnect, smtp.CloseIdle),
		"action.code 221":       smtp.On(smtp.StageConnect, smtp.CloseIdle).For(time.Second).Code(221),
		"action.code 250":       smtp.On(smtp.StageDot, smtp.RefuseSession).Code(250),
		"action.code 600":       smtp.On(smtp.StageMail, smtp.RefuseSession).Code(600),
		"not possible at stage": smtp.On(smtp.StageStored, smtp.RefuseSession),
	} {
		_, err := smtp.Start(smtp.Options{Rules: []smtp.Rule{rule.Rule()}})
		require.ErrorContains(t, err, want)
	}
}
