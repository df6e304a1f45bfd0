package main

import (
	"io"
	"testing"

	"mailproof/internal/docgen"
)

func TestDocsShowEveryCommand(t *testing.T) {
	t.Setenv("USER", "$USER") // the default of --actor
	const page = "../../../docs/reference/commands.md"
	shared := []string{"bounce", "config", "dlq discard", "dlq inspect", "dlq list", "dlq replay", "holds", "migrate", "preview", "provider", "purge", "send-again", "trace", "unknown"}
	docgen.Block(t, page, "monolithd", docgen.HelpBesideNotifyd(t, page, command(io.Discard), shared...))
}
