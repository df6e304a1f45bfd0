package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"mailproof/internal/spelling"
)

// suggestFlag adds the nearest flags to the error about an unknown one.
func suggestFlag(c *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if meant := spelling.Nearest(unknown.GetSpecifiedName(), slices.Values(names)); meant != "" {
		return fmt.Errorf("%w; did you mean --%s?", err, meant)
	}
	return err
}

// selectingFlags choose what a command runs. An argument that it does not take was probably meant for one of them.
var selectingFlags = []string{"scenario", "only", "point"}

// suggestCommand turns the error about a command's arguments into one that names the command that was probably meant.
func suggestCommand(c *cobra.Command, args []string, err error) error {
	if err == nil || len(args) == 0 {
		return err
	}
	if c.HasSubCommands() {
		var names []string
		for _, sub := range c.Commands() {
			names = append(names, sub.Name())
		}
		return fmt.Errorf("%w%s", err, spelling.Suggest(args[0], slices.Values(names)))
	}
	takesArguments := c.Use != c.Name()
	for _, flag := range selectingFlags {
		if !takesArguments && c.Flags().Lookup(flag) != nil {
			return fmt.Errorf("%s takes no argument; did you mean \"%s --%s %s\"?", c.Name(), c.CommandPath(), flag, shellWord(args[0]))
		}
	}
	return err
}
