//go:build linux

package application

import (
	"bytes"
	"debug/buildinfo"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"mailproof/harness/infra/setup"
)

// ClockLag is how long a process may take to see that its [Clock] was set: libfaketime reads the
// file once in a second.
const ClockLag = time.Second

// Clock is the wall clock of the processes that have its [Clock.Env]. It can be set forward, so that
// a retry after five minutes needs no five minutes. Monotonic clocks stay as they are: a step ends
// no sleep and no time limit of a connection.
//
// A nil Clock is one that cannot be moved.
type Clock struct{ dir string }

// newClock returns nil if libfaketime is not installed.
func newClock() (*Clock, error) {
	installed, ok := setup.Faketime()
	if !ok || strings.ContainsAny(os.TempDir(), ": ") { // LD_PRELOAD cannot name such a path
		return nil, nil
	}
	library, err := mended(installed)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", installed, err)
	}
	base, err := filepath.Abs(os.TempDir())
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(base, "mailproof-clock-")
	if err != nil {
		return nil, err
	}
	c := &Clock{dir}
	// Postgres, and some applications, run as another user.
	if err := errors.Join(os.Chmod(dir, 0o755), writeForAll(c.library(), library), c.Set(0)); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// mended returns a copy of libfaketime without two defects of version 0.9.10, which no variable
// turns off. Its clock_nanosleep fails for the monotonic clock, and with it each time.sleep of
// Python 3.11. And each killed process leaves files in /dev/shm, which break a later process with
// the same id.
func mended(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file, err := elf.NewFile(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return nil, err
	}
	table, info := file.SectionByType(elf.SHT_DYNSYM), uint64(4) // where a symbol has its binding
	if file.Class == elf.ELFCLASS32 {
		info = 12
	}
	for i, s := range symbols { // without the table's first entry
		if s.Name == "clock_nanosleep" && s.Section != elf.SHN_UNDEF {
			data[table.Offset+uint64(i+1)*table.Entsize+info] = elf.ST_INFO(elf.STB_LOCAL, elf.STT_FUNC)
		}
	}
	// It does without shared memory if the semaphore cannot be made, as with a slash in its name.
	return bytes.ReplaceAll(data, []byte("/faketime_sem_"), []byte("/faketime/sem_")), nil
}

// writeForAll replaces a file at once, whatever the umask is.
func writeForAll(path string, data []byte) error {
	next := path + ".next"
	if err := errors.Join(os.WriteFile(next, data, 0o644), os.Chmod(next, 0o644)); err != nil {
		return err
	}
	return os.Rename(next, path)
}

func (c *Clock) library() string { return filepath.Join(c.dir, "libfaketime.so") }

func (c *Clock) file() string { return filepath.Join(c.dir, "ahead") }

// Env returns the variables that give a process this clock.
func (c *Clock) Env() map[string]string {
	if c == nil {
		return nil
	}
	return map[string]string{
		"LD_PRELOAD": c.library(), "FAKETIME_TIMESTAMP_FILE": c.file(), "FAKETIME_CACHE_DURATION": "0",
		// With another value, timed waits of Python hang, and those of Java end at once.
		"FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0",
		// Files must grow older with a step, and keep the times that a queue gives them.
		"NO_FAKE_STAT": "1", "FAKE_UTIME": "0",
		// After 0.9.12, the change that [mended] makes no longer turns the shared memory off.
		"FAKETIME_DISABLE_SHM": "1",
	}
}

// list is [Clock.Env] as a command takes it.
func (c *Clock) list() (env []string) {
	for name, value := range c.Env() {
		env = append(env, name+"="+value)
	}
	return env
}

// Set puts the clock so many whole seconds ahead of the real one.
func (c *Clock) Set(ahead time.Duration) error {
	if c == nil {
		return nil
	}
	return writeForAll(c.file(), fmt.Appendf(nil, "+%d\n", ahead/time.Second))
}

func (c *Clock) close() error {
	if c == nil {
		return nil
	}
	return os.RemoveAll(c.dir)
}

// helpers only start other programs, so their clock says nothing about the application.
var helpers = []string{"sh", "dash", "bash", "busybox", "sleep", "env", "flock", "timeout", "unshare", "mount", "tee", "cat"}

// Followers looks at the programs that the processes run at this moment, and says for each name
// whether it has the clock. Go programs ask the kernel themselves; static programs, and those whose
// parent has cleared the environment, have not loaded the library.
func (c *Clock) Followers(s *Supervisor) map[string]bool {
	found := map[string]bool{}
	if c == nil {
		return found
	}
	for _, p := range s.programs() {
		exe, err := p.Executable()
		name := filepath.Base(exe)
		if err != nil || exe == "" || found[name] || slices.Contains(helpers, name) {
			continue
		}
		if follows, known := c.followedBy(p); known {
			found[name] = follows
		}
	}
	return found
}

// followedBy reports whether a program has the clock. That is not known while the program starts or ends.
func (c *Clock) followedBy(p procfs.Proc) (follows, known bool) {
	args, _ := p.CmdLine() // empty during execve
	if len(args) == 0 {
		return false, false
	}
	if filepath.Base(args[0]) == "sendmail" || args[0] == "/proc/self/exe" { // usually mailproof's own
		return false, false
	}
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.PID))
	has := func(name string) bool { return bytes.Contains(mappings, []byte(name)) }
	if err != nil || !has("[stack]") { // it has ended, perhaps in the middle of the read
		return false, false
	}
	if _, notGo := buildinfo.ReadFile(fmt.Sprintf("/proc/%d/exe", p.PID)); notGo == nil {
		return false, true
	}
	// The dynamic loader maps the libraries of LD_PRELOAD before libc.
	loading := has("/ld-linux") && !has("/libc.so")
	return has(c.library()), !loading
}
