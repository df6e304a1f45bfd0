package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"mailproof/harness/targets/application"
)

func initCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "init [FOLDER]",
		Short: "Write mailproof.yaml for the application in a folder",
		Long: `Looks at the application's files for the names of its settings, its services and its
processes, and writes mailproof.yaml next to them. If there is a compose file, and Docker
is running, the test runs its containers. An existing file is not changed.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := "."
			if len(args) > 0 {
				dir = args[0]
			}
			compose := exec.CommandContext(cmd.Context(), "docker", "compose", "ls").Run() == nil
			text, err := application.Draft(dir, compose)
			if err != nil {
				return usage(err)
			}
			path := filepath.Join(dir, "mailproof.yaml")
			file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
			if errors.Is(err, os.ErrExist) {
				err = fmt.Errorf("%s exists, and is not changed: remove it to get a new one", path)
			}
			if err != nil {
				return usage(err)
			}
			if _, err := file.WriteString(text); err != nil {
				return errors.Join(err, file.Close())
			}
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s is written. Check it, add the command for \"order\", then run: mailproof test\n", path)
			return file.Close()
		},
	}
}
