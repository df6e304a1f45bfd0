//go:build linux

// Package tree copies an application's folder, or the part of it that an overlay cannot copy. It never writes to the original.
package tree

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// Copy fills the folder to with the entries of from that include accepts, by their relative names. It
// keeps modes and times, and for root the owners. It leaves out sockets, devices and what cannot be read.
func Copy(ctx context.Context, from, to string, include func(name string) bool) error {
	type folder struct {
		path string
		info fs.FileInfo
	}
	var folders []folder
	err := filepath.WalkDir(from+"/", func(path string, entry fs.DirEntry, err error) error { // the slash follows a link
		name, _ := filepath.Rel(from, path)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return unlessUnreadable(err)
		case name == "." || include(name):
		case entry.IsDir():
			return fs.SkipDir
		default:
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return unlessUnreadable(err)
		}
		target := filepath.Join(to, name)
		if !info.IsDir() {
			return CopyEntry(path, target, info)
		}
		folders = append(folders, folder{target, info})
		return os.MkdirAll(target, 0o700)
	})
	for _, f := range slices.Backward(folders) { // filling one changes its time, and may need more than its mode allows
		err = errors.Join(err, SetAttributes(f.path, f.info))
	}
	return err
}

// CopyMissing is [Copy] into a folder that keeps the files that it has.
func CopyMissing(from, to string) error {
	return Copy(context.Background(), from, to, func(name string) bool {
		info, err := os.Lstat(filepath.Join(to, name))
		return err != nil || info.IsDir()
	})
}

// unlessUnreadable drops the error of an entry that is another user's, or that has just been removed.
func unlessUnreadable(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// CopyEntry copies a file, a link or a named pipe.
func CopyEntry(from, to string, info fs.FileInfo) error {
	switch info.Mode().Type() {
	case fs.ModeSymlink:
		target, err := os.Readlink(from)
		if err != nil {
			return unlessUnreadable(err)
		}
		if err := os.Symlink(target, to); err != nil {
			return err
		}
	case fs.ModeNamedPipe:
		if err := unix.Mkfifo(to, 0o600); err != nil {
			return &os.PathError{Op: "mkfifo", Path: to, Err: err}
		}
	case 0:
		in, err := os.Open(from)
		if err != nil {
			return unlessUnreadable(err)
		}
		defer func() { _ = in.Close() }()
		out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		if err = errors.Join(err, out.Close()); err != nil {
			return err
		}
	default:
		return nil
	}
	return SetAttributes(to, info)
}

// SetAttributes gives path the mode and the time of another entry, and for root its owner.
func SetAttributes(path string, info fs.FileInfo) error {
	stat := info.Sys().(*syscall.Stat_t)
	if os.Getuid() == 0 {
		_ = os.Lchown(path, int(stat.Uid), int(stat.Gid)) // the root of a rootless container lacks some ids
	}
	if info.Mode().Type() != fs.ModeSymlink {
		if err := os.Chmod(path, info.Mode()); err != nil {
			return err
		}
	}
	at := unix.NsecToTimespec(info.ModTime().UnixNano())
	if err := unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &os.PathError{Op: "set the time of", Path: path, Err: err}
	}
	return nil
}
