package trace

import "golang.org/x/sys/unix"

const architecture = unix.AUDIT_ARCH_X86_64

var ofArchitecture = map[uint64]func(call){
	unix.SYS_OPEN:       func(c call) { c.note(c.path(cwd, 0), opening(c.args[1])) },
	unix.SYS_NEWFSTATAT: uses(Read, 0, 1),
	unix.SYS_STAT:       uses(Read, cwd, 0),
	unix.SYS_LSTAT:      uses(Read, cwd, 0),
	unix.SYS_ACCESS:     uses(Read, cwd, 0),
	unix.SYS_READLINK:   uses(Read, cwd, 0),
	unix.SYS_MKDIR:      func(c call) { c.mkdir(c.path(cwd, 0)) },
	unix.SYS_CREAT:      uses(Write, cwd, 0),
	unix.SYS_UNLINK:     uses(Replace, cwd, 0),
	unix.SYS_RMDIR:      uses(Replace, cwd, 0),
	unix.SYS_MKNOD:      uses(Replace, cwd, 0),
	unix.SYS_SYMLINK:    uses(Replace, cwd, 1),
	unix.SYS_LINK:       uses(Replace, cwd, 1),
	unix.SYS_RENAMEAT:   renameAt,
	unix.SYS_RENAME: func(c call) {
		c.note(c.path(cwd, 0), Replace)
		c.note(c.path(cwd, 1), Replace)
	},
}
