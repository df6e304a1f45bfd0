// Command instrument builds bookingd and notifyd into a folder, with crash points and a clock that
// can be wrong. An installed mailproof runs them in the scenarios that need either.
package main

import (
	"context"
	"fmt"
	"os"

	"mailproof/harness/targets"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: instrument FOLDER")
		os.Exit(64)
	}
	config := targets.BuildConfig{Dir: os.Args[1], Tags: []string{"failpoint"}, ShiftableClock: true}
	if _, err := targets.Build(context.Background(), config); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
