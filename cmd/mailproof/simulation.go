//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"mailproof/harness/runner/queue"
)

const simulateFor = 20 * time.Second

// simulation is what the simulation of crashes has found.
type simulation struct {
	text   string // its figures, or the timeline of its failure; "" if it has not run to its end
	failed bool
}

// simulate runs the compiled tests of package sim, when the queue has a core for them.
func simulate(ctx context.Context, q *queue.Queue, program string, seed uint64, dir string) simulation {
	ticket := q.Add(queue.Job{Rank: queue.Ordinary, Cores: 0.8, Takes: simulateFor, Servers: "none"})[0]
	if ticket.Wait(ctx) != nil {
		return simulation{}
	}
	defer ticket.Done()
	figures := filepath.Join(dir, "simulation.txt")
	output, err := exec.CommandContext(ctx, program, "-test.run", "^TestSeveralCustomers$", "-test.cpu", "1",
		"-seed", fmt.Sprint(seed), "-for", simulateFor.String(), "-summary", figures).CombinedOutput()
	if err == nil {
		output, err = os.ReadFile(figures)
	}
	text := strings.TrimSpace(string(output))
	switch {
	case ctx.Err() != nil:
		return simulation{}
	case err != nil:
		return simulation{text: fmt.Sprintf("The simulation of crashes failed (%v):\n%s", err, text), failed: true}
	}
	return simulation{text: text}
}
