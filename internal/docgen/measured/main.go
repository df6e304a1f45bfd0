// Command measured puts the tables on its standard input into the block "measured" of a page,
// and names the commit that was measured, with its date:
//
//	go run ./internal/docgen/measured docs/test/engines.md < table.md
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"

	"mailproof/internal/docgen"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: measured PAGE < TABLES")
	}
	if err := write(os.Args[1]); err != nil {
		log.Fatalf("writing %s: %v", os.Args[1], err)
	}
}

func write(path string) error {
	tables, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	if tables = bytes.TrimSpace(tables); len(tables) == 0 {
		return errors.New("no measurements on standard input")
	}
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page, err := docgen.Replace(string(old), "measured", fmt.Sprintf("%s\n\nMeasured at %s.", tables, commit()))
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

func commit() string {
	head, err := exec.Command("git", "log", "-1", "--no-show-signature", "--abbrev=8", "--format=commit `%h` of %cs").Output()
	if err != nil {
		return "an unknown commit"
	}
	name := string(bytes.TrimSpace(head))
	// Another measurement may have just changed docs/.
	if exec.Command("git", "diff", "--quiet", "HEAD", "--", ":!docs").Run() != nil {
		name += ", with local changes"
	}
	return name
}
