package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"mailproof/system/internal/erase"
)

const erasedElsewhere = "Not erased here: the bookings of bookingd, events in Kafka, messages in RabbitMQ, backups, and the copies of the " +
	"provider. See docs/unsubscribe.md."

func eraseCommand(out io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "erase ADDRESS...", Short: "Erase one person's data, by their email addresses and phone numbers; this cannot be undone",
		Long: "It cancels the person's messages that are not finished, tickets too, and removes the address and the content of all.\n" +
			"Their keys stay, so that none is sent twice. A hash of the address stays, so that it gets no marketing.\n" + erasedElsewhere,
		Example: "  notifyd erase anna@example.test +4915112345678",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			person, err := erase.NewPerson(args)
			if err != nil {
				return err
			}
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error {
				report, err := erase.Run(ctx, store.pool, store.Store, person)
				if err != nil {
					return err
				}
				cmd.PrintErrln(erasedElsewhere)
				if report.BeingSent > 0 {
					err = fmt.Errorf("messages that are being sent are not erased yet: %d. Repeat the command in a minute", report.BeingSent)
				}
				return errors.Join(err, printJSON(out, report))
			})
		},
	}
}
