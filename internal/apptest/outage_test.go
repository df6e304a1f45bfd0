package apptest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/apptest/facts"
)

func TestLongStepsNeedAQueueWhoseRetriesAreAllOverdue(t *testing.T) {
	overdue := facts.Retry{Delay: time.Second, Ahead: time.Minute}
	require.True(t, allOverdue([]facts.Retry{overdue}, time.Hour))
	require.False(t, allOverdue(nil, time.Hour), "no queue is seen")
	require.False(t, allOverdue([]facts.Retry{overdue, {Delay: time.Hour, Ahead: 2 * time.Hour}}, time.Hour))
	require.False(t, allOverdue([]facts.Retry{overdue, {}}, time.Hour), "a retry without a due time")
}
