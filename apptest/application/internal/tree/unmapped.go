//go:build linux

package tree

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Unmapped returns the entries below dir that the user may change, but not through an overlay, and
// the folders above them. A user namespace maps only the user's id and primary group, and the kernel
// refuses to copy up, rename or remove an entry that has another.
func Unmapped(ctx context.Context, dir string) map[string]bool {
	unmapped, needed, writable := map[string]bool{}, map[string]bool{}, map[string]bool{}
	canWrite := func(name string) bool {
		can, known := writable[name]
		if !known {
			can = unix.Access(filepath.Join(dir, name), unix.W_OK) == nil
			writable[name] = can
		}
		return can
	}
	for line := range strings.SplitSeq(find(ctx, dir, ".", "-xdev", "-printf", `%U:%G %P\0`), "\x00") {
		owner, name, _ := strings.Cut(line, " ")
		if owner != "1:1" && name != "" {
			unmapped[name] = true
		}
		if len(unmapped) == 0 || name == "" {
			continue
		}
		changeable := strings.HasPrefix(owner, "1:") || canWrite(filepath.Dir(name)) || canWrite(name)
		// A change copies up each folder above it too.
		for found := false; changeable && name != "." && !needed[name]; name = filepath.Dir(name) {
			if found = found || unmapped[name]; found {
				needed[name] = true
			}
		}
	}
	return needed
}

// searchDepth is how far below a folder [Writable] looks, as from / to /var/lib/shop/uploads.
const searchDepth = "4"

// Writable is a quick [Unmapped] for the whole machine. It returns the entries of other owners at and near the starts that
// the user may change, and the folders that hold entries of the user. It does not look into these entries.
func Writable(starts []string) []string {
	expression := `-xdev -maxdepth ` + searchDepth + ` -mindepth 1 -type l -o -uid 1 -gid 1 -printf %h\0 -prune -o -writable -print0`
	found := strings.Split(find(context.Background(), "/", slices.Concat(starts, strings.Fields(expression))...), "\x00")
	found = slices.DeleteFunc(append(found, starts...), func(path string) bool { return !filepath.IsAbs(path) })
	slices.Sort(found)
	return slices.Compact(found)
}

// find prints a folder before its content. It looks from a namespace in which the user is 1:1, because an
// unmapped id shows as that of nobody, who may be the user.
func find(ctx context.Context, dir string, args ...string) string {
	find := exec.CommandContext(ctx, "find", args...)
	find.Dir = dir
	find.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 1, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 1, HostID: os.Getgid(), Size: 1}},
	}
	out, _ := find.Output() // it also fails for a folder that it cannot read
	return string(out)
}
