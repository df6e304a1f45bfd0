//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"mailproof/cmd/mailproof/internal/ran"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/reports"
)

// The files of "search --coverage", beside the report.
const (
	notRunName  = "not-run.txt"
	profileName = "cover.out"
)

// countedCode is the services of a search, built with counters.
type countedCode struct {
	blocks *ran.Blocks
	dir    string
}

// countCode changes cfg, so that the services of a target count which of their statements run.
func countCode(ctx context.Context, target string, cfg *runner.InfraConfig) (*countedCode, error) {
	source, err := ran.List(ctx, target != monolith, target != pipeline)
	if err != nil {
		return nil, fmt.Errorf("--coverage: %w", err)
	}
	c := &countedCode{}
	if c.dir, err = os.MkdirTemp("", "mailproof-coverage-"); err != nil {
		return nil, fmt.Errorf("--coverage: %w", err)
	}
	if c.blocks, err = ran.CountBlocks(ctx, source, c.dir); err != nil {
		c.remove()
		return nil, fmt.Errorf("--coverage: %w", err)
	}
	cfg.Overlay, cfg.Env = c.blocks.Overlay, append(slices.Clone(cfg.Env), c.blocks.Env())
	return c, nil
}

// save adds what has run to the result, and writes its files.
func (c *countedCode) save(dir string, result *summary.Search) error {
	code, profile, err := c.blocks.Report()
	if err != nil {
		return err
	}
	result.Code = code
	return errors.Join(
		os.WriteFile(filepath.Join(dir, notRunName), []byte(reports.CodeText(code)), 0o644),
		os.WriteFile(filepath.Join(dir, profileName), profile, 0o644))
}

func (c *countedCode) remove() { _ = os.RemoveAll(c.dir) }
