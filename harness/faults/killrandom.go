package faults

import (
	"context"
	"fmt"
	"sync"
	"time"

	"mailproof/internal/sleep"
)

// KillAtRandom kills a process at moments that the seed drew, whatever it is
// doing, and starts it again.
type KillAtRandom struct {
	*series[int] // ids of the killed processes
	victim       Process
	one          *sync.Mutex
}

// NewKillAtRandom prepares one kill after each gap. Faults that kill the same
// process share the lock one.
func NewKillAtRandom(victim Process, gaps []time.Duration, one *sync.Mutex) *KillAtRandom {
	k := &KillAtRandom{victim: victim, one: one}
	k.series = newSeries[int]("kill-at-random", victim.Name(), len(gaps), func(ctx context.Context) error {
		for _, gap := range gaps {
			if !sleep.For(ctx, gap) {
				return ctx.Err()
			}
			if err := k.kill(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return k
}

// Processes is the one that is killed.
func (k *KillAtRandom) Processes() []string { return []string{k.victim.Name()} }

func (k *KillAtRandom) kill(ctx context.Context) error {
	k.one.Lock()
	defer k.one.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	pid := k.victim.PID()
	if err := killAndRestart(ctx, k.victim, func() error { return nil }); err != nil {
		return err
	}
	k.add(pid)
	return nil
}

// Witness lists the processes that died.
func (k *KillAtRandom) Witness(context.Context) (Witness, error) {
	pids, err := k.results("kills")
	if len(pids) == 0 {
		return Witness{}, err
	}
	return Witness{Text: fmt.Sprintf("%s got SIGKILL %d times (process ids %v)", k.target, len(pids), pids), Count: len(pids)}, nil
}
