package freememory

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestTheTightestLimitCounts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		own   string
		files map[string]string
		want  Amount
	}{
		"no limit":                  {"0::/", map[string]string{"memory.max": "max"}, Amount{8192, "this machine"}},
		"a limit above the machine": {"0::/", map[string]string{"memory.max": "9000"}, Amount{8192, "this machine"}},
		"a container, whose page cache is free": {
			"0::/", map[string]string{"memory.max": "5000", "memory.stat": "anon 900\nfile 4000\nshmem 100"}, Amount{4000, "the cgroup /"},
		},
		"a parent": {"0::/ci/job", map[string]string{"ci/memory.max": "3000", "ci/job/memory.max": "max"}, Amount{3000, "the cgroup /ci"}},
		"version 1": {
			"5:cpu:/other\n4:memory:/job\n0::/",
			map[string]string{"memory/other/memory.limit_in_bytes": "1", "memory/job/memory.limit_in_bytes": "2000", "memory/job/memory.stat": "total_rss 500"},
			Amount{1500, "the cgroup /job"},
		},
		"version 1 in a container": {"4:memory:/docker/1f", map[string]string{"memory/memory.limit_in_bytes": "2000"}, Amount{2000, "the cgroup /"}},
	} {
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemTotal: 16 kB\nMemAvailable:    8 kB\n")},
			"proc/self/cgroup": {Data: []byte(c.own + "\n")},
		}
		for file, body := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(body + "\n")}
		}
		require.Equal(t, c.want, read(root), name)
	}
	require.Equal(t, int64(math.MaxInt64), read(fstest.MapFS{}).Bytes, "what cannot be read is no limit")
}
