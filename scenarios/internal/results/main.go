// Command results writes the page of "make results" from saved runs of "mailproof gate" and
// "mailproof chaos". It runs nothing:
//
//	go run ./scenarios/internal/results PAGE RUN...
//
// Runs on the same versions of the servers share a column. Every result of every run is shown, so a
// later pass hides no failure. If something has not passed, the page is written, and the exit code is 1.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: results PAGE RUN...")
	}
	if err := write(os.Args[1], os.Args[2:]); err != nil {
		log.Fatalf("results: %v", err)
	}
}

var errNotAllPassed = errors.New("not everything was run and has passed")

// write leaves the page as it is if a run cannot be read.
func write(path string, dirs []string) error {
	sections, err := readSections(dirs)
	if err != nil {
		return err
	}
	page, err := render(sections)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
		return err
	}
	for _, s := range sections {
		if !s.passed() {
			return fmt.Errorf("%s is written; on %s, %w", path, s.Servers, errNotAllPassed)
		}
	}
	return nil
}
