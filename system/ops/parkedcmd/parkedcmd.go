// Package parkedcmd is the command "parked" of the services that have parked events. It
// holds no rule of its own.
package parkedcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/terminal"
)

// Open runs do with an operator.
type Open func(cmd *cobra.Command, do func(context.Context, parked.Operator) error) error

func New(service string, out io.Writer, open Open) *cobra.Command {
	root := &cobra.Command{
		Use: "parked", Short: "List, replay or discard the events that were parked", Args: cobra.NoArgs,
		Long: "An event is parked when it cannot be decoded, or when it fails again and again while others succeed. The emails of a\n" +
			"booking whose cancellation is parked wait for your decision. See docs/runbooks/parked-events.md.",
		// Without this, cobra would print the help for a misspelt subcommand and succeed.
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.AddCommand(listCommand(out, open), showCommand(service, out, open), replayCommand(service, out, open), discardCommand(service, out, open))
	return root
}

// selection is the events that a command is about.
type selection struct {
	parked.Selection
	all bool
}

func (s *selection) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.Reason, "reason", "", "only events with this text in their reason")
}

// changes adds the flags of a command that decides.
func (s *selection) changes(cmd *cobra.Command, a *parked.Audit, dryRun *bool) {
	s.flags(cmd)
	cmd.Flags().BoolVar(&s.all, "all", false, "select all parked events; required without an ID and --reason")
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "only print what would happen")
	cmd.Flags().StringVar(&a.Actor, "actor", terminal.Actor(), "who decides this, for the audit")
	cmd.Flags().StringVar(&a.Why, "why", "", "the reason, for the audit")
}

// choose returns the selected events. Each ID in args must be one of them.
func (s *selection) choose(ctx context.Context, o parked.Operator, args []string) ([]parked.Event, error) {
	if len(args) == 0 && s.Reason == "" && !s.all {
		return nil, errors.New("no events selected: name their IDs, or set --reason or --all")
	}
	for _, arg := range args {
		id, err := strconv.ParseInt(arg, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not the ID of a parked event", arg)
		}
		s.IDs = append(s.IDs, id)
	}
	events, err := parked.List(ctx, o.DB, s.Selection)
	if err == nil && len(events) < len(args) {
		err = fmt.Errorf("%d of %d events are not parked any more, or never were%s", len(args)-len(events), len(args), decisions(ctx, o, s.IDs))
	}
	return events, err
}

const decisionsSQL = `
SELECT coalesce(string_agg(format('; event %s was %s on %s%s', id, decision, to_char(decided_at AT TIME ZONE 'UTC', 'YYYY-MM-DD'),
  CASE content WHEN 'deleted' THEN ', and ' || reason END), '' ORDER BY id), '')
FROM parked_events WHERE id = ANY($1) AND decided_at IS NOT NULL`

// decisions says what became of events. It is empty if the database does not answer.
func decisions(ctx context.Context, o parked.Operator, ids []int64) (text string) {
	_ = o.DB.QueryRow(ctx, decisionsSQL, ids).Scan(&text)
	return text
}

func listCommand(out io.Writer, open Open) *cobra.Command {
	s := selection{all: true}
	cmd := &cobra.Command{
		Use: "list", Short: "List parked events, the oldest first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return open(cmd, func(ctx context.Context, o parked.Operator) error {
				events, err := s.choose(ctx, o, args)
				if err != nil {
					return err
				}
				held, err := holds.OfEvents(ctx, o.DB, events)
				if err != nil {
					return err
				}
				return printEvents(out, events, held)
			})
		},
	}
	s.flags(cmd)
	cmd.Flags().IntVar(&s.Limit, "limit", 100, "maximum number of events")
	return cmd
}

func printEvents(out io.Writer, events []parked.Event, held map[int64]holds.Hold) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tPARKED\tKEY\tON HOLD\tREASON")
	for _, e := range events {
		onHold := "-"
		if h, ok := held[e.ID]; ok {
			onHold = short(h.String(), 48)
		}
		terminal.Row(w, e.ID, e.ParkedAt.UTC().Format(time.RFC3339), short(string(e.Key), 40), onHold, short(e.Reason, 100))
	}
	fmt.Fprintln(w, plural.Count(len(events), "parked event"))
	return w.Flush()
}

// short returns the first line of a text that others wrote, cut after `most` characters.
func short(s string, most int) string {
	s, _, _ = strings.Cut(s, "\n")
	r := []rune(s)
	if len(r) > most {
		return string(r[:most]) + "…"
	}
	return s
}

func showCommand(service string, out io.Writer, open Open) *cobra.Command {
	return &cobra.Command{
		Use: "show ID", Short: "Print the body of a parked event, to read or to correct it", Args: cobra.ExactArgs(1),
		Example: "  " + service + " parked show 7 > event.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return open(cmd, func(ctx context.Context, o parked.Operator) error {
				events, err := new(selection).choose(ctx, o, args)
				if err != nil {
					return err
				}
				e := events[0]
				fmt.Fprintf(cmd.ErrOrStderr(), "topic %s, partition %d, offset %d, parked because: %s\n", e.Topic, e.Partition, e.Offset, short(e.Reason, 1000))
				_, err = fmt.Fprintf(out, "%s\n", e.Body)
				return err
			})
		},
	}
}

func replayCommand(service string, out io.Writer, open Open) *cobra.Command {
	var s selection
	var audit parked.Audit
	dryRun, file := false, ""
	cmd := &cobra.Command{
		Use: "replay [ID…]", Short: "Handle parked events as if they arrived now; safe to repeat",
		Example: "  " + service + ` parked replay --reason "deadlock" --dry-run
  ` + service + ` parked replay 7 --body corrected.json --why "key was too long"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := readBody(file, args)
			if err != nil {
				return err
			}
			return open(cmd, func(ctx context.Context, o parked.Operator) error {
				return each(ctx, out, o, &s, args, "replayed", replayCancels(body), func(e parked.Event) error {
					if !dryRun {
						return o.Replay(ctx, e, body, audit)
					}
					if body != nil {
						e.Body = body
					}
					return o.Check(e.Body)
				}, dryRun)
			})
		},
	}
	s.changes(cmd, &audit, &dryRun)
	cmd.Flags().StringVar(&file, "body", "", "handle the content of this file instead; for one ID")
	return cmd
}

// replayCancels reports whether a replay with this body, which may be nil, cancels all that the event holds.
func replayCancels(body []byte) func(parked.Event, holds.Hold) bool {
	return func(e parked.Event, held holds.Hold) bool {
		if body == nil {
			return true
		}
		e.Body = body
		h, ok := holds.OfRecord(e.Record())
		return ok && h.Covers(held)
	}
}

func readBody(file string, ids []string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	if len(ids) != 1 {
		return nil, errors.New("--body needs exactly one ID")
	}
	return os.ReadFile(file)
}

func discardCommand(service string, out io.Writer, open Open) *cobra.Command {
	var s selection
	var audit parked.Audit
	dryRun := false
	cmd := &cobra.Command{
		Use: "discard [ID…]", Short: "Give parked events up; after a cancellation, the waiting emails are sent",
		Example: "  " + service + ` parked discard 7 --why "test event"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if audit.Why == "" && !dryRun {
				return errors.New("events not discarded: say --why, for the audit")
			}
			return open(cmd, func(ctx context.Context, o parked.Operator) error {
				return each(ctx, out, o, &s, args, "discarded", func(parked.Event, holds.Hold) bool { return false }, func(e parked.Event) error {
					if dryRun {
						return nil
					}
					return o.Discard(ctx, e, audit)
				}, dryRun)
			})
		},
	}
	s.changes(cmd, &audit, &dryRun)
	return cmd
}

// each decides about each selected event, and prints one line for it, with the effect on what it
// holds. It announces a release before it decides. One that fails does not stop the others.
func each(
	ctx context.Context, out io.Writer, o parked.Operator, s *selection, args []string,
	done string, cancels func(parked.Event, holds.Hold) bool, decide func(parked.Event) error, dryRun bool,
) error {
	events, err := s.choose(ctx, o, args)
	if err != nil {
		return err
	}
	held, err := holds.OfEvents(ctx, o.DB, events)
	if err != nil {
		return err
	}
	if dryRun {
		done = "would be " + done
	}
	failed := 0
	for _, e := range events {
		result := done
		switch h, ok := held[e.ID]; {
		case ok && cancels(e, h):
			result += fmt.Sprintf(": cancellation of %s, its emails that are not sent yet are cancelled", h)
		case ok:
			if !dryRun {
				terminal.Row(out, e.ID, short(string(e.Key), 40), fmt.Sprintf("this ends the hold of %s: its emails that wait will be sent", h))
			}
			result += fmt.Sprintf(": cancellation of %s, its emails that wait are sent", h)
		}
		if err := decide(e); err != nil {
			failed++
			result = "FAILED: " + short(err.Error(), 300)
		}
		terminal.Row(out, e.ID, short(string(e.Key), 40), result)
	}
	fmt.Fprintf(out, "%d of %s %s\n", len(events)-failed, plural.Count(len(events), "event"), done)
	if failed > 0 {
		return fmt.Errorf("%s failed", plural.Count(failed, "event"))
	}
	return nil
}
