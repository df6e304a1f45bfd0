package mailcmd

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/dlq"
)

func runReconcile(p Program, args string) error {
	cmd := p.reconcileCommand()
	cmd.SetArgs(strings.Fields(args))
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.Execute()
}

func TestAMistakeInTheFlagsOfThePostfixLogIsNamed(t *testing.T) {
	for args, want := range map[string]string{
		"--dry-run":                          "need --postfix-log",
		"--complete":                         "need --postfix-log",
		"--follow":                           "needs --postfix-log",
		"--postfix-log - --follow":           "needs a file",
		"--postfix-log missing.log --follow": "check the path",
		"--postfix-log=":                     "--postfix-log is empty",
		"--postfix-log - --key=":             "--key is empty",
		"--postfix-log a b":                  "one file",
		"--postfix-log a --postfix-log b":    "one file",
		"--postfix-log missing.log":          "missing.log",
	} {
		require.ErrorContains(t, runReconcile(Program{}, args), want, args)
	}
}

func TestTheReaderOfThePostfixLogWaitsOnlyForAnOutage(t *testing.T) {
	results := []error{context.DeadlineExceeded, errors.New("a bad setting")}
	open := func(*cobra.Command, func(context.Context, dlq.Operator) error) error {
		err := results[0]
		results = results[1:]
		return err
	}
	require.ErrorContains(t, runReconcile(Program{Dead: open}, "--postfix-log -"), "a bad setting")
}
