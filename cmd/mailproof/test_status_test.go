//go:build linux

package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALogSaysWhatIsAwaitedAfterAChangeOrAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		show := newTestScreen(&out)
		show.begin("faults", "")
		show.progress("0 of 2 done\nrefused: order 1 of 20")
		time.Sleep(25 * time.Second)
		show.progress("0 of 2 done\nrefused: waits for missing emails, 50 s left")
		time.Sleep(50 * time.Second)
		show.say("a result")
		show.progress("1 of 2 done")
		time.Sleep(11 * time.Second)
		show.clear()
		time.Sleep(2 * time.Minute)
		require.Equal(t, `  (after 10 s, faults: 0 of 2 done; refused: order 1 of 20)
  (after 70 s, faults: 0 of 2 done; refused: waits for missing emails, 50 s left)
a result
  (after 85 s, faults: 1 of 2 done)
`, out.String())
	})
}

func TestATerminalsStatusFitsAndIsErased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		status := testStatus{out: &out, screen: screen{live: true, width: 20}, began: time.Now()}
		status.await(strings.Repeat(strings.Repeat("x", 30)+"\n", 30))
		status.clear()
		shown, erasing, _ := strings.Cut(out.String(), "\r")
		require.Regexp(t, `^(.{1,19}\n){6}  and 25 more$`, shown)
		require.Equal(t, 6, strings.Count(erasing, "\x1b[A"))
	})
}
