package mailcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"mailproof/system/delivery/retention"
)

// Eraser removes one person's data from the database of a service.
type Eraser interface {
	Erase(ctx context.Context, p retention.Person, dryRun bool) (retention.EraseReport, error)
}

func (p Program) eraseCommand() *cobra.Command {
	dryRun := false
	elsewhere := "Not erased here: " + p.NotErased + ", backups, and the copies of the provider. See docs/system/unsubscribes-and-erasure.md."
	cmd := &cobra.Command{
		Use: "erase ADDRESS...", Short: "Erase one person's data, by their email addresses and phone numbers; this cannot be undone",
		Long: "It cancels the person's messages that are not finished, tickets too, and removes the address and the content of all.\n" +
			"Their keys stay, so that none is sent twice. A hash of the address stays, so that it gets no marketing.\n" + elsewhere,
		Example: "  $program erase anna@example.test --dry-run\n  $program erase anna@example.test +4915112345678",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			person, err := retention.NewPerson(args)
			if err != nil {
				return err
			}
			return p.Erase(cmd, func(ctx context.Context, e Eraser) error {
				report, err := e.Erase(ctx, person, dryRun)
				if err != nil {
					return err
				}
				cmd.PrintErrln(elsewhere)
				if report.BeingSent > 0 && !dryRun {
					err = fmt.Errorf("messages that are being sent are not erased yet: %d. Repeat the command in a minute", report.BeingSent)
				}
				return errors.Join(err, PrintJSON(p.Out, report))
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only count what would be erased and cancelled")
	return cmd
}
