package search

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestNoFaultPushesItsFiguresOutOfTheirColumns(t *testing.T) {
	t.Parallel()
	table, _, _ := strings.Cut(Coverage{}.Table(false), "\n\n")
	lines := strings.Split(table, "\n")
	for _, line := range lines {
		require.Equal(t, len(lines[0]), utf8.RuneCountInString(line), line)
	}
}
