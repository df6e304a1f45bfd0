// Package outboxcmd is the command "outbox" of bookingd and notifyd: it lists events and revives dead ones.
package outboxcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/outbox"
	"mailproof/system/platform/terminal"
)

// Open returns a connection to the outbox's database, and what closes it.
type Open func(ctx context.Context) (*pgxpool.Pool, func(), error)

const limit = 1000

func New(out io.Writer, open Open) *cobra.Command {
	root := &cobra.Command{
		Use: "outbox", Short: "Look at the outbox's events, and let dead ones be tried again", Args: cobra.NoArgs,
		// Cobra looks at the arguments only of a command that can be run: without
		// this a misspelt subcommand would print the help and succeed.
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	asJSON := false
	root.PersistentFlags().BoolVar(&asJSON, "json", false, "print JSON")
	list := func(cmd *cobra.Command, ask func(context.Context, *pgxpool.Pool) ([]outbox.Entry, error)) error {
		db, done, err := open(cmd.Context())
		if err != nil {
			return err
		}
		defer done()
		entries, err := ask(cmd.Context(), db)
		if err != nil {
			return err
		}
		return show(out, entries, asJSON)
	}
	root.AddCommand(
		&cobra.Command{
			Use: "dead", Short: "List events that the broker refused too often", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return list(cmd, func(ctx context.Context, db *pgxpool.Pool) ([]outbox.Entry, error) {
					return outbox.ListDead(ctx, db, limit)
				})
			},
		},
		&cobra.Command{
			Use: "find BOOKING", Short: "List the events of a booking that the outbox still has", Args: cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				return list(cmd, func(ctx context.Context, db *pgxpool.Pool) ([]outbox.Entry, error) {
					return outbox.Find(ctx, db, args[0], limit)
				})
			},
		},
		&cobra.Command{
			Use: "revive EVENT_ID", Short: "Let the relay publish a dead event after all, once the cause is gone", Args: cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				id, err := uuid.Parse(args[0])
				if err != nil {
					return fmt.Errorf("event id %q: %w", args[0], err)
				}
				db, done, err := open(cmd.Context())
				if err != nil {
					return err
				}
				defer done()
				if err := outbox.Revive(cmd.Context(), db, id); err != nil {
					return err
				}
				_, err = fmt.Fprintf(out, "%s is to be published again\n", id)
				return err
			},
		},
	)
	return root
}

func show(out io.Writer, entries []outbox.Entry, asJSON bool) error {
	if asJSON {
		enc := json.NewEncoder(out)
		enc.SetIndent("", "  ")
		return enc.Encode(entries)
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	terminal.Row(w, "EVENT", "TYPE", "KEY", "WRITTEN", "STATE", "ERROR")
	for _, e := range entries {
		terminal.Row(w, e.EventID, e.Type, e.Key, formatTime(e.CreatedAt), state(e), e.LastError)
	}
	fmt.Fprintln(w, plural.Count(len(entries), "event"))
	return w.Flush()
}

func state(e outbox.Entry) string {
	switch {
	case e.DeadAt != nil:
		return fmt.Sprintf("dead after %d attempts, %s", e.Attempts, formatTime(*e.DeadAt))
	case e.PublishedAt != nil:
		return "published " + formatTime(*e.PublishedAt)
	case e.Attempts > 0:
		return fmt.Sprintf("waits, %d attempts failed", e.Attempts)
	default:
		return "waits"
	}
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
