//go:build unix

package cli

import (
	"cmp"
	"syscall"
)

// runAs switches all threads to a user and group ID. The user comes last, because only root may change groups.
func runAs(id int) error {
	return cmp.Or(syscall.Setgroups(nil), syscall.Setgid(id), syscall.Setuid(id))
}
