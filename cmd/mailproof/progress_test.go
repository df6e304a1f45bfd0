//go:build linux

package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func twoVariants() runner.Scenario {
	return runner.Scenario{Name: "kill", Variants: []runner.Variant{{Policy: "at-most-once"}, {Policy: "at-least-once"}}}
}

// logOfARun returns the lines of 15 s of start, 75 s of a variant and 15 s of clean-up.
func logOfARun(t *testing.T, verbose bool) string {
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		s := twoVariants()
		p := newProgress(&out, []runner.Scenario{s}).watch(t.Context(), verbose)
		defer p.end()
		p.Server("system", "building")
		p.Server("kafka", "starting")
		p.Server("postgres", "ready after 1 s")
		time.Sleep(15 * time.Second)
		q := queue.New(queue.Capacity{})
		require.NoError(t, q.Add(queue.Job{Takes: 75 * time.Second})[0].Wait(t.Context()))
		p.follow(q)
		p.Begin(2, 2, s, s.Variants[0])
		for range 75 {
			p.Status(runner.Status{Scenario: s.Name, Policy: "at-most-once", Phase: "faults", Confirmed: 1456, Bookings: 6020})
			time.Sleep(time.Second)
		}
		p.Done(summary.Scenario{Name: s.Name, Policy: "at-most-once", Verdict: verify.Pass, Outcomes: verify.Outcomes{Confirmed: 9, Delivered: 7, Alerted: 2}})
		p.step("removing data")
		time.Sleep(15 * time.Second)
	})
	return out.String()
}

func TestProgressInALogNamesSilentStepsAndFinishedVariants(t *testing.T) {
	t.Parallel()
	require.Regexp(t, `^ 0:10  building the system; starting kafka
 0:20  about 1:10 left.* 0 of 2 .*kill/at-most-once.* 1456 booked.*
 0:50  about 0:40 left.*
 1:20  about 0:10 left.*
 1:30  \[1/2\] PASS kill/at-most-once.* 7 delivered, 2 alerted
 1:40  removing data
$`, logOfARun(t, false))
	detail := logOfARun(t, true)
	require.Contains(t, detail, "postgres ready")
	require.Contains(t, detail, "1456")
	require.NotContains(t, detail, "6020", "the workload may end before its plan")
}

func TestProgressInATerminalErasesOnlyItsOwnLines(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := twoVariants()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	p := newProgress(&out, []runner.Scenario{s})
	p.screen, p.interrupted = screen{live: true, width: 40}, ctx.Done()
	frame := func() string {
		out.Reset()
		p.refresh()
		return out.String()
	}
	for i, v := range s.Variants {
		p.Begin(i+1, 2, s, v)
	}
	require.Regexp(t, `^(.{1,39}\n){2}.{1,39}$`, frame())
	require.True(t, strings.HasPrefix(frame(), "\r\x1b[A\x1b[A\x1b[J"))
	p.Done(summary.Scenario{Name: s.Name, Policy: "at-most-once", Verdict: verify.Pass})
	require.NotContains(t, frame(), "at-most-once")
	interrupt()
	require.NotContains(t, frame(), "\x1b", "the message about Ctrl-C stays")
}
