package queue

import (
	"context"
	"time"

	"mailproof/harness/infra"
	"mailproof/harness/infra/proctime"
	"mailproof/internal/freememory"
	"mailproof/internal/sleep"
)

const (
	// jobMemory is what the services of a job, their connections to Postgres and its evidence need, in bytes.
	jobMemory = 400_000_000
	// reservedMemory is for the servers and for the evidence of a campaign of 50,000 emails.
	reservedMemory = 3_000_000_000

	// serversCores is what the servers need even when idle.
	serversCores = 0.2
	// leastCores fits no two jobs.
	leastCores = 0.25

	// startTakes is the CPU time of a job's start. The machine is watched for so long, divided by the cores, before the
	// next job starts.
	startTakes = 3 * time.Second
	// freeShare of all cores' time must be free for one more job.
	freeShare = 0.2
)

// ThisMachine is the capacity of this machine's cores and free memory. Call it before the servers start.
func ThisMachine() Capacity {
	cores := proctime.Cores()
	capacity := capacityOf(cores, freememory.Read().Bytes)
	watchFor := max(startTakes/time.Duration(cores), 20*proctime.Tick)
	capacity.HasRoom = func(ctx context.Context) bool { return hasRoom(ctx, watchFor) }
	return capacity
}

func capacityOf(cores int, freeBytes int64) Capacity {
	fitMemory := (freeBytes - reservedMemory) / jobMemory
	capacity := Capacity{
		Jobs:  int(max(1, min(int64(infra.MaxSystems(cores)), fitMemory))),
		Cores: float64(cores) - serversCores,
	}
	if cores == 1 {
		capacity.Cores = leastCores
	}
	return capacity
}

// hasRoom notices what the jobs' cores do not say: that the machine is slow, or that other programs use it.
func hasRoom(ctx context.Context, watchFor time.Duration) bool {
	busyBefore, allBefore := proctime.Machine()
	if !sleep.For(ctx, watchFor) {
		return false
	}
	busy, all := proctime.Machine()
	busy -= busyBefore
	all -= allBefore
	return all > 0 && float64(all-busy) >= freeShare*float64(all)
}
