//go:build linux

package application

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/application/internal/sandbox"
)

// Explain adds to the error of a run what the application could not reach or change. err may be nil.
func (d *Diagnosis) Explain(err error) error {
	if err == nil {
		return nil
	}
	for _, hint := range d.sandboxHints(err.Error()) {
		err = fmt.Errorf("%w\n%s", err, hint)
	}
	return err
}

// sandboxHints has a sentence for each kind of access that the sandbox has refused. said is output that is in no log.
func (d *Diagnosis) sandboxHints(said string) (hints []string) {
	if d.workspace.sandbox == nil {
		return nil
	}
	logs := strings.Join(append(d.logs.tails(), said), "\n")
	if sockets := d.refusedSockets(logs); len(sockets) > 0 {
		hints = append(hints, d.file.socketHint(sockets))
	}
	if folders := d.refusedFolders(logs); len(folders) > 0 {
		hints = append(hints, fmt.Sprintf("The application could not write to %s, for which the kernel allows no throwaway layer. "+
			"Let it write to $RUN_DIR. To let it change the real files, list the path under share in mailproof.yaml.", firstFew(folders)))
	}
	return hints
}

// refusedSockets has those that the sandbox has seen tried, and any other of the machine that the logs name.
func (d *Diagnosis) refusedSockets(logs string) []string {
	sockets := d.workspace.sandbox.Refused()
	own := slices.Concat(d.workspace.reachable(), d.workspace.ownPaths())
	for _, path := range realPaths(pathsIn(logs)...) {
		if sandbox.IsSocket(path) && !insideAny(own, path) {
			sockets = append(sockets, path)
		}
	}
	slices.Sort(sockets)
	return slices.DeleteFunc(slices.Compact(sockets), harmlessSocket.MatchString)
}

// socketOwners match the paths of the sockets for which a test has a service.
var socketOwners = map[string]*regexp.Regexp{
	Postgres: regexp.MustCompile(`(?i)pgsql|postgres`), MySQL: regexp.MustCompile(`(?i)mysql|mariadb`), Redis: regexp.MustCompile(`(?i)redis|valkey`),
}

func (f File) socketHint(sockets []string) string {
	remedy := "Use a server of the test, such as $POSTGRES_URL with services: [postgres]"
	for _, service := range []string{Redis, MySQL, Postgres} {
		if slices.ContainsFunc(sockets, socketOwners[service].MatchString) {
			remedy = fmt.Sprintf("Use $%s, with services: [%s]", given[service][0], service)
		}
	}
	if f.Compose != "" {
		remedy = "Use a server of the compose file"
	}
	return fmt.Sprintf("The application tried to connect to %s, but a test reaches no socket of this machine. %s. "+
		"To let it use and change the real one, list the path under share in mailproof.yaml.", firstFew(sockets), remedy)
}

var readOnly = regexp.MustCompile(`(?i:read-?only (file ?system|database))|\bEROFS\b`)

// refusedFolders names where a write has failed for want of a layer. Without a path in the logs, it names all such places.
func (d *Diagnosis) refusedFolders(logs string) (folders []string) {
	for line := range strings.Lines(logs) {
		for _, path := range pathsIn(line) {
			if notCopiedUp.MatchString(line) && !sandbox.Inside(d.file.Dir, path) && !isProgram(path) {
				folders = append(folders, filepath.Dir(path))
			}
		}
	}
	if readOnly.MatchString(logs) {
		named := slices.DeleteFunc(slices.Clone(d.workspace.sandbox.ReadOnly), func(folder string) bool { return !strings.Contains(logs, folder) })
		if len(named) == 0 {
			named = d.workspace.sandbox.ReadOnly
		}
		folders = append(folders, named...)
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// isProgram tells the name with which a program begins its error from the path that the error is about.
func isProgram(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

func firstFew(paths []string) string {
	const limit = 5
	if len(paths) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(paths[:limit], ", "), len(paths)-limit)
	}
	return strings.Join(paths, ", ")
}
