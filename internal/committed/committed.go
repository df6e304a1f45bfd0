// Package committed gives tests the pages that a command such as "make bench" rewrites, as git has them.
// The working tree may hold the user's own measurement, which must fail no test.
package committed

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Text returns a file from git's index, so "git add" puts a new measurement under test.
// The name is the path from the repository's root. Outside a git checkout, the test is skipped.
func Text(t *testing.T, name string) string {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "ls-files", "--error-unmatch", ".").Run(); err != nil {
		t.Skipf("not a git checkout: %v", err)
	}
	text, err := exec.CommandContext(t.Context(), "git", "show", ":"+name).Output()
	if err != nil {
		t.Fatalf("git show :%s: %v", name, err)
	}
	return string(text)
}

// Copy writes [Text] into a temporary folder, and returns the path of the copy.
func Copy(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(name))
	if err := os.WriteFile(path, []byte(Text(t, name)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
