//go:build linux

package application

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/snapshot"
)

// sessionVariable matches those that differ between two terminals, or two commands in one.
var sessionVariable = regexp.MustCompile(`^(_|OLDPWD|PWD|SHLVL|COLORTERM|COLUMNS|LINES|NO_COLOR|(WAYLAND_)?DISPLAY|WINDOWID|XAUTHORITY|GPG_TTY|STY|WINDOW|` +
	`INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|MAKEFLAGS|MAKELEVEL|MFLAGS|WSL_INTEROP|SUDO_COMMAND|` +
	`(TERM|TMUX|ZELLIJ|SSH_|XDG_SESSION_|DBUS_|VSCODE_|GNOME_|KONSOLE_|KITTY_|ALACRITTY_|WEZTERM_|WT_|STARSHIP_|ATUIN_|MAILPROOF_).*)$`)

// ofTools are the names of what Git, editors and linters change in a folder. They count only if prepare reads them.
var ofTools = []string{".git", ".gitignore", ".idea", ".vscode", ".mypy_cache", ".pytest_cache", ".ruff_cache"}

// reuseSnapshot takes the snapshot of an earlier test, if all that it depends on is unchanged.
func (m *Machine) reuseSnapshot(f File, shared []string) {
	store := &m.Snapshots
	m.inputs, m.ownFiles = map[string]string{}, store.Cache.Own
	if store.Cache.Dir == "" {
		return
	}
	m.progress("prepare:", "looking for its snapshot")
	kept, err := store.Cache.Open()
	if kept != nil {
		defer func() { _ = kept.Close() }()              // it was only read
		m.ownFiles = slices.Concat(m.ownFiles, kept.Own) // the earlier test may have had another output
	}
	var unkept error
	if m.releaseScratch, unkept = store.ClaimScratch(); unkept == nil {
		unkept = m.readInputs(f, shared)
	}
	if m.unkept = unkept; unkept != nil {
		return
	}
	if kept != nil {
		if why := kept.Stale(m.inputs, time.Now()); why != "" {
			store.Sayf("prepare runs again: %s", why)
			return
		}
		err = store.Adopt(kept, f.archives())
	}
	if err != nil {
		store.Sayf("prepare runs again: its snapshot cannot be read (%v)", err)
	} else if kept != nil {
		store.Sayf("prepare is not run: its snapshot of %s is reused (--discard-snapshot runs it again)", kept.Made.Local().Format("Jan 2 15:04"))
	}
}

// archives names those of a snapshot.
func (f File) archives() []string {
	isBroker := func(service string) bool { return service == RabbitMQ || service == Kafka }
	return append(slices.DeleteFunc(slices.Clone(f.Services), isBroker), filesArchive)
}

// readInputs notes what the result of prepare depends on, as far as that is known before it runs.
func (m *Machine) readInputs(f File, shared []string) error {
	folder, err := realPath(f.Dir)
	if err != nil {
		return err
	}
	cache := m.Snapshots.Cache
	own := realPaths(append([]string{cache.Dir, cache.File, filepath.Join(folder, "runs")}, m.ownFiles...)...)
	temporary := realPaths(os.TempDir())
	sums, err := snapshot.Folder(folder, func(path string) bool {
		dir, name := filepath.Split(path)
		if name == "latest" {
			name, _ = os.Readlink(path) // that of a report
		}
		isTemporary := strings.HasPrefix(name, "mailproof-") && slices.Contains(temporary, filepath.Clean(dir))
		return isTemporary || slices.Contains(ofTools, name) || snapshot.Incidental(name) || slices.Contains(own, path)
	})
	for name, sum := range sums {
		m.inputs["./"+name] = sum
	}
	for name, value := range f.prepareVariables() {
		m.inputs["$"+name] = snapshot.Digest(value)
	}
	programs := map[string]string{MySQL: m.mysql, Redis: m.redis}
	if m.postgres != "" {
		programs[Postgres] = filepath.Join(m.postgres, "postgres")
	}
	for _, service := range f.Services {
		program := snapshot.States{}
		for _, path := range realPaths(programs[service]) {
			program.Add(path)
		}
		m.inputs["the service "+service] = snapshot.Digest(fmt.Sprint(program))
	}
	m.inputs["share"] = snapshot.Digest(shared...)
	m.inputs["the list of mounts"] = mountsDigest()
	m.inputs["the command"] = snapshot.Digest(f.Prepare)
	m.inputs["the folder's path"] = snapshot.Digest(folder, f.Dir, m.Snapshots.Scratch)
	m.inputs["copy-folder"], m.inputs["prepare-each-run"] = fmt.Sprint(f.CopyFolder), fmt.Sprint(f.insistsOnSnapshot())
	return err
}

// prepareVariables are those of the caller and of the file, with names in the place of a run's own values.
func (f File) prepareVariables() map[string]string {
	variables := map[string]string{}
	for _, assignment := range environment(nil) {
		name, value, _ := strings.Cut(assignment, "=")
		isNamed := strings.Contains(f.Prepare, "$"+name) || strings.Contains(f.Prepare, "${"+name)
		if !sessionVariable.MatchString(name) || isNamed && name != "PWD" {
			variables[name] = value
		}
	}
	given := f.givenNames()
	maps.Copy(variables, given)
	for name, value := range f.Env {
		variables[name], _ = expand(value, given) // Load has checked it
	}
	return variables
}

// keepSnapshot puts the snapshot into the cache, or says why not.
func (m *Machine) keepSnapshot(f File, files usedFiles, expires time.Time) error {
	store := m.Snapshots
	switch {
	case store.Cache.Dir == "" || m.unkept != nil:
		return m.unkept
	case files.edited != "" && !store.Insisted:
		return errors.New(files.edited + " changed while prepare ran")
	case store.Insisted:
		maps.DeleteFunc(files.inputs, func(path, _ string) bool { return files.written[path] })
	}
	return store.Keep(snapshot.Manifest{Made: time.Now(), Expires: expires, Inputs: m.inputs, Used: files.inputs, Own: realPaths(m.ownFiles...)}, f.archives())
}
