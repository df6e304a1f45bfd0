// Package mailcmd has the commands for operators that notifyd and monolithd share: dlq, send-again,
// unknown, holds, trace, erase, purge and provider. Results go to [Program.Out].
//
// It must not read a configuration or open a connection: the [Program] does.
package mailcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/reconciler"
)

// Open starts one part of a service for a command, calls do with it, and closes it.
type Open[T any] func(cmd *cobra.Command, do func(context.Context, T) error) error

// Unknowns are the emails whose outcome is unknown.
type Unknowns interface {
	// List returns them, the longest unknown first.
	List(ctx context.Context, limit int) ([]delivery.Row, error)
	// MessageIDs returns the Message-ID of each row, or "" if it is not known.
	MessageIDs(ctx context.Context, rows []delivery.Row) ([]string, error)
	// Reconcile looks into the email of a key, or into all with "".
	Reconcile(ctx context.Context, key string) (reconciler.Tally, error)
}

// Tracer shows what happened to the email of a dedupe key, or to those of a booking.
type Tracer interface {
	Trace(ctx context.Context, asked string) (trace.Report, error)
}

// Program is a service whose emails the commands handle.
type Program struct {
	Name    string // of its binary
	Out     io.Writer
	Dead    Open[dlq.Operator]
	Unknown Open[Unknowns]
	Trace   Open[Tracer]
	Erase   Open[Eraser]
	Purge   Open[Purge]
	// Retention returns how long the service keeps the rows of finished emails.
	Retention func() (time.Duration, error)
	// Provider fails if no backup is configured.
	Provider Open[failover.Store]
	// NotErased names the places of its own that erase does not reach.
	NotErased string
	// DeadLetters is set if it has a dead-letter queue, which dlq sync repairs.
	DeadLetters bool
}

// Commands returns dlq, send-again, unknown, holds, trace, erase, purge and provider.
func (p Program) Commands() []*cobra.Command {
	commands := []*cobra.Command{p.dlqCommand(), p.sendAgainCommand(), p.unknownCommand(), p.holdsCommand(), p.traceCommand(), p.eraseCommand(), p.purgeCommand(), p.providerCommand()}
	p.name(commands)
	return commands
}

// name puts the program and the prefix of its variables into the help.
func (p Program) name(commands []*cobra.Command) {
	names := strings.NewReplacer("$program", p.Name, "$PROGRAM", strings.ToUpper(p.Name))
	for _, c := range commands {
		c.Short, c.Long, c.Example = names.Replace(c.Short), names.Replace(c.Long), names.Replace(c.Example)
		p.name(c.Commands())
	}
}

// HelpOnly is for a command that has only subcommands. Without it, cobra would
// print the help for a misspelt subcommand and succeed.
func HelpOnly(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// PrintJSON prints a result for people and for scripts.
func PrintJSON(out io.Writer, v any) error {
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}
