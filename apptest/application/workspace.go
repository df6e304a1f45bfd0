//go:build linux

package application

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"mailproof/apptest/application/internal/sandbox"
)

// Workspace is the files of a system: its logs, and a throwaway view of the application's folder and of the machine.
type Workspace struct {
	file    File
	machine *Machine
	origin  *origin

	dir          string   // of the logs
	certificates string   // folder of those that the commands trust
	homes        string   // has a folder for each database
	shared       []string // the real paths of [File.Share]
	engine       string   // the socket of the container engine, "" without compose

	// Without [Isolate], these stay empty.
	scratch     string // in memory
	folder      string // the application's, as the commands see it
	disk        string // has the changes of folder, if scratch does not
	userOverlay bool   // folder is an overlay with [userOptions]
	noXattrs    bool   // see [overlayOptions]
	mounts      mounts
	sandbox     *sandbox.Sandbox
}

// makeTempDirs makes the folders of the certificates and of the databases.
func (w *Workspace) makeTempDirs(ctx context.Context) (err error) {
	w.certificates, err = w.machine.guardian.TempDir(ctx, "mailproof-trust-")
	if err == nil && w.file.Compose == "" {
		w.homes, err = w.machine.guardian.TempDir(ctx, "mailproof-services-")
	}
	return err
}

// protectFolder gives the run's commands a temporary overlay or copy of the application's folder. So a
// test does not change a developer's database file, and each run begins with the same files.
//
// Without [Isolate] the commands work in the real folder.
func (w *Workspace) protectFolder(ctx context.Context) error {
	if !Isolated() {
		return nil
	}
	if sharesMounts() {
		return fmt.Errorf("$%s is set, but this process has no mounts of its own: remove that variable", isolated)
	}
	var err error
	if w.origin.saves || w.origin.restored { // each mounts its own at the same path, which prepare may have stored
		w.scratch = cmp.Or(w.machine.Snapshots.Scratch, filepath.Join(w.machine.Snapshots.Dir, "run"))
		err = os.MkdirAll(w.scratch, 0o700)
	} else {
		w.scratch, err = os.MkdirTemp("", "mailproof-folder-")
	}
	if err != nil {
		return err
	}
	w.scratch, err = realPath(w.scratch)
	if err != nil {
		return err
	}
	w.folder = filepath.Join(w.scratch, "seen")
	if err := w.fillScratch(ctx); err != nil {
		return fmt.Errorf("protect the folder %s from changes: %w", w.file.Dir, err)
	}
	return nil
}

func (w *Workspace) fillScratch(ctx context.Context) error {
	if err := w.mounts.mount(w.machine.memory, w.scratch, w.machine.memory, 0, fmt.Sprintf("mode=755,uid=%d", os.Getuid())); err != nil {
		return err
	}
	for _, dir := range []string{filepath.Dir(w.changes()), w.folder, w.runDir()} {
		if err := os.Mkdir(dir, 0o777); err != nil {
			return err
		}
	}
	if err := w.makeLayers(); err != nil {
		return err
	}
	if w.origin.restored {
		if err := w.machine.Snapshots.Restore(ctx, filesArchive, w.scratch); err != nil {
			return err
		}
	}
	if err := w.newSandbox(); err != nil {
		return err
	}
	if w.file.CopyFolder {
		return w.showCopy(ctx)
	}
	return w.showOverlay(ctx)
}

// below returns path as it is called inside dir, and whether it is there.
func below(dir, path string) (string, bool) {
	dir, _ = filepath.EvalSymlinks(dir)
	path, _ = filepath.EvalSymlinks(path)
	inside, err := filepath.Rel(dir, path)
	return inside, err == nil && path != "" && filepath.IsLocal(inside)
}

// sharesMounts reports whether this process is known to have the mounts of the machine.
func sharesMounts() bool {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	machine, err := os.Readlink("/proc/1/ns/mnt")
	return err == nil && own == machine && os.Getpid() != 1
}

func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// close takes back all mounts, and removes the temporary files.
func (w *Workspace) close() (err error) {
	err = errors.Join(w.sandbox.Close(), w.mounts.close())
	_ = os.RemoveAll(w.disk) // a process that the run has left may still write; the guardian removes the rest
	if w.scratch != "" && !w.origin.saves && !w.origin.restored {
		err = errors.Join(err, os.Remove(w.scratch))
	}
	return errors.Join(err, os.RemoveAll(w.certificates), os.RemoveAll(w.homes))
}

func (w *Workspace) log(name string) string { return filepath.Join(w.dir, name+".log") }

// runDir is $RUN_DIR. Where it can, it has a short path: that of a socket may have 107 bytes.
func (w *Workspace) runDir() string { return filepath.Join(cmp.Or(w.scratch, w.dir), "data") }

// keptData has the files of $RUN_DIR after the run.
func (w *Workspace) keptData() string { return filepath.Join(w.dir, "data") }

// TempDir is a folder in which the commands see the files that the caller makes.
func (w *Workspace) TempDir() string {
	if w.scratch == "" {
		return os.TempDir()
	}
	return w.scratch
}

// ownPaths are those of mailproof and of the kernel.
func (w *Workspace) ownPaths() []string {
	store := w.machine.Snapshots
	paths := []string{"/proc", "/sys", w.scratch, w.homes, w.certificates, filepath.Dir(w.dir), store.Dir, store.Cache.Dir, store.Cache.File}
	if clock := w.machine.Clock; clock != nil {
		paths = append(paths, clock.dir)
	}
	return slices.Concat(w.mounts.targets, realPaths(slices.Concat(paths, w.mounts.targets, w.machine.ownFiles)...))
}
