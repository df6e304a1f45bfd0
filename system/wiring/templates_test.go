package wiring_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBothProgramsRefuseAPlaceholderAtTheirStart(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "hello.en.txt"), []byte(`{{define "subject"}}Hi *|FNAME|*{{end}}{{define "body"}}Text{{end}}`), 0o644))
	for prefix, err := range check(t, "TEMPLATES="+dir) {
		require.Regexp(t, prefix+`TEMPLATES: .*hello.en.txt:1: .*FNAME`, err)
	}
}

func TestBothProgramsRefuseAFallbackLocaleThatTheTicketLacks(t *testing.T) {
	for prefix, err := range check(t, "FALLBACK_LOCALE=de") {
		require.ErrorContains(t, err, "ticket-confirmed.de.txt", prefix)
	}
}
