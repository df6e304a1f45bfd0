package main

import (
	"math/rand/v2"

	"github.com/spf13/cobra"

	"mailproof/harness/infra/guardian"
)

func maybeRunAsGuardian() { guardian.MaybeRun() }

// addLinuxCommands adds the commands that need Linux. Each has a line in [linuxOnly].
func addLinuxCommands(root *cobra.Command, binary string) {
	for _, cmd := range []*cobra.Command{
		chaosCommand(binary), crashTableCommand(binary), gateCommand(binary), benchCommand(binary), fuzzCommand(binary), searchCommand(binary),
		checkCommand(), doctorCommand(), setupCommand(), mutantsCommand(binary), testCommand(binary), demoCommand(binary), upCommand(),
	} {
		cmd.PersistentPreRunE = fitToFolder
		root.AddCommand(cmd)
	}
}

// seedFlag adds --seed. Its default is a new seed each time, so --help shows none.
func seedFlag(cmd *cobra.Command, seed *uint64, usage string) {
	cmd.Flags().Uint64Var(seed, "seed", uint64(rand.Uint32()), usage)
	cmd.Flags().Lookup("seed").DefValue = "0"
}
