// Command released fails if something that a release had is gone or changed: an exported Go
// name, a name in .ci/names.txt, or a migration. Run it in the root of the repository.
//
//	released api            compare the exported Go names with those of the last release
//	released public         compare the new exported Go names with .ci/public.txt, and refuse leaks of internal ones
//	released list-public    write them to that file
//	released migrations     compare the migrations with those of the last release
//	released names          compare the programs with .ci/names.txt
//	released add [RELEASE]  add the names of the programs, or of a release, to .ci/names.txt
//
// Each prints one line for each breach, and nothing if there is none.
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// lastRelease is the newest commit that users may depend on. It passed these checks against the release before it, so
// it has all that the earlier ones had.
const lastRelease = "97e9e85a"

func main() {
	breaches, err := run(os.Args[1:])
	for _, line := range breaches {
		fmt.Println(line)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "released:", err)
	}
	if err != nil || len(breaches) > 0 {
		os.Exit(1)
	}
}

func run(args []string) ([]string, error) {
	if err := wholeHistory(".", lastRelease); err != nil {
		return nil, err
	}
	switch command := strings.Join(args, " "); {
	case command == "api":
		return checkAPI(".", lastRelease)
	case command == "public":
		return checkPublic(".", lastRelease)
	case command == "list-public":
		return listPublic(".", lastRelease)
	case command == "migrations":
		return checkMigrations(".", lastRelease)
	case command == "names":
		return checkNames(".")
	case command == "add":
		return addNames(".", "")
	case len(args) == 2 && args[0] == "add":
		return addNames(".", args[1])
	}
	return nil, errors.New("usage: released api | public | list-public | migrations | names | add [RELEASE]")
}
