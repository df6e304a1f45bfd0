package mailcmd

import (
	"context"

	"github.com/spf13/cobra"

	"mailproof/system/delivery/retention"
)

// Purge is [retention.Purger.All].
type Purge func(ctx context.Context, dryRun bool) (retention.PurgeReport, error)

func (p Program) purgeCommand() *cobra.Command {
	dryRun := false
	cmd := &cobra.Command{
		Use: "purge", Short: "Delete the content of what an earlier release discarded; this cannot be undone", Args: cobra.NoArgs,
		Long: "$program deletes the recipient, text and files of a message $PROGRAM_RETENTION after its discard. This command applies\n" +
			"that rule to the discards of earlier releases: older ones are purged now, the others when their time comes.\n" +
			"The keys stay, and so does the content of what nobody has decided on.",
		Example: "  $program purge --dry-run",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return p.Purge(cmd, func(ctx context.Context, all Purge) error {
				report, err := all(ctx, dryRun)
				if err != nil {
					return err
				}
				return PrintJSON(p.Out, report)
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only count what would be purged")
	return cmd
}
