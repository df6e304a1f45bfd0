package faults

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func ticks() func() int64 {
	n := int64(0)
	return func() int64 { n++; return n }
}

func TestOutagesComeInSequence(t *testing.T) {
	t.Parallel()
	var order []string
	note := func(what string) { order = append(order, what) } // acts never overlap: no lock
	act := func(name string) Outage {
		return Outage{Title: name, Target: "part", Inject: func(context.Context) (Witness, error) {
			note(name)
			return Witness{Text: "seen " + name, Count: 1}, nil
		}}
	}
	clock := ticks()
	var runs []*Run
	for _, f := range Sequence(clock, func(context.Context) error { note("settled"); return nil }, act("one"), act("two")) {
		runs = append(runs, NewRun(f, func() int64 { return 1000 }))
	}
	for _, r := range runs {
		require.NoError(t, r.Inject(t.Context()))
	}
	for _, r := range runs {
		require.NoError(t, r.Wait(t.Context()))
		require.NoError(t, r.Remove(t.Context()))
		require.NoError(t, r.Witness(t.Context()))
	}
	require.Equal(t, []string{"one", "settled", "two", "settled"}, order)
	one, two := runs[0].Record(), runs[1].Record()
	require.Equal(t, evidence.Installed, one.Outcome)
	require.False(t, one.Unfinished)
	require.Equal(t, "seen one", one.Witness)
	require.Less(t, one.Start, one.End)
	require.Less(t, one.End, two.Start, "the record's span is the act's, not that of Inject and Remove")
	require.Less(t, two.End, int64(1000))
}

func TestActThatFailsIsMended(t *testing.T) {
	t.Parallel()
	mended, injected := false, false
	all := Sequence(ticks(), nil,
		Outage{
			Title: "broken", Target: "part",
			Inject:  func(context.Context) (Witness, error) { return Witness{}, errors.New("no") },
			Cleanup: func(context.Context) error { mended = true; return nil },
		},
		Outage{Title: "next", Inject: func(context.Context) (Witness, error) { injected = true; return Witness{Text: "seen"}, nil }})
	runs := []*Run{NewRun(all[0], ticks()), NewRun(all[1], ticks())}
	for _, r := range runs {
		require.NoError(t, r.Inject(t.Context()))
	}
	require.NoError(t, runs[1].Wait(t.Context()))
	for _, r := range runs {
		require.NoError(t, r.Remove(t.Context()))
		require.NoError(t, r.Witness(t.Context()))
	}
	require.True(t, mended)
	require.True(t, injected)
	require.Equal(t, evidence.Indeterminate, runs[0].Record().Outcome)
	require.Empty(t, runs[0].Record().Witness)
}

func TestOutageBeforeItsTurn(t *testing.T) {
	t.Parallel()
	begun := make(chan struct{})
	all := Sequence(ticks(), nil,
		Outage{Title: "long", Inject: func(ctx context.Context) (Witness, error) {
			close(begun)
			<-ctx.Done()
			return Witness{}, ctx.Err()
		}},
		Outage{Title: "never", Inject: func(context.Context) (Witness, error) {
			return Witness{}, errors.New("it struck")
		}})
	first, second := NewRun(all[0], ticks()), NewRun(all[1], ticks())
	require.NoError(t, first.Inject(t.Context()))
	require.NoError(t, second.Inject(t.Context()))
	<-begun
	require.NoError(t, second.Remove(t.Context()))
	require.NoError(t, first.Remove(t.Context()))
	require.NoError(t, second.Witness(t.Context()))
	require.Empty(t, second.Record().Witness)
	require.Equal(t, evidence.Installed, second.Record().Outcome, "without a witness the run is invalid")
	require.True(t, first.Record().Unfinished)
	require.True(t, second.Record().Unfinished)
	require.Less(t, first.Record().Start, first.Record().End)
	require.Equal(t, second.Record().Start, second.Record().End, "it was never in place")
}

// The record spans Strike alone: Ready comes before, Restore after.
func TestActInThreeSteps(t *testing.T) {
	t.Parallel()
	clock := ticks()
	var readyAt, restoredAt int64
	f := Sequence(clock, nil, Outage{
		Title: "three", Target: "part",
		Prepare: func(context.Context) error { readyAt = clock(); return nil },
		Inject:  func(context.Context) (Witness, error) { return Witness{Text: "away", Count: 1}, nil },
		Restore: func(context.Context) (string, error) { restoredAt = clock(); return ", and back", nil },
	})[0]
	r := NewRun(f, ticks())
	require.NoError(t, r.Inject(t.Context()))
	require.NoError(t, r.Wait(t.Context()))
	require.NoError(t, r.Remove(t.Context()))
	require.NoError(t, r.Witness(t.Context()))
	require.Equal(t, "away, and back", r.Record().Witness)
	require.Less(t, readyAt, r.Record().Start)
	require.Less(t, r.Record().End, restoredAt)

	mended := false
	f = Sequence(clock, nil, Outage{
		Title: "unrestored", Target: "part",
		Inject:  func(context.Context) (Witness, error) { return Witness{Text: "away"}, nil },
		Restore: func(context.Context) (string, error) { return "", errors.New("no") },
		Cleanup: func(context.Context) error { mended = true; return nil },
	})[0]
	r = NewRun(f, ticks())
	require.NoError(t, r.Inject(t.Context()))
	require.NoError(t, r.Wait(t.Context()))
	require.NoError(t, r.Remove(t.Context()))
	require.True(t, mended)
	require.Equal(t, evidence.Indeterminate, r.Record().Outcome)
}
