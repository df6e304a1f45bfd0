package provider_test

import (
	"fmt"
	"io"
	"net"
	"net/textproto"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	fake "mailproof/fakes/smtp"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

func TestPipeliningChangesNoOutcome(t *testing.T) {
	t.Parallel()
	for _, stage := range []script.Stage{fake.StageMail, fake.StageRcpt, fake.StageData, fake.StageDot} {
		for name, rule := range map[string]script.Builder{
			"421": fake.On(stage, fake.Reply).Code(421), "451": fake.On(stage, fake.Reply).Code(451), "454": fake.On(stage, fake.Reply).Code(454),
			"550": fake.On(stage, fake.Reply).Code(550), "drop": fake.On(stage, fake.Drop), "reset": fake.On(stage, fake.Reset),
		} {
			t.Run(fmt.Sprint(stage, " ", name), func(t *testing.T) {
				t.Parallel()
				require.Equal(t, faultAmongEmails(t, rule, false), faultAmongEmails(t, rule, true))
			})
		}
	}
}

// faultAmongEmails returns what became of four emails, of which the second meets the rule, and which
// connection each of the others took.
func faultAmongEmails(t *testing.T, rule script.Builder, pipelining bool) (became []string) {
	server := startFake(t, fake.Options{})
	s := sender(t, provider.SMTPConfig{Addr: server.Addr(), Pipelining: pipelining})
	for i := range 4 {
		server.ClearRules()
		if i == 1 {
			_, err := server.AddRule(rule.Rule())
			require.NoError(t, err)
		}
		key := fmt.Sprint("email-", i)
		_, err := s.Send(t.Context(), providertest.Mail(key), nil)
		require.Equal(t, i != 1, err == nil, "%v", err)
		became = append(became, fmt.Sprint(outcome(err), " ", server.Verdict(key).Copies))
	}
	connections := map[string]int64{}
	for _, a := range server.Ledger() {
		connections[a.Key] = a.Session
	}
	return append(became, fmt.Sprint("connections ", connections["email-0"], connections["email-2"], connections["email-3"]))
}

// RFC 2920 3.1: a server may answer DATA with 354 although it has rejected every recipient.
func TestNothingFollowsA354AfterARejection(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, listener.Close()) }()
	received := make(chan []string, 1)
	go func() {
		var lines []string
		defer func() { received <- lines }()
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		c := textproto.NewConn(conn)
		defer func() { _ = c.Close() }()
		for _, reply := range []string{"220 hi", "250-hello\r\n250 PIPELINING", "250 sender", "250 recipient"} {
			_ = c.PrintfLine("%s", reply)
			_, _ = c.ReadLine()
		}
		_ = c.PrintfLine("354 go")
		_, _ = c.ReadDotBytes()
		_ = c.PrintfLine("250 queued")
		for range 3 {
			line, _ := c.ReadLine()
			lines = append(lines, line)
		}
		_ = c.PrintfLine("250 sender\r\n550 5.1.1 no such user\r\n354 go")
		rest, _ := io.ReadAll(c.R)
		lines = append(lines, string(rest))
	}()
	s := sender(t, provider.SMTPConfig{Addr: listener.Addr().String(), Pipelining: true})
	_, err = s.Send(t.Context(), providertest.Mail("first"), nil)
	require.NoError(t, err)
	_, err = s.Send(t.Context(), providertest.Mail("second"), nil)
	require.ErrorAs(t, err, new(*provider.PermanentError))
	require.Equal(t, []string{"MAIL FROM:<tickets@example.org>", "RCPT TO:<bob@example.com>", "DATA", ""}, <-received)
}
