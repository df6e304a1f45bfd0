// Package runas gives a server the user and the environment that it runs with.
package runas

import (
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"mailproof/harness/infra/guardian"
)

// User returns the user of the server's package if the caller is root. Otherwise it returns
// nil, which means the caller.
func User(name string) (*guardian.User, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("this server does not run as root: %w", err)
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("user %s: %w", name, err)
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("group of user %s: %w", name, err)
	}
	return &guardian.User{UID: uint32(uid), GID: uint32(gid)}, nil
}

// Give gives path and everything in it to owner, unless owner is nil. The caller must not use
// the folder afterwards, because owner can replace files by links.
func Give(path string, owner *guardian.User) error {
	if owner == nil {
		return nil
	}
	var all []string
	err := filepath.WalkDir(path, func(p string, _ fs.DirEntry, err error) error {
		all = append(all, p)
		return err
	})
	if err != nil {
		return err
	}
	for _, p := range slices.Backward(all) { // path last: until then nobody else can enter it
		if err := os.Lchown(p, int(owner.UID), int(owner.GID)); err != nil {
			return err
		}
	}
	return nil
}

// Path is $PATH of a server.
const Path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Env is the environment of every server: nothing of the caller's, which
// could hold settings such as PGPORT, ERL_FLAGS or JAVA_TOOL_OPTIONS.
func Env(home string, more ...string) []string {
	return append([]string{
		"PATH=" + Path,
		"HOME=" + home,
		"LANG=C.UTF-8",
		"LC_ALL=C.UTF-8",
	}, more...)
}

// CheckEntry rejects a folder that other users cannot enter, such as one below root's home. The
// server's own error would name neither folder nor reason.
func CheckEntry(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	for d := dir; ; d = filepath.Dir(d) {
		info, err := os.Stat(d)
		if err != nil {
			return err
		}
		if info.Mode().Perm()&0o001 == 0 {
			return fmt.Errorf("the data would be below %s, which users other than its owner cannot enter: set TMPDIR to another folder", d)
		}
		if d == filepath.Dir(d) {
			return nil
		}
	}
}
