package main

import (
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Deprecated: it is dlq sync.
const oldSync = "tidy"

func tidyCommand(out io.Writer) *cobra.Command {
	cmd := syncCommand(out)
	cmd.Use, cmd.Hidden = oldSync, true
	return cmd
}

// mayBeEmpty lets an empty value leave these flags unset, as in a script's --expires-at "$END".
func mayBeEmpty(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		f.Value = orEmpty{f.Value}
	}
}

type orEmpty struct{ pflag.Value }

func (v orEmpty) Set(text string) error {
	if text == "" {
		return nil
	}
	return v.Value.Set(text)
}
