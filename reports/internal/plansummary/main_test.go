package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachPackageShowsTheStatementThatReadsMost(t *testing.T) {
	t.Parallel()
	text, err := summary(strings.NewReader(`
		{"store": "outbox", "statement": "write", "rows": 5000}
		{"store": "booking", "statement": "get", "plan": "custom", "rows": 5000, "examined": 1}
		{"store": "booking", "statement": "unanswered", "rows": 5000, "examined": 52}
		{"store": "booking", "statement": "get", "plan": "generic", "rows": 5000, "examined": 2}`))
	require.NoError(t, err)
	require.Contains(t, text, "have 5000 rows")
	require.Contains(t, text, "| system/booking | 2 | 52 | `unanswered` |\n| system/outbox | 1 | 0 | `write` |\n")
}

func TestMissingOrTruncatedPlansAreRefused(t *testing.T) {
	t.Parallel()
	_, err := summary(strings.NewReader(""))
	require.ErrorContains(t, err, "no plans")
	_, err = summary(strings.NewReader(`{"store": "outbox"} {"store": `))
	require.ErrorContains(t, err, "reading the plans")
}
