// Command aptinstall installs Debian packages for the project's scripts. Like "mailproof setup", it
// waits for apt's locks. It does not ask first.
//
//	go run ./harness/internal/apt/aptinstall PACKAGE...
package main

import (
	"context"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"

	"mailproof/harness/internal/apt"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 {
		log.Fatal("usage: aptinstall PACKAGE...")
	}
	install := append([]string{"install", "-y", "--no-install-recommends", "--no-remove"}, os.Args[1:]...)
	for _, args := range [][]string{{"update"}, install} {
		if err := aptGet(args); err != nil {
			log.Fatalf("apt-get %s: %v", strings.Join(args, " "), err)
		}
	}
}

func aptGet(args []string) error {
	argv := append([]string{"env", "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-q"}, args...)
	if os.Geteuid() != 0 {
		argv = append([]string{"sudo"}, argv...)
	}
	return apt.WaitForLocks(context.Background(), os.Stdout, func(out io.Writer) error {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Stdout, cmd.Stderr = out, out
		return cmd.Run()
	})
}
