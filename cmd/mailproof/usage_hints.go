package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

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
	meant := spelling.Nearest(unknown.GetSpecifiedName(), slices.Values(names))
	if slices.Contains(selectingFlags, unknown.GetSpecifiedName()) {
		meant = selectingFlag(c)
	}
	if meant == "" {
		return err
	}
	return fmt.Errorf("%w; did you mean --%s?", err, meant)
}

// selectingFlags choose what a command runs. An argument that it does not take was probably meant for one of them.
var selectingFlags = []string{"scenario", "only", "point"}

// selectingFlag returns the one that the command has, or "".
func selectingFlag(c *cobra.Command) string {
	for _, name := range selectingFlags {
		if c.Flags().Lookup(name) != nil {
			return name
		}
	}
	return ""
}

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
	if takesArguments || selectingFlag(c) == "" {
		return err
	}
	meant := c.CommandPath()
	for _, arg := range args {
		meant += " " + asFlag(c, arg)
	}
	return fmt.Errorf("%s takes no argument; did you mean \"%s\"?", c.Name(), meant)
}

// asFlag returns the flag that a stray argument probably stands for.
func asFlag(c *cobra.Command, arg string) string {
	has := func(name string) bool { return c.Flags().Lookup(name) != nil }
	switch {
	case has(arg):
		return "--" + arg
	case has("schedule") && strings.HasPrefix(filepath.Ext(arg), ".json"):
		return "--schedule " + shellWord(arg)
	case has("target") && slices.Contains([]string{"pipeline", "monolith"}, arg):
		return "--target " + arg
	default:
		return "--" + selectingFlag(c) + " " + shellWord(arg)
	}
}
