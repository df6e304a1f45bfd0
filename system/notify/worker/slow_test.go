package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestADomainIsSlowUntilItsLastSlowAttemptEnds(t *testing.T) {
	t.Parallel()
	s := &slowSends{domains: map[string]slowDomain{}}
	s.add("slow.test", time.Now())
	s.add("slow.test", time.Now())
	s.remove("slow.test")
	require.True(t, s.slowFor("slow.test"))
	s.remove("slow.test")
	require.False(t, s.slowFor("slow.test"))
}
