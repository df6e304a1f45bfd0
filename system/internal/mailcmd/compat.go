package mailcmd

import "github.com/spf13/cobra"

// Deprecated: it is dlq sync.
const oldSync = "tidy"

func (p Program) tidyCommand() *cobra.Command {
	cmd := p.syncCommand()
	cmd.Use, cmd.Hidden = oldSync, true
	return cmd
}
