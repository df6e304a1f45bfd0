package proctime

import (
	"time"

	"github.com/prometheus/procfs"
)

// DiskWait returns for how long, since the machine's start, all of its work has waited for a disk. It is 0 if the kernel
// gives no pressure stall information.
func DiskWait() time.Duration {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	pressure, err := fs.PSIStatsForResource("io")
	if err != nil || pressure.Full == nil {
		return 0
	}
	return time.Duration(pressure.Full.Total) * time.Microsecond
}
