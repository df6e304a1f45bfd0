package main

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"mailproof/internal/plural"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/offsets"
	"mailproof/system/platform/observe"
)

func offsetsCommand(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use: "offsets", Short: "Show which booking events were read from Kafka, and move the offsets", Args: cobra.NoArgs,
		Example: `  notifyd offsets
  notifyd offsets move --since 2026-11-30T12:00:00Z --execute`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			g, err := group()
			if err != nil {
				return err
			}
			partitions, members, err := g.Show(cmd.Context())
			if err != nil {
				return err
			}
			return printOffsets(out, g, partitions, members)
		},
	}
	root.AddCommand(moveCommand(out))
	return root
}

func moveCommand(out io.Writer) *cobra.Command {
	var to offsets.Target
	execute := false
	cmd := &cobra.Command{
		Use: "move", Short: "Read events again, or skip them; stop every notifyd first", Args: cobra.NoArgs,
		Long: "An event that is read again causes no second email while the row of its email exists.\n" +
			"An event that is skipped is an email that nobody sends. Follow docs/runbooks/kafka-offset-reset.md.",
		Example: "  notifyd offsets move --since 2026-11-30T12:00:00Z --execute",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !execute {
				return errors.New("offsets not moved: this repeats or skips events, add --execute if you are sure")
			}
			g, err := group()
			if err != nil {
				return err
			}
			partitions, err := g.Move(cmd.Context(), to)
			if err != nil {
				return err
			}
			return printOffsets(out, g, partitions, 0)
		},
	}
	cmd.Flags().BoolVar(&to.Earliest, "earliest", false, "move to the oldest event that Kafka has")
	cmd.Flags().BoolVar(&to.Latest, "latest", false, "move to the end: events that were not read are skipped")
	cmd.Flags().TimeVar(&to.Since, "since", time.Time{}, []string{time.RFC3339}, "move to the first event written at or after this time, such as 2026-11-30T12:00:00Z")
	cmd.Flags().BoolVar(&execute, "execute", false, "required, because events may be lost")
	cmd.MarkFlagsMutuallyExclusive("earliest", "latest", "since")
	cmd.MarkFlagsOneRequired("earliest", "latest", "since")
	return cmd
}

func group() (offsets.Group, error) {
	cfg, err := config.LoadForCommand()
	return offsets.Group{Brokers: cfg.KafkaBrokers, KafkaOpts: cfg.KafkaOpts(), Group: cfg.KafkaGroup, Topic: cfg.KafkaTopic}, err
}

func printOffsets(out io.Writer, g offsets.Group, partitions []observe.Partition, members int) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "PARTITION\tOLDEST\tCOMMITTED\tEND\tLAG")
	var lag int64
	for _, p := range partitions {
		committed := fmt.Sprint(p.Committed)
		if p.Committed < 0 {
			committed = "never"
		}
		fmt.Fprintf(w, "%d\t%d\t%s\t%d\t%d\n", p.Partition, p.Start, committed, p.End, p.Lag)
		lag += p.Lag
	}
	fmt.Fprintf(w, "group %s of topic %s: %s, %s behind\n", g.Group, g.Topic, plural.Count(members, "member"), plural.Count(int(lag), "event"))
	for _, p := range partitions {
		if 0 <= p.Committed && p.Committed < p.Start {
			fmt.Fprintf(w, "partition %d: Kafka deleted the events at offsets %d to %d unread; re-emit them: docs/runbooks/README.md#eventsdeleted\n",
				p.Partition, p.Committed, p.Start-1)
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}
