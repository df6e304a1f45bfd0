//go:build race

package main

// raceFlags build the binary with the race detector when the tests have it.
// They are those of .ci/test.sh. With others, Go compiles most packages again.
func raceFlags() []string {
	return []string{"-race", "-gcflags=regexp/...=-race=false", "-gcflags=compress/...=-race=false"}
}
