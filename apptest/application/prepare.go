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
	"strings"
	"time"

	"mailproof/apptest/application/internal/trace"
	"mailproof/apptest/application/internal/trust"
	"mailproof/apptest/snapshot"
	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

const (
	// worthCopying is the least time of a prepare whose result is copied.
	worthCopying = 500 * time.Millisecond
	// filesArchive has the changes of the application's folder and of all others, and $RUN_DIR.
	filesArchive = "files"
	// savedDatabase is the name of Postgres's database in a snapshot.
	savedDatabase = "app"
	insistHint    = " (prepare-each-run: never insists on a snapshot)"
)

var setGlobal = regexp.MustCompile(`(?i)\bset\s+(@@)?global\b`)

// saving is what is found out while the result of prepare is saved.
type saving struct {
	began   time.Time
	expires time.Time         // when a later test must not use it any more
	own     map[string]string // texts that are true only for this run, and what they are
	// doubt is the first reason why a run that begins from it may differ from one with prepare.
	doubt string
}

func (v *saving) doubtIf(condition bool, why string) {
	if condition && v.doubt == "" {
		v.doubt = why
	}
}

// deadline notes a time that prepare has stored.
func (v *saving) deadline(at time.Time) {
	last := at.Add(-snapshot.Soon)
	v.doubtIf(last.Before(time.Now()), "it stores something that expires or falls due soon")
	if last.Before(v.expires) {
		v.expires = last
	}
}

// chooseOrigin decides whether the system is new, is to be saved, or is the copy of a saved one.
func (s *System) chooseOrigin(name string) {
	store, f := &s.machine.Snapshots, s.file
	s.addresses = snapshot.Addresses{Database: name, Ports: map[string]int{}}
	asked := !store.Since.IsZero()
	if f.Prepare == "" || f.PrepareEachRun {
		return
	}
	if f.Compose != "" || !Isolated() {
		if asked && f.insistsOnSnapshot() {
			store.TurnOff("there is no snapshot with compose or --network host")
		}
		return
	}
	if asked && s.machine.inputs == nil {
		store.Insisted = f.insistsOnSnapshot()
		s.reuse()
	}
	if store.Prepared != nil && !f.leavesFree(store.Prepared.Ports) {
		store.Sayf("prepare runs again: its snapshot has a port that the application needs")
		store.Prepared, store.Reused = nil, false
	}
	if store.Prepared != nil && !store.Insisted {
		if path := store.Outside.Changed(); path != "" {
			store.TurnOff("it may reset " + path + ", which has changed since it ran and is in no snapshot" + insistHint)
		}
	}
	switch {
	case store.Prepared != nil:
		s.restored, s.addresses = true, snapshot.Addresses{Database: store.Prepared.Database, Ports: maps.Clone(store.Prepared.Ports)}
	case !store.Since.IsZero():
		s.saves, s.addresses.Database = true, savedDatabase
	}
}

// leavesFree reports whether a system with these ports has none that the file needs for something else.
func (f File) leavesFree(ports map[string]int) bool {
	for purpose, port := range ports {
		if f.needsPort(purpose, port) {
			return false
		}
	}
	return true
}

func (s *System) prepare(ctx context.Context) error {
	switch {
	case s.file.Prepare == "":
		return nil
	case s.restored:
		return os.WriteFile(s.log("prepare"), []byte("Not run: this run began from a snapshot of its result.\n"), 0o644)
	}
	store, began := &s.machine.Snapshots, time.Now()
	used, err := s.runPrepare(ctx)
	switch {
	case err != nil:
		return prepareError{err}
	case !s.saves:
		return nil
	case time.Since(began) < s.machine.worthCopying && !store.Insisted:
		store.Since = time.Time{}
		return nil
	}
	s.machine.progress("prepare", "has ended; its snapshot is being saved")
	s.saveSnapshot(ctx, used, began)
	for _, v := range s.servers {
		if !v.process.Running() {
			err = errors.Join(err, v.start(ctx))
		}
	}
	return err
}

// prepareError is a [snapshot.ErrPrepare] with the text of its cause.
type prepareError struct{ error }

func (e prepareError) Unwrap() []error { return []error{e.error, snapshot.ErrPrepare} }

// runPrepare reports the last line of its output meanwhile. It is traced only if its result is to be saved.
func (s *System) runPrepare(ctx context.Context) (used trace.Result, err error) {
	var p *guardian.Process
	var tracer *trace.Tracer
	if c := s.shell("prepare", s.file.Prepare); s.saves {
		p, tracer, err = trace.Start(ctx, s.guardian, c)
	} else {
		p, err = s.guardian.Launch(ctx, c)
	}
	if err != nil {
		return used, fmt.Errorf("prepare: %w", err)
	}
	for ticks := time.Tick(time.Second); p.Running() && ctx.Err() == nil; {
		s.machine.progress("prepare", "is running"+lastOutput(s.log("prepare")))
		select {
		case <-ticks:
		case <-p.Done():
		case <-ctx.Done():
		}
	}
	if err = awaitSuccess(ctx, p, "prepare", s.file.Prepare); tracer != nil {
		used = tracer.Result()
	}
	return used, err
}

var terminalCode = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)

// lastOutput quotes the last line of a log, to end a sentence with it. It is "" for an empty log.
func lastOutput(log string) string {
	const maxRunes = 100
	text, _ := tail(log, 4<<10)
	text = strings.TrimSpace(terminalCode.ReplaceAllString(text, ""))
	line := []rune(strings.TrimSpace(text[strings.LastIndexAny(text, "\r\n")+1:]))
	if len(line) == 0 {
		return ""
	}
	return fmt.Sprintf(", last output %q", string(line[:min(len(line), maxRunes)]))
}

// saveSnapshot makes it the origin of further runs, or says why not. It may leave servers stopped.
func (s *System) saveSnapshot(ctx context.Context, used trace.Result, began time.Time) {
	store := &s.machine.Snapshots
	v := &saving{began: began, expires: time.Now().Add(snapshot.MaxAge), own: s.ownTexts()}
	files := s.filesUsed(used.Paths, began)
	v.doubtIf(len(s.SMTP.Ledger())+len(s.Resend.Ledger()) > 0, "it sends email")
	v.doubtIf(hasOrphans(s.commands), "a process was left running")
	v.doubtIf(setGlobal.MatchString(s.file.Prepare), "it configures MySQL")
	v.doubtIf(files.socket != "", "it connects to "+files.socket)
	for _, b := range s.brokers {
		v.doubtIf(used.Ports[b.port()], "it uses "+b.name+", which cannot be copied")
	}
	v.doubtIf(used.Err != nil, fmt.Sprintf("mailproof cannot see which files it uses: %v", used.Err))
	var err error
	if v.doubt == "" || store.Insisted {
		err = s.save(ctx, v)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		store.TurnOff(err.Error())
	case v.doubt != "" && !store.Insisted:
		store.TurnOff(v.doubt + insistHint)
	default:
		store.Prepared, store.Outside = &s.addresses, files.outside
		if store.Insisted {
			v.expires = time.Now().Add(snapshot.MaxAge)
			store.Sayf("each fault starts from a copy of what prepare made")
		} else {
			store.Sayf("each fault starts from a copy of what prepare made (prepare-each-run: yes turns that off)")
		}
		if err := s.keep(files, v.expires); err != nil {
			store.Sayf("the snapshot is not kept for the next test: %v", err)
		}
	}
}

// save copies the files and the servers' data.
func (s *System) save(ctx context.Context, v *saving) error {
	if err := s.archive(ctx, v, filesArchive, s.scratch, changesFolder, outsideFolder, "data"); err != nil {
		return err
	}
	for _, server := range s.servers {
		if server.flush != nil {
			if err := server.flush(ctx, v); err != nil {
				return err
			}
		}
		if server.stop != 0 {
			if err := server.process.End(ctx, server.stop, infra.StopTimeout); err != nil || server.process.Killed() {
				return errors.Join(fmt.Errorf("%s did not shut down in time", server.name), err)
			}
		}
		if err := s.archive(ctx, v, server.name, server.home, "data"); err != nil {
			return err
		}
	}
	return nil
}

// ownTexts are those that differ in a run that begins from the snapshot.
func (s *System) ownTexts() map[string]string {
	own := map[string]string{
		s.certificates: "the path of its run's certificates", s.variables["MYSQL_UNIX_PORT"]: "$MYSQL_UNIX_PORT", s.variables["KAFKA_TOPIC"]: "$KAFKA_TOPIC",
	}
	for _, b := range s.brokers {
		own[b.address] = "the address of " + b.name
	}
	certificate, _ := os.ReadFile(filepath.Join(s.certificates, trust.Own)) // startMail has written it
	if block, _ := pem.Decode(certificate); block != nil {
		own[string(block.Bytes)], own[strings.Split(string(certificate), "\n")[1]] = "its run's certificate", "its run's certificate"
	}
	delete(own, "")
	return own
}

// archive also looks for what is true only for this run, or only for some time.
func (s *System) archive(ctx context.Context, v *saving, name, folder string, entries ...string) error {
	store := s.machine.Snapshots
	if err := store.Save(ctx, name, folder, entries...); err != nil || store.Insisted {
		return err
	}
	now := time.Now()
	return store.Inspect(name, func(part []byte) error {
		for text, what := range v.own {
			v.doubtIf(bytes.Contains(part, []byte(text)), "it stores "+what)
		}
		for _, at := range snapshot.Deadlines(part, v.began, now) {
			v.deadline(at)
		}
		return nil
	})
}
