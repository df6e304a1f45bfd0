package targets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Binaries are the programs of mailproof's own system.
type Binaries struct {
	Bookingd  string
	Notifyd   string
	Monolithd string
}

type BuildConfig struct {
	// Dir receives the binaries. Required.
	Dir string
	// Tags of the build, such as "failpoint".
	Tags []string
	// Overlay is a "go build -overlay" file: a planted defect.
	Overlay string
	// ShiftableClock builds programs whose wall clock can be wrong:
	// [PipelineConfig.Clocks].
	ShiftableClock bool
	// Monolith builds monolithd instead of the others.
	Monolith bool
}

// Build builds bookingd and notifyd, or monolithd. The compiler's cache makes a second call
// cheap. An [Installed] program builds nothing: it gets the binaries of its installation.
func Build(ctx context.Context, c BuildConfig) (Binaries, error) {
	if Installed() {
		return c.installed(ownFolder())
	}
	if c.Dir == "" {
		return Binaries{}, errors.New("build the system: no directory for the binaries")
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return Binaries{}, fmt.Errorf("build the system: %w", err)
	}
	root, err := moduleRoot()
	if err != nil {
		return Binaries{}, errors.New("the services of mailproof's own system are not next to this program: install all of mailproof, or run it in a clone")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Binaries{}, fmt.Errorf("build the system: %w", err)
	}
	if err := listSources(root); err != nil {
		return Binaries{}, fmt.Errorf("build the system: %w", err)
	}
	// An interrupted go command can leave its folder of half-built packages.
	half, err := os.MkdirTemp(dir, "half-built-")
	if err != nil {
		return Binaries{}, fmt.Errorf("build the system: %w", err)
	}
	defer os.RemoveAll(half)
	if c.ShiftableClock {
		if c.Overlay, err = shiftableClock(c.Overlay, half); err != nil {
			return Binaries{}, fmt.Errorf("build the system: %w", err)
		}
	}
	cmd := exec.CommandContext(ctx, "go", c.args(dir)...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), withoutCgo, "GOTMPDIR="+half)
	if c.ShiftableClock {
		useLinkedRoot(cmd, half)
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = giveUp
	if out, err := cmd.CombinedOutput(); err != nil {
		return Binaries{}, fmt.Errorf("build the system: go %s: %w\n%s", strings.Join(cmd.Args[1:], " "), err, out)
	}
	return in(dir), nil
}

// listSources makes the system's files inputs of a calling test. "go test" notes the folders that a test reads
// itself, but not those that a child process compiles, and would report a cached result after a change to them.
func listSources(root string) error {
	visit := func(_ string, _ fs.DirEntry, err error) error { return err }
	return errors.Join(filepath.WalkDir(filepath.Join(root, "system"), visit), filepath.WalkDir(filepath.Join(root, "internal"), visit))
}

// giveUp is how long an interrupted build may take to clean up.
const giveUp = 5 * time.Second

// withoutCgo and -trimpath are the Makefile's settings. With others, Go compiles every package again.
const withoutCgo = "CGO_ENABLED=0"

func (c BuildConfig) args(dir string) []string {
	// Without debug information, linking is faster.
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-w", "-o", dir + string(filepath.Separator)}
	if len(c.Tags) > 0 {
		args = append(args, "-tags="+strings.Join(c.Tags, ","))
	}
	if c.Overlay != "" {
		args = append(args, "-overlay="+c.Overlay)
	}
	if c.Monolith {
		return append(args, "./system/cmd/monolithd")
	}
	return append(args, "./system/cmd/bookingd", "./system/cmd/notifyd")
}

func in(dir string) Binaries {
	return Binaries{
		Bookingd: filepath.Join(dir, "bookingd"), Notifyd: filepath.Join(dir, "notifyd"), Monolithd: filepath.Join(dir, "monolithd"),
	}
}

// Beside returns the binaries that lie beside the running program, as "make
// build" and "make install" leave them; ok is false when one is missing.
func Beside() (b Binaries, ok bool) {
	dir := ownFolder()
	if b = in(dir); dir == "" || !areFiles(b.Bookingd, b.Notifyd, b.Monolithd) {
		return Binaries{}, false
	}
	return b, true
}
