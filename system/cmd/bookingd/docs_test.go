package main

import (
	"io"
	"testing"

	"mailproof/internal/docgen"
)

func TestDocsShowEveryCommand(t *testing.T) {
	t.Setenv("USER", "$USER") // the default of --actor
	const page = "../../../docs/reference/commands.md"
	shared := []string{"outbox", "parked"}
	docgen.Block(t, page, "bookingd", docgen.HelpBesideNotifyd(t, page, command(io.Discard), shared...))
}
