package logtail

import (
	"time"

	"golang.org/x/sys/unix"
)

// birth returns when the file was created. It is not ok if the file system does not record that.
func (h *handle) birth() (at time.Time, ok bool) {
	var stat unix.Statx_t
	err := unix.Statx(int(h.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &stat)
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}, false
	}
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)), true
}
