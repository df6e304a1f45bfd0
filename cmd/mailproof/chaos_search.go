//go:build linux

package main

import (
	"context"
	"errors"
	"path/filepath"

	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios/search"
)

// searchedServices are those that the groups start besides the services of the scenarios.
func (f chaosFlags) searchedServices() []string {
	if f.searchGroups {
		return servicesOf(monolith)
	}
	return nil
}

// chaosSearch is the search of "chaos --search" and "chaos --search-groups". It runs whatever the scenarios' verdict is.
type chaosSearch struct {
	binary string
	flags  searchFlags
	on     *runner.InfraLauncher
	queue  *queue.Queue
	show   *progress

	search *search.Search // nil until it has begun
	end    searchEnd
}

func (f chaosFlags) newSearch(binary string, on *runner.InfraLauncher, q *queue.Queue, runDir string, show *progress) *chaosSearch {
	flags := searchFlags{
		length: f.search, groups: f.searchGroups, shrink: shrinkFor, seed: f.seed, out: filepath.Join(filepath.Dir(runDir), "search"),
		target: pipeline, overlay: f.overlay, env: f.env, keepsLate: true,
	}
	if on.Versions().RabbitMQ == "" {
		flags.target = monolith
	}
	flags.alsoMonolith = flags.groups && flags.target == pipeline
	return &chaosSearch{binary: binary, flags: flags, on: on, queue: q, show: show}
}

func (c *chaosSearch) run(ctx context.Context) {
	coverage, loading := search.LoadCoverage(c.flags.coverageFile())
	dir, making := c.flags.folder()
	c.end.err = errors.Join(loading, making)
	if c.end.err != nil {
		return
	}
	c.show.line("search for %s, folder %s", c.flags.extent(), dir)
	c.search = c.flags.newSearch(c.on, dir, coverage, c.show)
	c.search.Queue = c.queue
	c.end = c.flags.run(ctx, c.search, c.show)
}

// finish adds the result to the summary, once nothing else runs.
func (c *chaosSearch) finish(ctx context.Context, sum *summary.Run) error {
	err := c.end.err
	switch {
	case c.search != nil:
		sum.Search, err = c.flags.conclude(ctx, c.binary, c.search, c.end, c.show)
		sum.Search.Dir = filepath.Join("..", "search", filepath.Base(c.search.Dir))
	case err != nil:
		sum.Search = &summary.Search{Verdict: verify.HarnessError, Reason: err.Error()}
	}
	sum.Verdict = sum.Search.Verdict
	if sum.Left > 0 {
		sum.Verdict = verify.Worse(sum.Verdict, verify.Undecided)
	}
	for _, sc := range sum.Scenarios {
		sum.Verdict = verify.Worse(sum.Verdict, sc.Verdict)
	}
	return err
}
