// Package docgen maintains the generated blocks of the manual:
//
//	<!-- generated: NAME, by make TARGET -->
//	<!-- end -->
//
// A test calls [Block] with the text that the code yields. "make docs" runs these tests with -update.
package docgen

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

var (
	update = flag.Bool("update", false, "write the generated parts of docs/")
	// A block stops at the next marker of any kind, so that a lost end marker swallows no prose.
	block = regexp.MustCompile(`(?ms)^<!-- generated: ([\w-]+), by make [\w-]+ -->\n(.*?)^<!-- (end -->|generated)`)
)

// Replace returns the page with a new body in the named block.
func Replace(page, name, body string) (string, error) {
	for _, m := range block.FindAllStringSubmatchIndex(page, -1) {
		if page[m[2]:m[3]] == name && page[m[6]:m[7]] == "end -->" {
			return page[:m[4]] + strings.TrimSpace(body) + "\n" + page[m[5]:], nil
		}
	}
	return "", fmt.Errorf("no block from <!-- generated: %s, by make TARGET --> to <!-- end -->", name)
}

// Block requires that the named block of the page at path holds body, or writes it with -update.
func Block(t testing.TB, path, name, body string) {
	t.Helper()
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	page, err := Replace(string(old), name, body)
	require.NoError(t, err, path)
	File(t, path, page)
}

// File is [Block] for a whole file.
func File(t testing.TB, path, want string) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "%s is out of date; run: make docs", path)
}

// Header begins a table.
func Header(columns ...string) string {
	return Row(columns...) + strings.Repeat("|---", len(columns)) + "|\n"
}

// Row is a line of a table. Its cells are Markdown, except that | is text.
func Row(cells ...string) string {
	row := "|"
	for _, cell := range cells {
		row += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return row + "\n"
}

// Code lists the names that are not empty as code.
func Code(names ...string) string {
	var quoted []string
	for _, name := range names {
		if name != "" {
			quoted = append(quoted, "`"+name+"`")
		}
	}
	return strings.Join(quoted, ", ")
}

// Help is what --help prints for a command and for each visible one below it.
func Help(t testing.TB, cmd *cobra.Command) string {
	t.Helper()
	require.NotEmpty(t, cmd.Short, "%s has no help", cmd.CommandPath())
	var help strings.Builder
	cmd.SetOut(&help)
	require.NoError(t, cmd.Help())
	heading := "##"
	if cmd.HasParent() {
		heading = "###"
	}
	text := fmt.Sprintf("%s %s\n\n```text\n%s\n```\n\n", heading, cmd.CommandPath(), strings.TrimSpace(help.String()))
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			text += Help(t, sub)
		}
	}
	return text
}

// HelpBesideNotifyd is [Help] for another service. The shared commands, such as "dlq list", link to those of notifyd
// on the page at path, and must have the same help.
func HelpBesideNotifyd(t testing.TB, path string, root *cobra.Command, shared ...string) string {
	t.Helper()
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	asNotifyd := strings.NewReplacer(root.Name(), "notifyd", strings.ToUpper(root.Name()), "NOTIFYD")
	text := Help(t, root)
	var links []string
	for _, name := range shared {
		cmd, _, err := root.Find(strings.Fields(name))
		require.NoError(t, err)
		help := Help(t, cmd)
		if !*update { // notifyd's block may not be written yet
			require.True(t, strings.Contains(string(page), asNotifyd.Replace(strings.TrimSpace(help))), "%s differs from notifyd's command", cmd.CommandPath())
		}
		text = strings.Replace(text, help, "", 1)
		links = append(links, fmt.Sprintf("[`%s`](#notifyd-%s)", name, strings.ReplaceAll(name, " ", "-")))
	}
	return strings.Replace(text, "\n\n", "\n\nThese commands have the same help as in notifyd: "+strings.Join(links, ", ")+".\n\n", 1)
}
