package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// linuxOnly are the commands that macOS and Windows do not have.
var linuxOnly = []string{
	"bench", "chaos", "check", "crash-table", "demo", "doctor", "fuzz", "gate", "mutants", "search", "setup", "test", "up",
}

// dockerRun starts mailproof in its image. sh and PowerShell read it alike.
const dockerRun = `docker run --rm -it --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined -v "${PWD}:/work" mailproof`

// dockerRunUnprivileged is [dockerRun] for a command that runs no user's application, and so creates no namespace.
const dockerRunUnprivileged = `docker run --rm -it -v "${PWD}:/work" mailproof`

var unprivilegedCommands = []string{"chaos", "check", "crash-table", "fuzz", "gate", "setup", "up"}

// containerHints returns a command for each of [linuxOnly] that says how to run it in a container.
func containerHints() (commands []*cobra.Command) {
	for _, name := range linuxOnly {
		commands = append(commands, &cobra.Command{
			Use: name, Short: "Needs Linux: says how to run it in a container",
			DisableFlagParsing: true,
			RunE:               func(_ *cobra.Command, args []string) error { return containerHint(name, args) },
		})
	}
	return commands
}

func containerHint(name string, args []string) error {
	if name == "mutants" { // the image has no source
		return fmt.Errorf(`%s needs Linux and mailproof's source: run "make mutants" in a clone, in a container of the image "golang"`, name)
	}
	words := []string{dockerRun, name}
	if slices.Contains(unprivilegedCommands, name) {
		words[0] = dockerRunUnprivileged
	}
	for _, arg := range args {
		words = append(words, shellWord(arg))
	}
	return fmt.Errorf("%s needs Linux. Build its image once in a clone, and then run it:\n  docker build -t mailproof -f packaging/Dockerfile .\n  %s",
		name, strings.Join(words, " "))
}
