//go:build linux

package trace

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// call is a system call that a thread is about to make.
type call struct {
	*Tracer
	pid  int
	args [6]uint64
}

// cwd stands in for the argument that names the folder of a relative path.
const cwd = -1

// calls decodes each system call that is traced, by its number.
var calls = func() map[uint64]func(call) {
	all := map[uint64]func(call){
		unix.SYS_OPENAT: func(c call) { c.note(c.path(0, 1), opening(c.args[2])) },
		unix.SYS_OPENAT2: func(c call) {
			if how := c.read(2, 8); len(how) == 8 {
				flags := binary.NativeEndian.Uint64(how)
				c.note(c.path(0, 1), opening(flags))
			}
		},
		unix.SYS_EXECVE:     uses(Read, cwd, 0),
		unix.SYS_EXECVEAT:   uses(Read, 0, 1),
		unix.SYS_STATX:      uses(Read, 0, 1),
		unix.SYS_FACCESSAT:  uses(Read, 0, 1),
		unix.SYS_FACCESSAT2: uses(Read, 0, 1),
		unix.SYS_READLINKAT: uses(Read, 0, 1),
		unix.SYS_GETDENTS64: func(c call) { c.note(c.folder(0), List) },
		unix.SYS_MKDIRAT:    func(c call) { c.mkdir(c.path(0, 1)) },
		unix.SYS_TRUNCATE:   uses(Write, cwd, 0),
		unix.SYS_UNLINKAT:   uses(Replace, 0, 1),
		unix.SYS_MKNODAT:    uses(Replace, 0, 1),
		unix.SYS_SYMLINKAT:  uses(Replace, 1, 2),
		unix.SYS_LINKAT:     uses(Replace, 2, 3),
		unix.SYS_RENAMEAT2:  renameAt,
		unix.SYS_CONNECT:    func(c call) { c.socket(Connect) },
		unix.SYS_BIND:       func(c call) { c.socket(Bind) },
	}
	maps.Copy(all, ofArchitecture)
	return all
}()

// uses decodes a call whose arguments at these positions are a folder and a path.
func uses(use Use, folder, name int) func(call) {
	return func(c call) { c.note(c.path(folder, name), use) }
}

func renameAt(c call) {
	c.note(c.path(0, 1), Replace)
	c.note(c.path(2, 3), Replace)
}

func opening(flags uint64) Use {
	switch {
	case flags&unix.O_DIRECTORY != 0, flags&(unix.O_ACCMODE|unix.O_CREAT|unix.O_TRUNC) == 0:
		return Read
	case flags&(unix.O_ACCMODE|unix.O_APPEND|unix.O_TRUNC) == unix.O_WRONLY|unix.O_APPEND:
		return Append
	}
	return Write
}

// mkdir tells a new folder from one that "mkdir -p" passes.
func (c call) mkdir(path string) {
	if _, err := os.Lstat(path); err == nil {
		c.note(path, Read)
	} else {
		c.note(path, Replace)
	}
}

func (c call) socket(use Use) {
	address := c.read(1, int(min(c.args[2], unix.SizeofSockaddrUnix)))
	if len(address) < 4 {
		return
	}
	switch family := binary.NativeEndian.Uint16(address); {
	case family == unix.AF_UNIX:
		path := c.absolute(cwd, text(address[2:]))
		if _, err := os.Stat(fmt.Sprintf("/proc/%d/root%s", c.pid, path)); err == nil || use == Bind {
			c.note(path, use)
		}
	case use == Connect && (family == unix.AF_INET || family == unix.AF_INET6):
		c.result.Ports[int(binary.BigEndian.Uint16(address[2:]))] = true
	}
}

func (c call) note(path string, use Use) {
	switch {
	case !strings.HasPrefix(path, "/"):
	case len(c.result.Paths) >= maxPaths:
		c.fail(fmt.Errorf("it uses more than %d paths", maxPaths))
	default:
		c.result.Paths[path] |= use
	}
}

// path is "" if the call names none.
func (c call) path(folder, name int) string {
	return c.absolute(folder, text(c.read(name, unix.PathMax)))
}

func (c call) absolute(folder int, name string) string {
	if name == "" || name[0] == '/' {
		return name
	}
	if base := c.folder(folder); base != "" {
		return base + "/" + name
	}
	return ""
}

func (c call) folder(arg int) string {
	link := fmt.Sprintf("/proc/%d/cwd", c.pid)
	if arg != cwd && int32(c.args[arg]) != unix.AT_FDCWD {
		link = fmt.Sprintf("/proc/%d/fd/%d", c.pid, int32(c.args[arg]))
	}
	path, err := os.Readlink(link)
	if err != nil {
		c.fail(err)
	}
	return path
}

// read returns up to n bytes to which an argument points. They are valid until the next read.
func (c call) read(arg, n int) []byte {
	local := unix.Iovec{Base: &c.buffer[0]}
	local.SetLen(n)
	got, err := unix.ProcessVMReadv(c.pid, []unix.Iovec{local}, []unix.RemoteIovec{{Base: uintptr(c.args[arg]), Len: n}}, 0)
	if err != nil {
		c.fail(os.NewSyscallError("process_vm_readv", err))
		return nil
	}
	return c.buffer[:got]
}

func text(b []byte) string {
	b, _, _ = bytes.Cut(b, []byte{0})
	return string(b)
}
