package previewcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/ops/previewcmd"
)

func run(t *testing.T, program string, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errOut strings.Builder
	cmd := previewcmd.Command(program, &out)
	cmd.SetErr(&errOut)
	cmd.SetArgs(args)
	require.NoError(t, cmd.Execute())
	return out.String(), errOut.String()
}

func TestEachProgramPreviewsItsOwnFolder(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"reset.en.txt":  `{{define "subject"}}Reset{{end}}{{define "body"}}Text{{end}}`,
		"reset.en.html": `{{template "layout" .}}{{define "content"}}Hello{{end}}`,
		"_layout.html":  `{{define "layout"}}<img src="logo.gif">{{template "content" .}}{{end}}`,
		"logo.gif":      "GIF89a",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	t.Setenv("NOTIFYD_TEMPLATES", "")
	t.Setenv("MONOLITHD_TEMPLATES", dir)
	t.Setenv("MONOLITHD_MAIL_FROM", "hello@shop.test")

	out, warning := run(t, "monolithd", "reset", "--format", "html")
	require.Equal(t, `<img src="data:image/gif;base64,R0lGODlh">Hello`, out)
	require.Empty(t, warning)
	out, _ = run(t, "monolithd", "reset", "--format", "eml")
	require.Contains(t, out, "From: <hello@shop.test>")
	require.Contains(t, out, `inline; filename="logo.gif"`)

	out, warning = run(t, "notifyd", "ticket-confirmed")
	require.Contains(t, out, "Your ticket")
	require.Contains(t, warning, "run monolithd preview")
}
