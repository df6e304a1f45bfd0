package targets

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Releases returns the commits of the earlier releases, the oldest first.
func Releases() []string {
	return []string{
		firstRelease, "3ee7648", "d26ea514", "c6dccd07", "2df4e90e", "ecb38825", "34a8cde4", "1bd41e08", "2d12db98", "90a51c68",
		"c3b956ae", "97e9e85a", "2f55f719", "7a906158",
	}
}

// LastRelease is the only release whose processes may run beside today's, and to which one may roll back.
func LastRelease() string {
	releases := Releases()
	return releases[len(releases)-1]
}

// CheckRelease returns why the services of a release cannot be built here, or nil.
func CheckRelease(ctx context.Context, commit string) error {
	root, err := moduleRoot()
	if err != nil {
		return fmt.Errorf("building release %s %w", commit, err)
	}
	if err := runIn(ctx, root, "git", "rev-parse", "--verify", "--end-of-options", commit+"^{commit}"); err != nil {
		return fmt.Errorf("release %s is built from the git history, which is not here (git fetch --unshallow completes a shallow clone): %w", commit, err)
	}
	return nil
}

// buildingRelease keeps variants that run in parallel from building the same release.
var buildingRelease sync.Mutex

// BuildRelease builds bookingd and notifyd of a commit from the git history. They are kept in
// bin/releases of the source tree, because a release does not change.
func BuildRelease(ctx context.Context, commit string) (Binaries, error) {
	if err := CheckRelease(ctx, commit); err != nil {
		return Binaries{}, err
	}
	root, err := moduleRoot()
	if err != nil {
		return Binaries{}, err
	}
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	dir := filepath.Join(root, "bin", "releases", commit)
	if _, err := os.Stat(dir); err == nil {
		return in(dir), nil
	}
	if err := buildCommit(ctx, root, commit, dir); err != nil {
		return Binaries{}, fmt.Errorf("build release %s: %w", commit, err)
	}
	return in(dir), nil
}

// buildCommit makes dir last, so that it never holds half a build.
func buildCommit(ctx context.Context, root, commit, dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	source, err := os.MkdirTemp(filepath.Dir(dir), ".source-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(source) }() // make clean removes what is left
	archive := filepath.Join(source, "source.tar")
	if err := runIn(ctx, root, "git", "archive", "--output", archive, commit); err != nil {
		return err
	}
	if err := runIn(ctx, source, "tar", "-xf", archive); err != nil {
		return err
	}
	built := filepath.Join(source, "built")
	if err := runIn(ctx, source, "go", BuildConfig{}.args(built)...); err != nil {
		return err
	}
	if err := os.Rename(built, dir); !errors.Is(err, os.ErrExist) { // else another run was faster
		return err
	}
	return nil
}

func runIn(ctx context.Context, dir, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), withoutCgo, "GOWORK=off")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = giveUp
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(string(out)))
	}
	return nil
}
