package faults

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
)

func watchOf(steps ...Step) (*stepWatch, []target) {
	w := newStepWatch(&armed{Application: &Application{}})
	w.breaks.Steps = steps
	var all []target
	for i, s := range steps {
		all = append(all, target{Step: s, index: i})
	}
	return w, all
}

func TestAQuickTestHoldsOnlyTheCommitsOfAnOrder(t *testing.T) {
	t.Parallel()
	step := func(process, service, name string) Step { return Step{Process: process, Service: service, Name: name} }
	enqueue, send := step("web", application.Redis, "LPUSH"), step("web", TheMailServer, "final dot")
	for want, steps := range map[string][]Step{
		"COMMIT": {enqueue, step("web", application.MySQL, "COMMIT"), step("worker", application.MySQL, "UPDATE"), send, step("web", application.MySQL, "DELETE")},
		"LPUSH":  {enqueue, step("worker", application.Redis, "LREM"), send},
	} {
		w, all := watchOf(steps...)
		kept, leftOut := w.keepCommits(all)
		require.Len(t, kept, 1)
		require.Equal(t, want, kept[0].Name)
		require.Len(t, leftOut, len(steps)-2)
	}
}

func TestAReaderCountsIfItHasReadATableOfTheCommitSince(t *testing.T) {
	t.Parallel()
	commit := Step{Process: "web", call: call{name: "COMMIT", writes: "INSERT orders, INSERT outbox"}}
	w, _ := watchOf(commit, Step{Process: "relay"})
	w.readers = []reader{
		{process: "reports", sql: "sends nothing", tables: []string{"orders"}, last: 9},
		{process: "relay", sql: "another table", tables: []string{"box"}, last: 9},
		{process: "relay", sql: "the outbox", tables: []string{"users", "outbox"}, last: 5},
	}
	require.Equal(t, "relay: the outbox", w.readerOf(commit, 4))
	require.Equal(t, "relay: the outbox", w.readerOf(Step{call: call{name: "INSERT outbox"}}, 4))
	require.Empty(t, w.readerOf(commit, 5))
}

func TestACommitIsHeldUntilItIsOvertakenWithinLimits(t *testing.T) {
	t.Parallel()
	for overtakenAfter, want := range map[time.Duration]time.Duration{time.Second: slowStep, 5 * time.Second: 5 * time.Second, time.Hour: longestHold} {
		synctest.Test(t, func(t *testing.T) {
			held := &trap{overtaken: make(chan struct{})}
			defer time.AfterFunc(overtakenAfter, func() { close(held.overtaken) }).Stop()
			began := time.Now()
			held.holdSlowStep(t.Context())
			require.Equal(t, want, time.Since(began))
		})
	}
}
