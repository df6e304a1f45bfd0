package queue

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/sleep"
)

const s = time.Second

// starts runs each job for as long as it takes, and returns at which second each began. during may be nil.
func starts(t *testing.T, capacity Capacity, during func(i int, ticket *Ticket), jobs ...Job) []int {
	t.Helper()
	seconds := make([]int, len(jobs))
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var running sync.WaitGroup
		for i, ticket := range New(capacity).Add(jobs...) {
			running.Go(func() {
				if err := ticket.Wait(t.Context()); err != nil {
					t.Error(err)
				}
				defer ticket.Done()
				seconds[i] = int(time.Since(began).Seconds())
				end := time.After(jobs[i].Takes)
				if during != nil {
					during(i, ticket)
				}
				<-end
			})
		}
		running.Wait()
	})
	return seconds
}

func TestWhenJobsStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		capacity Capacity
		jobs     []Job
		want     []int
	}{
		"the longest first": {Capacity{}, []Job{{Takes: s}, {Takes: 9 * s}, {Takes: 5 * s}}, []int{14, 0, 9}},
		"a short one of an earlier rank before it": {
			Capacity{}, []Job{{Rank: Ordinary, Takes: 9 * s}, {Rank: Early, Takes: s}}, []int{1, 0},
		},
		"a small one passes one that does not fit": {
			Capacity{Jobs: 9, Cores: 2}, []Job{{Cores: 1.5, Takes: 9 * s}, {Cores: 1.5, Takes: 8 * s}, {Cores: 0.5, Takes: s}}, []int{0, 9, 0},
		},
		"but none of an earlier rank": {
			Capacity{Jobs: 9, Cores: 2}, []Job{{Cores: 1.5, Takes: 9 * s}, {Cores: 1.5, Takes: 8 * s}, {Rank: Ordinary, Cores: 0.5, Takes: s}}, []int{0, 9, 9},
		},
		"one that is too large for the machine still runs": {Capacity{Jobs: 9, Cores: 2}, []Job{{Cores: 3, Takes: s}}, []int{0}},
		"none passes one that waits to be alone": {
			Capacity{Jobs: 9}, []Job{{Takes: 9 * s}, {Alone: true, Takes: 5 * s}, {Takes: s}}, []int{0, 9, 14},
		},
		"other servers go on beside an exclusive one": {
			Capacity{Jobs: 9},
			[]Job{{Rank: First, Takes: 9 * s}, {Rank: Ordinary, Takes: 7 * s}, {Rank: Ordinary, Exclusive: true, Takes: 5 * s}, {Rank: Ordinary, Servers: "light", Takes: s}},
			[]int{0, 14, 9, 0},
		},
		"but they leave it the cores once its servers are free": {
			Capacity{Jobs: 9, Cores: 2},
			[]Job{
				{Rank: First, Servers: "light", Cores: 1, Takes: 4 * s},
				{Rank: First, Servers: "light", Cores: 1, Takes: 2 * s},
				{Rank: Ordinary, Exclusive: true, Cores: 1.5, Takes: 5 * s},
				{Rank: Ordinary, Servers: "light", Cores: 1, Takes: 20 * s},
			},
			[]int{0, 0, 4, 9},
		},
		"one that mostly waits takes no room, but keeps its servers": {
			Capacity{},
			[]Job{{Rank: Throughout, Takes: 20 * s}, {Rank: Measuring, Alone: true, Takes: s}, Job{Takes: s}.Again()},
			[]int{0, 0, 20},
		},
		"a series runs in turn": {Capacity{Jobs: 9}, []Job{{Serial: "a", Takes: 2 * s}, {Serial: "a", Takes: s}, {Takes: s}}, []int{0, 2, 0}},
		"the machine is watched between two starts": {
			Capacity{Jobs: 9, HasRoom: func(ctx context.Context) bool { return sleep.For(ctx, 2*s) }},
			[]Job{{Takes: 9 * s}, {Takes: 9 * s}, {Takes: 9 * s}},
			[]int{0, 2, 4},
		},
		"a busy machine runs one after the other": {
			Capacity{Jobs: 9, HasRoom: func(ctx context.Context) bool { return !sleep.For(ctx, 2*s) }}, []Job{{Takes: 9 * s}, {Takes: s}}, []int{0, 10},
		},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, starts(t, c.capacity, nil, c.jobs...)) })
	}
}

func TestAJobGivesUpWhatItNoLongerNeeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first Job
		tell  func(*Ticket)
		want  int
	}{
		"its cores":                           {Job{Cores: 2}, (*Ticket).LoadEnded, 3},
		"its servers":                         {Job{Exclusive: true}, (*Ticket).LoadEnded, 3},
		"the machine, once it has measured":   {Job{Alone: true}, (*Ticket).Measured, 3},
		"not the machine after its load only": {Job{Alone: true}, (*Ticket).LoadEnded, 60},
	} {
		c.first.Takes = 60 * s
		during := func(i int, ticket *Ticket) {
			if i == 0 {
				time.Sleep(3 * s)
				c.tell(ticket)
			}
		}
		require.Equal(t, c.want, starts(t, Capacity{Jobs: 9, Cores: 2}, during, c.first, Job{Cores: 1, Takes: s})[1], name)
	}
}

func TestACancelledJobLeavesTheQueue(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	stop := errors.New("Ctrl-C")
	cancel(stop)
	tickets := New(Capacity{}).Add(Job{Alone: true}, Job{})
	require.ErrorIs(t, tickets[0].Wait(ctx), stop)
	require.NoError(t, tickets[1].Wait(t.Context()))
}

func TestOnlyJobsThatOverlapHadCompany(t *testing.T) {
	t.Parallel()
	tickets := New(Capacity{Jobs: 2}).Add(Job{}, Job{}, Job{})
	require.NoError(t, tickets[0].Wait(t.Context()))
	require.NoError(t, tickets[1].Wait(t.Context()))
	tickets[0].Done()
	tickets[1].Done()
	require.NoError(t, tickets[2].Wait(t.Context()))
	require.Equal(t, []bool{true, true, false}, []bool{tickets[0].HadCompany(), tickets[1].HadCompany(), tickets[2].HadCompany()})
}

func TestTheTimeLeftFallsWhileAJobRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := New(Capacity{Jobs: 9, Cores: 2})
		tickets := q.Add(Job{Alone: true, Takes: 100 * s}, Job{Cores: 1, Takes: 40 * s}, Job{Cores: 1, Takes: 40 * s})
		require.Equal(t, 140*s, q.Left())
		require.NoError(t, tickets[0].Wait(t.Context()))
		time.Sleep(30 * s)
		require.Equal(t, 110*s, q.Left())
		tickets[0].Done()
		tickets[1].Done()
		require.Equal(t, 40*s, q.Left(), "one job cannot use both cores")
	})
}

func TestTheCapacityFollowsTheCoresAndTheMemory(t *testing.T) {
	t.Parallel()
	const gB = 1_000_000_000
	require.Equal(t, 8, capacityOf(2, 24*gB).Jobs)
	require.Equal(t, Capacity{Jobs: 32, Cores: 15.8}, capacityOf(16, 64*gB))
	require.Equal(t, 5, capacityOf(16, 5*gB).Jobs)
	require.Equal(t, 1, capacityOf(2, 2*gB).Jobs)
	require.Less(t, capacityOf(1, 24*gB).Cores, 0.5)
}
