package mailcmd

import (
	"context"

	"github.com/spf13/cobra"

	"mailproof/system/dispatch/failover"
	"mailproof/system/platform/terminal"
)

func (p Program) providerCommand() *cobra.Command {
	list := func(ctx context.Context, store failover.Store) error {
		choices, err := store.Choices(ctx)
		if err != nil {
			return err
		}
		choice := "auto"
		if len(choices) > 0 {
			choice = choices[0].Provider
		}
		return PrintJSON(p.Out, map[string]any{"use": choice, "audit": choices})
	}
	cmd := &cobra.Command{
		Use: "provider", Short: "Show whether an operator has forced the primary or the backup provider, with the audit log", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return p.Provider(cmd, list) },
	}
	var c failover.Choice
	use := &cobra.Command{
		Use: "use primary|backup|auto", Short: "Force a provider for all processes, or return to automatic failover", Args: cobra.ExactArgs(1),
		Long:    "Each process follows within a second. An email with an unknown outcome keeps its provider, unless its policy is at-least-once.",
		Example: `  $program provider use backup --why "the primary delays emails"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return p.Provider(cmd, func(ctx context.Context, store failover.Store) error {
				c.Provider = args[0]
				if err := store.Choose(ctx, c); err != nil {
					return err
				}
				return list(ctx, store)
			})
		},
	}
	use.Flags().StringVar(&c.Actor, "actor", terminal.Actor(), "who decides this, for the audit")
	use.Flags().StringVar(&c.Reason, "why", "", "the reason, for the audit")
	cmd.AddCommand(use)
	return cmd
}
