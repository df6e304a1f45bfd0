package trace

import "golang.org/x/sys/unix"

const architecture = unix.AUDIT_ARCH_AARCH64

var ofArchitecture = map[uint64]func(call){unix.SYS_FSTATAT: uses(Read, 0, 1), unix.SYS_RENAMEAT: renameAt}
