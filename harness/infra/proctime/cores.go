package proctime

import (
	"os"
	"runtime"
	"strconv"
	"strings"
)

// Cores returns how many cores this process can use: those that it may run on, or fewer if its
// container has a CPU quota.
func Cores() int {
	read := func(name string) string {
		text, _ := os.ReadFile("/sys/fs/cgroup/" + name) // without the file there is no quota
		return string(text)
	}
	return min(withQuota(read("cpu.max")), withQuota(read("cpu/cpu.cfs_quota_us")+" "+read("cpu/cpu.cfs_period_us")))
}

// withQuota reads a quota and its period, such as "150000 100000". Part of a core does not count.
func withQuota(text string) int {
	if words := strings.Fields(text); len(words) == 2 {
		quota, _ := strconv.Atoi(words[0]) // "max" and "-1" mean none
		period, _ := strconv.Atoi(words[1])
		if quota > 0 && period > 0 {
			return min(runtime.NumCPU(), max(1, quota/period))
		}
	}
	return runtime.NumCPU()
}
