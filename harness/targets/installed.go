package targets

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ErrNoSource ends a sentence that begins with what needs the source.
var ErrNoSource = errors.New(`needs mailproof's source and Go: in a clone, run "make build" and use bin/mailproof`)

// instrumented is the folder of an installation whose services have crash points and a clock that
// can be wrong. packaging/build.sh fills it.
const instrumented = "instrumented"

// Installed reports whether this program came from "make install" or from a package. It then never
// builds from a clone, whose source may be of another version than its own checks.
func Installed() bool {
	dir := ownFolder()
	info, err := os.Stat(filepath.Join(dir, instrumented))
	return dir != "" && err == nil && info.IsDir()
}

// installed returns those binaries of the installation in dir that stand for this build.
func (c BuildConfig) installed(dir string) (Binaries, error) {
	if c.Overlay != "" || slices.ContainsFunc(c.Tags, func(tag string) bool { return tag != "failpoint" }) {
		return Binaries{}, fmt.Errorf("building a changed system %w", ErrNoSource)
	}
	if c.ShiftableClock || len(c.Tags) > 0 {
		dir = filepath.Join(dir, instrumented)
	}
	b := in(dir)
	wanted := []string{b.Bookingd, b.Notifyd}
	if c.Monolith {
		wanted = []string{b.Monolithd}
	}
	if !areFiles(wanted...) {
		return Binaries{}, fmt.Errorf("the installation lacks %s: install mailproof again", strings.Join(wanted, " or "))
	}
	return b, nil
}

// ownFolder is that of the running program, after all links; "" if it is not known.
func ownFolder() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	return filepath.Dir(self)
}

func areFiles(paths ...string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || !info.Mode().IsRegular()
	})
}

// moduleRoot returns the clone to build from: that of the working directory, or else of the program.
func moduleRoot() (string, error) {
	if !Installed() {
		for _, dir := range []string{".", ownFolder()} {
			if root, ok := CloneOf(dir); ok {
				return root, nil
			}
		}
	}
	return "", ErrNoSource
}

// CloneOf returns the root of mailproof's source tree, if dir is in one.
func CloneOf(dir string) (root string, ok bool) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", false
	}
	for ; ; dir = filepath.Dir(dir) {
		body, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(body), "module mailproof\n") {
			return dir, true
		}
		if dir == filepath.Dir(dir) {
			return "", false
		}
	}
}
