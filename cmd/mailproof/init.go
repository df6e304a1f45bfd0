package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"mailproof/apptest/draft"
	"mailproof/apptest/schema"
)

func initCommand() *cobra.Command {
	var printSchema bool
	cmd := &cobra.Command{
		Use:   "init [FOLDER]",
		Short: "Write mailproof.yaml for the application in a folder",
		Long: `Looks at the application's files for the names of its settings, its services and its
processes, and writes mailproof.yaml next to them. If there is a compose file, and Docker
is running, the test runs its containers. An existing file is not changed.

For completion and validation in your editor, save the file's JSON Schema next to it:

  mailproof init --schema > mailproof.schema.json

and begin mailproof.yaml with this line:

  # yaml-language-server: $schema=./mailproof.schema.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if printSchema {
				if len(args) > 0 {
					return usage(errors.New("--schema takes no argument: redirect its output to a file"))
				}
				return schema.Write(cmd.OutOrStdout())
			}
			dir := "."
			if len(args) > 0 {
				dir = args[0]
			}
			compose := exec.CommandContext(cmd.Context(), "docker", "compose", "ls").Run() == nil
			text, err := draft.Of(dir, compose)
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
			if isEmptyDraft(text) {
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), "No mail setting, service or process was recognised, so the file is an empty form: fill in env, services and processes.")
			}
			_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s is written. Check it, add the command for \"order\", then run: mailproof test\n", path)
			for line := range strings.Lines(text) {
				if strings.HasPrefix(line, "# The application may use ") {
					_, _ = fmt.Fprint(cmd.OutOrStdout(), strings.TrimPrefix(line, "# "))
				}
			}
			return file.Close()
		},
	}
	cmd.Flags().BoolVar(&printSchema, "schema", false, "print the JSON Schema of mailproof.yaml, and write no file")
	return cmd
}

// isEmptyDraft reports whether a draft has nothing but comments and fields without a value.
func isEmptyDraft(text string) bool {
	var fields map[string]any
	if yaml.Unmarshal([]byte(text), &fields) != nil {
		return false
	}
	for _, value := range fields {
		if list, isList := value.([]any); value != nil && (!isList || len(list) > 0) {
			return false
		}
	}
	return true
}
