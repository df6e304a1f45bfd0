package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestSendmailWorksBehindTheImagesFlagsAndGivesItsExitStatus(t *testing.T) {
	server := smtp.New(t, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).Times(1))
	for _, want := range []int{75, 0} {
		root := rootCommand("mailproof")
		root.SetIn(strings.NewReader("To: ann@x.test\nSubject: Hi\n\nHello\n"))
		root.SetErr(io.Discard)
		err := execute(t.Context(), root, []string{"inbox", "--host=0.0.0.0", "--run-as=65534", "sendmail", "-S", server.Addr(), "-t"})
		require.Equal(t, want, exitCode(err, new(strings.Builder)))
	}
	require.Len(t, server.Ledger(), 2)
	require.True(t, server.Ledger()[1].Stored)
}
