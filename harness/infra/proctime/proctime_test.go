package proctime

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCPUTimeOfATree(t *testing.T) {
	t.Parallel()
	// 1 has the child 2, which has the child 3. 9 is another program.
	family := map[int][]int{1: {2}, 2: {3}}
	earlier := Table{own: map[int]times{1: {alive: 1, reaped: 10}, 2: {alive: 100}, 3: {alive: 1000, reaped: 500}, 9: {alive: 1e6}}, children: family}
	require.EqualValues(t, 1611, earlier.Since(Table{}, 1), "all are new")

	for name, c := range map[string]struct {
		now  Table
		want time.Duration
	}{
		"all go on": {
			Table{map[int]times{1: {2, 10}, 2: {120, 0}, 3: {1300, 500}, 9: {2e6, 0}}, family}, 1 + 20 + 300,
		},
		"a child ends, and its parent waits for it": {
			Table{map[int]times{1: {2, 10}, 2: {120, 1800}}, map[int][]int{1: {2}}}, 1 + 20 + 300,
		},
		"a child ends, and nobody waits for it": {
			Table{map[int]times{1: {2, 10}, 2: {120, 0}}, map[int][]int{1: {2}}}, 1 + 20,
		},
		"a server is killed with a child for which it does not wait, and starts again": {
			Table{map[int]times{1: {2, 110}, 4: {70, 0}}, map[int][]int{1: {4}}}, 1 + 70,
		},
		"a child begins and ends in between": {
			Table{map[int]times{1: {1, 50}, 2: {100, 0}, 3: {1000, 500}}, family}, 40,
		},
	} {
		require.Equal(t, c.want, c.now.Since(earlier, 1), name)
	}

	restarted := Table{own: map[int]times{5: {alive: 70}}}
	require.EqualValues(t, 70, restarted.Since(earlier, 5), "a container has a new pid after a restart")
}

func TestCPUTimeOfAProcessRises(t *testing.T) {
	before, err := Of(os.Getpid())
	require.NoError(t, err)
	after := before
	for sink, end := 0, time.Now().Add(5*time.Second); after < before+5*Tick && time.Now().Before(end); sink++ {
		after, err = Of(os.Getpid())
		require.NoError(t, err)
	}
	require.GreaterOrEqual(t, after, before+5*Tick)
}

func TestCPUTimeOfNoProcessIsAnError(t *testing.T) {
	_, err := Of(1 << 30)
	require.Error(t, err)
}
