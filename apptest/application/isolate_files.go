//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"mailproof/apptest/application/internal/sandbox"
	"mailproof/apptest/snapshot"
	"mailproof/harness/infra/guardian"
)

// outsideFolder, in the scratch folder, has what the run changes outside the application's folder.
const outsideFolder = "layers/outside"

// sharedPaths returns those of Share without their links.
func (f File) sharedPaths() (paths []string, err error) {
	for _, path := range f.Share {
		resolved, err := realPath(path)
		if err != nil {
			return nil, fmt.Errorf("share in mailproof.yaml lists %s, which cannot be found: %w", path, err)
		}
		paths = append(paths, resolved)
	}
	return paths, nil
}

// reachable are the paths of the machine that the commands really reach.
func (s *System) reachable() []string { return slices.Concat(s.shared, realPaths(s.engine)) }

func (s *System) newSandbox() (err error) {
	changes := filepath.Join(s.scratch, outsideFolder)
	options, _ := overlayOptions(filepath.Dir(changes))
	if s.disk != "" && options == userOptions {
		options += ",volatile" // or the end of each overlay waits for the whole disk
	}
	s.sandbox, err = sandbox.New(sandbox.Config{
		Dir: filepath.Join(s.scratch, "sandbox"), Changes: changes, Work: changes + "-work", Options: options,
		Memo: s.machine.Snapshots.Dir, Used: s.file.usedFolders(),
	}, s.reachable())
	return err
}

// absolutePath finds those in a command or in a log.
var absolutePath = regexp.MustCompile(`(?:^|[\s"'‘“=:(<>\[]|//)(/[^\s"'’”:;,()<>\]]+)`)

func pathsIn(text string) (paths []string) {
	for _, found := range absolutePath.FindAllStringSubmatch(text, -1) {
		paths = append(paths, filepath.Clean(found[1]))
	}
	return paths
}

// usedFolders are the folders outside its own in which the application is likely to write.
func (f File) usedFolders() (folders []string) {
	paths := append(pathsIn(strings.Join(f.texts(), " ")), filepath.Dir(f.Dir), os.TempDir())
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"} {
		paths = append(paths, os.Getenv(name))
	}
	for _, path := range paths {
		for ; filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
			if info, err := os.Stat(path); err == nil && info.IsDir() {
				folders = append(folders, path)
				break
			}
		}
	}
	return realPaths(folders...)
}

// buildSandbox gives the commands a throwaway copy of the machine, in which only the run's own files and [File.Share] are real.
func (s *System) buildSandbox() error {
	if s.sandbox == nil {
		return nil
	}
	dir, err := realPath(s.file.Dir)
	if err != nil {
		return err
	}
	binds := []sandbox.Bind{{Source: s.folder, Target: dir}}
	for _, path := range slices.Concat(realPaths(s.scratch, s.homes), s.reachable()) {
		binds = append(binds, sandbox.Bind{Source: path, Target: path})
	}
	readable := []string{s.certificates, s.project}
	if clock := s.machine.Clock; clock != nil {
		readable = append(readable, clock.dir)
	}
	for _, path := range realPaths(readable...) {
		binds = append(binds, sandbox.Bind{Source: path, Target: path, ReadOnly: true})
	}
	err = s.sandbox.Build(binds)
	if errors.Is(err, syscall.EPERM) {
		return forbidden("files", err)
	}
	if err != nil {
		return fmt.Errorf("protect the machine's files from changes: %w", err)
	}
	return nil
}

// hideProcesses lets the commands see only each other.
func (s *System) hideProcesses(ctx context.Context) (err error) {
	if s.sandbox == nil {
		return nil
	}
	s.commands, err = s.sandbox.StartCommands(ctx, s.guardian)
	if err != nil && ctx.Err() == nil {
		return forbidden("processes", err)
	}
	return err
}

// inSandbox lets a database server see the files that the commands see. A client can make it read and write them, as with COPY.
func (s *System) inSandbox(c guardian.Command) guardian.Command {
	if s.sandbox == nil {
		return c
	}
	words := s.sandbox.Enter()
	if c.User != nil {
		words = append(words, fmt.Sprint("--setuid=", c.User.UID), fmt.Sprint("--setgid=", c.User.GID))
	}
	words = append(words, "/bin/sh", "-c", `cd "$0" && exec "$@"`, c.Dir, c.Path)
	c.Path = words[0]
	c.Args = append(words[1:], c.Args...)
	c.User = nil
	return c
}

// TempDir is a folder in which the commands see the files that the caller makes.
func (s *System) TempDir() string {
	if s.scratch == "" {
		return os.TempDir()
	}
	return s.scratch
}

// mountsDigest changes with the machine's mounts, each of which has a layer of its own in a snapshot.
func mountsDigest() string {
	mounts, _ := sandbox.Mounts() // the sandbox reports the error
	return snapshot.Digest(slices.Sorted(maps.Keys(mounts))...)
}

// Explain adds to the error of a run what the application could not reach or change. err may be nil.
func (s *System) Explain(err error) error {
	if err == nil {
		return nil
	}
	for _, hint := range s.sandboxHints(err.Error()) {
		err = fmt.Errorf("%w\n%s", err, hint)
	}
	return err
}

// sandboxHints has a sentence for each kind of access that the sandbox has refused. said is output that is in no log.
func (s *System) sandboxHints(said string) (hints []string) {
	if s.sandbox == nil {
		return nil
	}
	logs := strings.Join(append(s.logTails(), said), "\n")
	if sockets := s.refusedSockets(logs); len(sockets) > 0 {
		hints = append(hints, s.file.socketHint(sockets))
	}
	if folders := s.refusedFolders(logs); len(folders) > 0 {
		hints = append(hints, fmt.Sprintf("The application could not write to %s, for which the kernel allows no throwaway layer. "+
			"Let it write to $RUN_DIR. To let it change the real files, list the path under share in mailproof.yaml.", firstFew(folders)))
	}
	return hints
}

// refusedSockets has those that the sandbox has seen tried, and any other of the machine that the logs name.
func (s *System) refusedSockets(logs string) []string {
	sockets := s.sandbox.Refused()
	own := slices.Concat(s.reachable(), s.ownPaths())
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
func (s *System) refusedFolders(logs string) (folders []string) {
	for line := range strings.Lines(logs) {
		for _, path := range pathsIn(line) {
			if notCopiedUp.MatchString(line) && !sandbox.Inside(s.file.Dir, path) && !isProgram(path) {
				folders = append(folders, filepath.Dir(path))
			}
		}
	}
	if readOnly.MatchString(logs) {
		named := slices.DeleteFunc(slices.Clone(s.sandbox.ReadOnly), func(folder string) bool { return !strings.Contains(logs, folder) })
		if len(named) == 0 {
			named = s.sandbox.ReadOnly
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
