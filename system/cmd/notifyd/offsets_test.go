package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/ops/offsets"
	"mailproof/system/platform/observe"
)

func TestOffsetsNameTheEventsThatWereDeletedUnread(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	partitions := []observe.Partition{{Start: 6, Committed: 1}, {Start: 6, Committed: 6}, {Start: 6, Committed: -1}}
	require.NoError(t, printOffsets(&out, offsets.Group{}, partitions, 0))
	require.Contains(t, out.String(), "offsets 1 to 5")
	require.Equal(t, 1, strings.Count(out.String(), "unread"))
}
