package runner

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// answeringTarget answers after a second. It refuses each confirmation, and reopens.
type answeringTarget struct {
	fakeTarget
	targets.Answering
}

func answeredClients(clock func() int64, record func(evidence.Record)) *Clients {
	target := &answeringTarget{}
	c := NewClients(target, clock, record)
	c.parts.Customer = target
	return c
}

func (*answeringTarget) Book(context.Context, string, string) error { return nil }

func (*answeringTarget) Key(_ string, generation int) string { return fmt.Sprint("v", generation) }

func (*answeringTarget) Request(ctx context.Context, o *evidence.Op, _ targets.Way) {
	sleep.For(ctx, time.Second)
	o.Outcome, o.Saw = evidence.OpOK, &evidence.BookingState{Status: "CANCELLED", Generation: o.Generation}
	switch Deed(o.Name) {
	case Confirm:
		o.Outcome = evidence.OpFail
	case Reopen:
		o.Saw.Generation++
	}
}

func TestRequestsOfARoundAreOpenTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var made []string
		start := time.Now()
		c := answeredClients(func() int64 { return int64(time.Since(start)) }, func(r evidence.Record) {
			mu.Lock()
			defer mu.Unlock()
			made = append(made, fmt.Sprint(time.Duration(r.Op.Call), " ", r.Op.Name, " ", r.Op.Key))
		})
		c.act(t.Context(), Booking{ID: "b1", Then: []Step{
			{Do: Cancel, Together: true}, {Do: Reopen, Together: true}, {Do: Cancel, After: Duration(time.Second)}, {Do: Ask, Together: true},
		}}, 0)
		require.ElementsMatch(t, []string{"0s confirm v1", "0s cancel v1", "0s reopen v2", "2s cancel v2", "2s ask v2"}, made)
	})
}

func TestALateRequestNamesItsOwnGeneration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var made []string
		c := answeredClients(func() int64 { return 0 }, func(r evidence.Record) {
			made = append(made, fmt.Sprint(r.Op.Name, " ", r.Op.Generation))
		})
		c.act(t.Context(), Booking{ID: "b1", Then: []Step{{Do: Cancel}, {Do: Reopen}, {Do: Cancel}, {Do: Reopen, Generation: 1}}}, 0)
		require.Equal(t, []string{"confirm 1", "cancel 1", "reopen 1", "cancel 2", "reopen 1"}, made)
	})
}

func TestEachChangeAfterAReopeningNamesItsGeneration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var made []string
		c := answeredClients(func() int64 { return 0 }, func(r evidence.Record) {
			made = append(made, fmt.Sprint(r.Op.Name, " ", r.Op.Generation))
		})
		c.act(t.Context(), Booking{ID: "b1", Then: []Step{{Do: Cancel}, {Do: Reopen}, {Do: Ask}, {Do: Cancel}, {Do: Reopen}, {Do: Cancel}}}, 0)
		require.Equal(t, []string{"confirm 0", "cancel 0", "reopen 1", "ask 0", "cancel 2", "reopen 2", "cancel 3"}, made)
	})
}

func TestDrawnCustomersRepeatEachRequestLate(t *testing.T) {
	t.Parallel()
	customers, err := DrawCustomers(rand.New(rand.NewPCG(1, 1)), 4000, 25, false)
	require.NoError(t, err)
	endings := map[string]bool{}
	for _, b := range customers {
		if last := len(b.Then) - 1; last > 0 && b.Then[last].Generation == 1 {
			endings[fmt.Sprint(b.Then[last].Do, " after ", b.Then[last-1].Do)] = true
		}
	}
	require.Len(t, endings, 6, "each of three requests meets an open and a cancelled booking")
}

func TestDrawnCustomersRace(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		monolith := seed%2 == 0
		customers, err := DrawCustomers(rand.New(rand.NewPCG(seed, 1)), 200, 25, monolith)
		require.NoError(t, err)
		require.Greater(t, len(slices.DeleteFunc(customers, func(b Booking) bool { return !b.races() })), 10)
	}
}

func TestRacesThatCannotBeRunAreRefused(t *testing.T) {
	t.Parallel()
	plan := Plan{DuringFaults: []Booking{{Then: []Step{{Do: Cancel, Together: true}, {Do: CancelAgain}}}}}
	require.ErrorContains(t, NewClients(&fakeTarget{}, nil, nil).possible(plan), "cannot send requests together")
	require.ErrorContains(t, answeredClients(nil, nil).possible(plan), `not "cancel-again"`)
}
