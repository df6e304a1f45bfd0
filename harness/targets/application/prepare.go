//go:build linux

package application

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/harness/infra"
	"mailproof/harness/targets/application/internal/trust"
	"mailproof/internal/snapshot"
)

const (
	// worthCopying is the least time of a prepare whose result is copied.
	worthCopying = 500 * time.Millisecond
	// filesArchive has the changes of the application's folder, and $RUN_DIR.
	filesArchive = "files"
)

var (
	errDeadline  = errors.New("it stores something that expires or falls due soon")
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=:>])(/[\w./-]+)`)
	setGlobal    = regexp.MustCompile(`(?i)\bset\s+(@@)?global\b`)
)

// chooseOrigin decides whether the system is new, is to be saved, or is the copy of a saved one.
func (s *System) chooseOrigin(name string) {
	store := s.machine.Snapshots
	s.addresses = snapshot.Addresses{Database: name, Ports: map[string]int{}}
	switch {
	case s.file.Prepare == "" || s.file.PrepareEachRun || s.file.Compose != "" || !Isolated():
	case store.Prepared == nil:
		s.saves = !store.Since.IsZero() && s.machine.slowPrepare.Load()
	case store.Has(filesArchive) && snapshot.Guarded() == 0: // a process left by the last run would reach this one at the same ports
		s.restored, s.addresses = true, snapshot.Addresses{Database: store.Prepared.Database, Ports: maps.Clone(store.Prepared.Ports)}
	}
}

func (s *System) prepare(ctx context.Context) error {
	switch {
	case s.file.Prepare == "":
		return nil
	case s.restored:
		return os.WriteFile(s.log("prepare"), []byte("Not run: this run began from a copy of its result in no-fault-2.\n"), 0o644)
	case !s.saves:
		defer func(began time.Time) { s.machine.slowPrepare.Store(time.Since(began) >= worthCopying) }(time.Now())
		return s.Run(ctx, "prepare", s.file.Prepare)
	}
	store := &s.machine.Snapshots
	changed := snapshot.WatchFiles(s.surroundings(), realPaths(s.file.Dir, filepath.Dir(s.dir), "/proc", "/sys"), store.Since)
	connected := snapshot.WatchSockets()
	err := s.Run(ctx, "prepare", s.file.Prepare)
	switch socket, file := connected(), changed(); {
	case err != nil:
		return err
	case s.machine.stack != nil:
		store.WhyNot = "RabbitMQ and Kafka cannot be copied"
	case len(s.SMTP.Ledger())+len(s.Resend.Ledger()) > 0:
		store.WhyNot = "it sends email"
	case snapshot.Guarded() > len(s.servers):
		store.WhyNot = "a process was left running"
	case setGlobal.MatchString(s.file.Prepare):
		store.WhyNot = "it configures MySQL"
	case socket != "":
		store.WhyNot = "it connects to " + socket
	case file != "":
		store.WhyNot = file + " changed while it ran, perhaps by another program"
	default:
		if err := s.save(ctx); err != nil {
			store.WhyNot = err.Error()
		} else {
			store.Prepared = &s.addresses
		}
	}
	for _, v := range s.servers {
		if !v.process.Running() {
			err = errors.Join(err, v.start(ctx))
		}
	}
	return err
}

// surroundings are the likely places of state that no copy has.
func (s *System) surroundings() []string {
	paths := append(TemporaryFolders(), os.TempDir(), os.Getenv("HOME"), filepath.Dir(s.file.Dir))
	texts := slices.AppendSeq([]string{s.file.Prepare}, maps.Values(s.file.Env))
	for _, found := range absolutePath.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		paths = append(paths, found[1])
	}
	return realPaths(paths...)
}

// realPaths has each one that exists, once.
func realPaths(paths ...string) (found []string) {
	for _, path := range paths {
		if path, err := realPath(path); err == nil && !slices.Contains(found, path) {
			found = append(found, path)
		}
	}
	return found
}

// save copies the files and the servers' data, or says why not. It may leave servers stopped.
func (s *System) save(ctx context.Context) error {
	if err := s.archive(ctx, filesArchive, s.scratch, changesFolder, "data"); err != nil {
		return err
	}
	for _, v := range s.servers {
		if v.flush != nil {
			if err := v.flush(ctx); err != nil {
				return err
			}
		}
		if v.stop != 0 {
			if err := v.process.End(ctx, v.stop, infra.StopTimeout); err != nil || v.process.Killed() {
				return errors.Join(fmt.Errorf("%s did not shut down in time", v.name), err)
			}
		}
		if err := s.archive(ctx, v.name, v.home, "data"); err != nil {
			return err
		}
	}
	return nil
}

// archive also returns an error if the files hold what is true only for this run.
func (s *System) archive(ctx context.Context, name, folder string, entries ...string) error {
	store, now := s.machine.Snapshots, time.Now()
	certificate, err := os.ReadFile(filepath.Join(s.certificates, trust.Own))
	if err = errors.Join(err, store.Save(ctx, name, folder, entries...)); err != nil {
		return err
	}
	own := map[string]string{s.certificates: "the path of its run's certificates", s.variables["MYSQL_UNIX_PORT"]: "$MYSQL_UNIX_PORT"}
	if block, _ := pem.Decode(certificate); block != nil {
		own[string(block.Bytes)], own[strings.Split(string(certificate), "\n")[1]] = "its run's certificate", "its run's certificate"
	}
	return store.Inspect(name, func(part []byte) error {
		for text, what := range own {
			if text != "" && bytes.Contains(part, []byte(text)) {
				return errors.New("it stores " + what)
			}
		}
		if snapshot.HasDeadline(part, now) {
			return errDeadline
		}
		return nil
	})
}
