package summary

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/verify"
)

func TestTwoSearchesAddUp(t *testing.T) {
	t.Parallel()
	s := Search{Verdict: verify.Pass, Schedules: 4, Tried: []string{"a"}, NotTried: []string{"b", "c"}}
	s.Add(&Search{Verdict: verify.Fail, Schedules: 1, Story: "lost", Tried: []string{"b"}, NotTried: []string{"a"}}, "monolith")
	s.Coverage = ""
	require.Equal(t, Search{Verdict: verify.Fail, Schedules: 5, Story: "lost", Tried: []string{"a", "b"}, NotTried: []string{"c"}}, s)
}
