//go:build !linux

package smtp

// hungUp cannot look behind unread bytes here.
func hungUp(uintptr) bool { return false }
