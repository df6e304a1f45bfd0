//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/tree"
	"mailproof/apptest/snapshot"
)

// changesFolder, in the scratch folder, is the upper layer of the overlay, or the whole copy.
const changesFolder = "layers/changes"

func (w *Workspace) changes() string { return filepath.Join(w.scratch, changesFolder) }

// userOptions are those of an overlay that root has not mounted.
const userOptions = ",userxattr"

// overlayOptions returns those of an overlay whose changes are kept in dir. ok is false if dir
// lacks extended attributes, without which no folder can be removed. Before Linux 6.6, tmpfs has
// them only for root.
func overlayOptions(dir string) (options string, ok bool) {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		return userOptions, false
	}
	has := func(name string) bool {
		return unix.Setxattr(dir, name, []byte{1}, 0) == nil && unix.Removexattr(dir, name) == nil
	}
	if has("trusted.mailproof") {
		return ",redirect_dir=on", true // folders can be renamed; the kernel allows this only to root
	}
	return userOptions, has("user.mailproof")
}

// diskFor returns a new folder below disk, if that can keep an overlay's changes and memory cannot. Otherwise it returns "".
func diskFor(memory, disk string) (string, error) {
	if _, ok := overlayOptions(memory); ok || disk == "" {
		return "", nil
	}
	dir, err := os.MkdirTemp(disk, "layers")
	if err != nil {
		return "", err
	}
	if _, ok := overlayOptions(dir); !ok {
		return "", os.Remove(dir)
	}
	return dir, nil
}

// makeLayers makes the folders that keep what the run changes.
func (w *Workspace) makeLayers() (err error) {
	layers := filepath.Dir(w.changes())
	if w.file.CopyFolder || w.file.Compose != "" { // the engine cannot see the run's memory
		w.disk, err = os.MkdirTemp(w.machine.Snapshots.Dir, "layers")
	} else {
		w.disk, err = diskFor(layers, w.machine.Snapshots.Dir)
	}
	if w.disk != "" {
		err = w.mounts.mount(w.disk, layers, "", unix.MS_BIND, "")
	}
	if err != nil {
		return err
	}
	original, err := os.Stat(w.file.Dir)
	if err != nil {
		return err
	}
	return errors.Join(os.Mkdir(filepath.Join(layers, "work"), 0o700), os.Mkdir(w.changes(), 0o700), tree.SetAttributes(w.changes(), original))
}

// showOverlay mounts the application's folder below the run's changes.
func (w *Workspace) showOverlay(ctx context.Context) error {
	layers := filepath.Dir(w.changes())
	options, ok := overlayOptions(layers)
	w.userOverlay = options == userOptions
	w.noXattrs = !ok
	lower := "lowerdir=%s"
	folders := []string{w.file.Dir, w.changes(), filepath.Join(layers, "work")}
	dir, err := realPath(w.file.Dir)
	if err != nil {
		return err
	}
	own, err := w.ownedLayer(ctx)
	if err != nil {
		return fmt.Errorf("copy the files of other owners and groups: %w", err)
	}
	for _, layer := range []string{own, w.sandbox.Additions(dir)} {
		if entries, _ := os.ReadDir(layer); len(entries) > 0 {
			lower += ":%s"
			folders = slices.Insert(folders, 0, layer)
		}
	}
	if err := w.mounts.overlay(w.folder, lower+",upperdir=%s,workdir=%s"+options, folders...); err != nil {
		return fmt.Errorf("%w. No overlay is possible here: %s", err, setCopyFolder)
	}
	return nil
}

// ownedLayer returns a folder with the user's own copies of what is [tree.Unmapped]. The first run
// makes it for all.
func (w *Workspace) ownedLayer(ctx context.Context) (string, error) {
	if os.Getuid() == 0 {
		return "", nil
	}
	home := w.machine.Snapshots.Dir
	if _, overlaps := below(w.file.Dir, home); overlaps { // the kernel refuses a layer inside another
		home = w.scratch
	}
	layer := filepath.Join(home, "owned")
	if _, err := os.Stat(layer); err == nil {
		return layer, nil
	}
	next, err := os.MkdirTemp(home, "owned")
	if err != nil {
		return "", err
	}
	unmapped := tree.Unmapped(ctx, w.file.Dir)
	copied := w.copied()
	if err := tree.Copy(ctx, w.file.Dir, next, func(name string) bool { return unmapped[name] && copied(name) }); err != nil {
		return "", err
	}
	return layer, os.Rename(next, layer)
}

// showCopy mounts a real copy of the application's folder.
func (w *Workspace) showCopy(ctx context.Context) error {
	if !w.origin.restored {
		if err := tree.Copy(ctx, w.file.Dir, w.changes(), w.copied()); err != nil {
			return err
		}
	}
	return w.mounts.mount(w.changes(), w.folder, "", unix.MS_BIND, "")
}

// copied accepts the entries of the application's folder, except mailproof's own reports and temporary files.
func (w *Workspace) copied() func(name string) bool {
	var own []string
	for _, path := range []string{w.dir, w.scratch, w.machine.Snapshots.Dir, w.machine.Snapshots.Cache.Dir} {
		if name, ok := below(w.file.Dir, path); ok {
			own = append(own, name)
		}
	}
	reports, hasReports := below(w.file.Dir, filepath.Dir(filepath.Dir(w.dir)))
	return func(name string) bool {
		isReport := hasReports && filepath.Dir(name) == reports && snapshot.Report.MatchString(filepath.Base(name))
		return !isReport && !slices.Contains(own, name)
	}
}

const setCopyFolder = `add "copy-folder: yes" to mailproof.yaml, which gives each run a real copy of the folder`

// changesBelow returns the folder that has what the file's commands write below a folder of the application, or "".
func (w *Workspace) changesBelow(source string) string {
	inside, ok := below(w.file.Dir, source)
	if !ok {
		return ""
	}
	seen := filepath.Join(w.folder, inside)
	info, err := os.Stat(seen)
	if err != nil || os.Chmod(seen, info.Mode()) != nil { // any change lets the overlay make the folder
		return ""
	}
	return filepath.Join(w.disk, filepath.Base(changesFolder), inside)
}
