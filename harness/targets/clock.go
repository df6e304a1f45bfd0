package targets

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// clockVariable holds the seconds by which the wall clock of a process built with
// [BuildConfig.ShiftableClock] is wrong.
const clockVariable = "WALL_CLOCK_SHIFT"

// linkedRoot is a link to GOROOT. A Go that "go" has downloaded lies in the module cache, and no
// overlay may name a file there.
func linkedRoot(dir string) string { return filepath.Join(dir, "goroot") }

// useLinkedRoot makes a go command use the overlay that shiftableClock wrote into dir.
func useLinkedRoot(cmd *exec.Cmd, dir string) {
	cmd.Path = filepath.Join(linkedRoot(dir), "bin", "go")
	cmd.Env = append(cmd.Env, "GOROOT="+linkedRoot(dir), "GOTOOLCHAIN=local")
}

// shiftableClock writes an overlay for "go build" whose package time reads
// clockVariable, and returns its path. Replacements of the overlay base, if there is one,
// stay. The clock must be wrong inside the process: Go reads it without a call to the
// system or to libc, and a time namespace does not cover it.
func shiftableClock(base, dir string) (string, error) {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	if base != "" {
		body, err := os.ReadFile(base)
		if err == nil {
			err = json.Unmarshal(body, &overlay)
		}
		if err != nil {
			return "", fmt.Errorf("read overlay %s: %w", base, err)
		}
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOROOT: %w", err)
	}
	if err := os.Symlink(strings.TrimSpace(string(root)), linkedRoot(dir)); err != nil {
		return "", err
	}
	original := filepath.Join(linkedRoot(dir), "src", "time", "time.go")
	source, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	const reading = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	text := strings.Replace(string(source), reading, reading+"\tsec += wallClockShift\n", 1)
	if text == string(source) {
		return "", fmt.Errorf("%s: time.Now does not begin as in Go 1.27", original)
	}
	text += `
var wallClockShift = func() (shift int64) {
	text, _ := syscall.Getenv("` + clockVariable + `")
	digits := text
	if len(text) > 0 && text[0] == '-' {
		digits = text[1:]
	}
	for _, c := range []byte(digits) {
		shift = shift*10 + int64(c-'0')
	}
	if digits != text {
		return -shift
	}
	return shift
}()
`
	text = strings.Replace(text, "import (\n", "import (\n\t\"syscall\"\n", 1)
	patched := filepath.Join(dir, "time.go")
	overlay.Replace[original] = patched
	body, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	for name, content := range map[string][]byte{patched: []byte(text), path: body} {
		if err := os.WriteFile(name, content, 0o644); err != nil {
			return "", err
		}
	}
	return path, nil
}
