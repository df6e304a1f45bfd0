//go:build linux

package application

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"mailproof/apptest/application/internal/sandbox"
	"mailproof/apptest/snapshot"
	"mailproof/harness/infra/guardian"
)

// outsideFolder, in the scratch folder, has what the run changes outside the application's folder.
const outsideFolder = "layers/outside"

// sharedPaths returns those of Share without their links.
func (f File) sharedPaths() (paths []string, err error) {
	for _, path := range f.Share {
		resolved, err := realPath(path)
		if err != nil {
			return nil, fmt.Errorf("share in mailproof.yaml lists %s, which cannot be found: %w", path, err)
		}
		paths = append(paths, resolved)
	}
	return paths, nil
}

// reachable are the paths of the machine that the commands really reach.
func (w *Workspace) reachable() []string { return slices.Concat(w.shared, realPaths(w.engine)) }

func (w *Workspace) newSandbox() (err error) {
	changes := filepath.Join(w.scratch, outsideFolder)
	options, _ := overlayOptions(filepath.Dir(changes))
	if w.disk != "" && options == userOptions {
		options += ",volatile" // or the end of each overlay waits for the whole disk
	}
	w.sandbox, err = sandbox.New(sandbox.Config{
		Dir: filepath.Join(w.scratch, "sandbox"), Changes: changes, Work: changes + "-work", Options: options,
		Memo: w.machine.Snapshots.Dir, Used: w.file.usedFolders(),
	}, w.reachable())
	return err
}

// absolutePath finds those in a command or in a log.
var absolutePath = regexp.MustCompile(`(?:^|[\s"'‘“=:(<>\[]|//)(/[^\s"'’”:;,()<>\]]+)`)

func pathsIn(text string) (paths []string) {
	for _, found := range absolutePath.FindAllStringSubmatch(text, -1) {
		paths = append(paths, filepath.Clean(found[1]))
	}
	return paths
}

// usedFolders are the folders outside its own in which the application is likely to write.
func (f File) usedFolders() (folders []string) {
	paths := append(pathsIn(strings.Join(f.texts(), " ")), filepath.Dir(f.Dir), os.TempDir())
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"} {
		paths = append(paths, os.Getenv(name))
	}
	for _, path := range paths {
		for ; filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
			if info, err := os.Stat(path); err == nil && info.IsDir() {
				folders = append(folders, path)
				break
			}
		}
	}
	return realPaths(folders...)
}

// buildSandbox gives the commands a throwaway copy of the machine, in which only the run's own files and [File.Share] are real.
// project is the folder of the compose project, or "".
func (w *Workspace) buildSandbox(project string) error {
	if w.sandbox == nil {
		return nil
	}
	dir, err := realPath(w.file.Dir)
	if err != nil {
		return err
	}
	binds := []sandbox.Bind{{Source: w.folder, Target: dir}}
	for _, path := range slices.Concat(realPaths(w.scratch, w.homes), w.reachable()) {
		binds = append(binds, sandbox.Bind{Source: path, Target: path})
	}
	readable := []string{w.certificates, project}
	if clock := w.machine.Clock; clock != nil {
		readable = append(readable, clock.dir)
	}
	for _, path := range realPaths(readable...) {
		binds = append(binds, sandbox.Bind{Source: path, Target: path, ReadOnly: true})
	}
	err = w.sandbox.Build(binds)
	if errors.Is(err, syscall.EPERM) {
		return forbidden("files", err)
	}
	if err != nil {
		return fmt.Errorf("protect the machine's files from changes: %w", err)
	}
	return nil
}

// inSandbox lets a database server see the files that the commands see. A client can make it read and write them, as with COPY.
func (w *Workspace) inSandbox(c guardian.Command) guardian.Command {
	if w.sandbox == nil {
		return c
	}
	words := w.sandbox.Enter()
	if c.User != nil {
		words = append(words, fmt.Sprint("--setuid=", c.User.UID), fmt.Sprint("--setgid=", c.User.GID))
	}
	words = append(words, "/bin/sh", "-c", `cd "$0" && exec "$@"`, c.Dir, c.Path)
	c.Path = words[0]
	c.Args = append(words[1:], c.Args...)
	c.User = nil
	return c
}

// mountsDigest changes with the machine's mounts, each of which has a layer of its own in a snapshot.
func mountsDigest() string {
	mounts, _ := sandbox.Mounts() // the sandbox reports the error
	return snapshot.Digest(slices.Sorted(maps.Keys(mounts))...)
}
