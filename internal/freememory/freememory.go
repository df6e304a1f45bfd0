// Package freememory reads how much more memory this process and its children can use without swapping.
package freememory

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Amount is what the tightest limit leaves.
type Amount struct {
	Bytes int64  // math.MaxInt64 if no limit could be read
	Of    string // what has that limit, such as "this machine"
}

// hierarchy is where a version of cgroups keeps its figures.
type hierarchy struct {
	controller string // in /proc/self/cgroup
	mount      string
	limitFile  string
	used       []string // the fields of memory.stat that the kernel cannot reclaim, unlike the page cache
}

var hierarchies = []hierarchy{
	{"", "sys/fs/cgroup", "memory.max", []string{"anon", "shmem"}},
	{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes", []string{"total_rss", "total_shmem"}},
}

// Read considers the machine, the cgroup of this process, and each cgroup above that one.
func Read() Amount { return read(os.DirFS("/")) }

func read(root fs.FS) Amount {
	free := Amount{math.MaxInt64, "this machine"}
	if kiB, ok := field(text(root, "proc/meminfo"), "MemAvailable:"); ok {
		free.Bytes = kiB << 10
	}
	for _, h := range hierarchies {
		for _, group := range h.groups(root) {
			if left := h.left(root, group); left < free.Bytes {
				free = Amount{left, "the cgroup " + group}
			}
		}
	}
	return free
}

// groups always includes the root, which is where a container finds its own cgroup.
func (h hierarchy) groups(root fs.FS) []string {
	all := []string{"/"}
	for line := range strings.Lines(text(root, "proc/self/cgroup")) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 || !slices.Contains(strings.Split(parts[1], ","), h.controller) {
			continue
		}
		for group := path.Join("/", parts[2]); group != "/"; group = path.Dir(group) {
			all = append(all, group)
		}
	}
	return all
}

func (h hierarchy) left(root fs.FS, group string) int64 {
	left, err := strconv.ParseInt(text(root, path.Join(h.mount, group, h.limitFile)), 10, 64)
	if err != nil { // the limit is "max", or the file does not exist
		return math.MaxInt64
	}
	stat := text(root, path.Join(h.mount, group, "memory.stat"))
	for _, name := range h.used {
		used, _ := field(stat, name)
		left -= used
	}
	return max(0, left)
}

// text is empty for a file that cannot be read.
func text(root fs.FS, name string) string {
	body, _ := fs.ReadFile(root, name)
	return strings.TrimSpace(string(body))
}

// field returns the number after name, in a table with one name on each line.
func field(table, name string) (int64, bool) {
	for line := range strings.Lines(table) {
		if words := strings.Fields(line); len(words) >= 2 && words[0] == name {
			n, err := strconv.ParseInt(words[1], 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
