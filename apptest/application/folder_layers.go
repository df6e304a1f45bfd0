//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/tree"
	"mailproof/apptest/snapshot"
)

// changesFolder, in the scratch folder, is the upper layer of the overlay, or the whole copy.
const changesFolder = "layers/changes"

func (s *System) changes() string { return filepath.Join(s.scratch, changesFolder) }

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
func (s *System) makeLayers() (err error) {
	layers := filepath.Dir(s.changes())
	if s.file.CopyFolder || s.file.Compose != "" { // the engine cannot see the run's memory
		s.disk, err = os.MkdirTemp(s.machine.Snapshots.Dir, "layers")
	} else {
		s.disk, err = diskFor(layers, s.machine.Snapshots.Dir)
	}
	if s.disk != "" {
		err = s.mount(s.disk, layers, "", unix.MS_BIND, "")
	}
	if err != nil {
		return err
	}
	original, err := os.Stat(s.file.Dir)
	if err != nil {
		return err
	}
	return errors.Join(os.Mkdir(filepath.Join(layers, "work"), 0o700), os.Mkdir(s.changes(), 0o700), tree.SetAttributes(s.changes(), original))
}

// showOverlay mounts the application's folder below the run's changes.
func (s *System) showOverlay(ctx context.Context) error {
	layers := filepath.Dir(s.changes())
	options, ok := overlayOptions(layers)
	s.userOverlay, s.noXattrs = options == userOptions, !ok
	lower, folders := "lowerdir=%s", []string{s.file.Dir, s.changes(), filepath.Join(layers, "work")}
	dir, err := realPath(s.file.Dir)
	if err != nil {
		return err
	}
	own, err := s.ownedLayer(ctx)
	if err != nil {
		return fmt.Errorf("copy the files of other owners and groups: %w", err)
	}
	for _, layer := range []string{own, s.sandbox.Additions(dir)} {
		if entries, _ := os.ReadDir(layer); len(entries) > 0 {
			lower += ":%s"
			folders = slices.Insert(folders, 0, layer)
		}
	}
	if err := s.overlay(s.folder, lower+",upperdir=%s,workdir=%s"+options, folders...); err != nil {
		return fmt.Errorf("%w. No overlay is possible here: %s", err, setCopyFolder)
	}
	return nil
}

// ownedLayer returns a folder with the user's own copies of what is [tree.Unmapped]. The first run
// makes it for all.
func (s *System) ownedLayer(ctx context.Context) (string, error) {
	if os.Getuid() == 0 {
		return "", nil
	}
	home := s.machine.Snapshots.Dir
	if _, overlaps := below(s.file.Dir, home); overlaps { // the kernel refuses a layer inside another
		home = s.scratch
	}
	layer := filepath.Join(home, "owned")
	if _, err := os.Stat(layer); err == nil {
		return layer, nil
	}
	next, err := os.MkdirTemp(home, "owned")
	if err != nil {
		return "", err
	}
	unmapped, copied := tree.Unmapped(ctx, s.file.Dir), s.copied()
	if err := tree.Copy(ctx, s.file.Dir, next, func(name string) bool { return unmapped[name] && copied(name) }); err != nil {
		return "", err
	}
	return layer, os.Rename(next, layer)
}

// showCopy mounts a real copy of the application's folder.
func (s *System) showCopy(ctx context.Context) error {
	if !s.restored {
		if err := tree.Copy(ctx, s.file.Dir, s.changes(), s.copied()); err != nil {
			return err
		}
	}
	return s.mount(s.changes(), s.folder, "", unix.MS_BIND, "")
}

// copied accepts the entries of the application's folder, except mailproof's own reports and temporary files.
func (s *System) copied() func(name string) bool {
	var own []string
	for _, path := range []string{s.dir, s.scratch, s.machine.Snapshots.Dir, s.machine.Snapshots.Cache.Dir} {
		if name, ok := below(s.file.Dir, path); ok {
			own = append(own, name)
		}
	}
	reports, hasReports := below(s.file.Dir, filepath.Dir(filepath.Dir(s.dir)))
	return func(name string) bool {
		isReport := hasReports && filepath.Dir(name) == reports && snapshot.Report.MatchString(filepath.Base(name))
		return !isReport && !slices.Contains(own, name)
	}
}

const setCopyFolder = `add "copy-folder: yes" to mailproof.yaml, which gives each run a real copy of the folder`

var (
	crossDevice = regexp.MustCompile(`(?i:cross-device link)|\bEXDEV\b`)
	notCopiedUp = regexp.MustCompile(`(?i:value too large for defined data type)|\bEOVERFLOW\b`)
	notRemoved  = regexp.MustCompile(`(?i:input/output error)|\bEIO\b`)
)

// folderHint explains an error in the logs that the application may have only in a test, or returns "".
// It quotes no line, so that the same error has the same hint in every run.
func (s *System) folderHint() string {
	if s.folder == "" {
		return ""
	}
	const ownMount = "Nothing can be renamed between its folder, $RUN_DIR and other folders, which are separate mounts in a test."
	logs := strings.Join(s.logTails(), "\n")
	switch {
	case s.userOverlay && crossDevice.MatchString(logs):
		return "The application logged a cross-device link. Its folder is an overlay, which cannot rename an existing folder: " + setCopyFolder + ". " + ownMount
	case crossDevice.MatchString(logs):
		return "The application logged a cross-device link. " + ownMount
	case s.userOverlay && notCopiedUp.MatchString(logs):
		return `The application logged "value too large". Its folder is an overlay, which cannot change some files of other owners: ` + setCopyFolder + "."
	case s.noXattrs && notRemoved.MatchString(logs):
		return "The application logged an input/output error. Its folder is an overlay, which cannot remove folders on this machine: " + setCopyFolder + "."
	}
	return ""
}
