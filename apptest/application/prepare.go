//go:build linux

package application

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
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

// preparer runs the command prepare, and saves a snapshot of its result if further systems can begin from that.
type preparer struct {
	file      File
	machine   *Machine
	origin    *origin
	workspace *Workspace
	shell     *Shell
	mail      *Mail
	services  *serviceSet
}

func (pr *preparer) run(ctx context.Context) error {
	switch {
	case pr.file.Prepare == "":
		return nil
	case pr.origin.restored:
		return os.WriteFile(pr.workspace.log("prepare"), []byte("Not run: this run began from a snapshot of its result.\n"), 0o644)
	}
	store := &pr.machine.Snapshots
	began := time.Now()
	used, err := pr.runPrepare(ctx)
	switch {
	case err != nil:
		return prepareError{err}
	case !pr.origin.saves:
		return nil
	case time.Since(began) < pr.machine.worthCopying && !store.Insisted:
		store.Since = time.Time{}
		return nil
	}
	pr.machine.progress("prepare", "has ended; its snapshot is being saved")
	pr.saveSnapshot(ctx, used, began)
	for _, v := range pr.services.servers {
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
func (pr *preparer) runPrepare(ctx context.Context) (used trace.Result, err error) {
	var p *guardian.Process
	var tracer *trace.Tracer
	if c := pr.shell.command("prepare", pr.file.Prepare); pr.origin.saves {
		p, tracer, err = trace.Start(ctx, pr.machine.guardian, c)
	} else {
		p, err = pr.machine.guardian.Launch(ctx, c)
	}
	if err != nil {
		return used, fmt.Errorf("prepare: %w", err)
	}
	for ticks := time.Tick(time.Second); p.Running() && ctx.Err() == nil; {
		pr.machine.progress("prepare", "is running"+lastOutput(pr.workspace.log("prepare")))
		select {
		case <-ticks:
		case <-p.Done():
		case <-ctx.Done():
		}
	}
	if err = awaitSuccess(ctx, p, "prepare", pr.file.Prepare); tracer != nil {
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
func (pr *preparer) saveSnapshot(ctx context.Context, used trace.Result, began time.Time) {
	store := &pr.machine.Snapshots
	v := &saving{began: began, expires: time.Now().Add(snapshot.MaxAge), own: pr.ownTexts()}
	files := pr.filesUsed(used.Paths, began)
	v.doubtIf(len(pr.mail.SMTP.Ledger())+len(pr.mail.Resend.Ledger()) > 0, "it sends email")
	v.doubtIf(hasOrphans(pr.shell.commands), "a process was left running")
	v.doubtIf(setGlobal.MatchString(pr.file.Prepare), "it configures MySQL")
	v.doubtIf(files.socket != "", "it connects to "+files.socket)
	for _, b := range pr.services.brokers {
		v.doubtIf(used.Ports[b.port()], "it uses "+b.name+", which cannot be copied")
	}
	v.doubtIf(used.Err != nil, fmt.Sprintf("mailproof cannot see which files it uses: %v", used.Err))
	var err error
	if v.doubt == "" || store.Insisted {
		err = pr.save(ctx, v)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		store.TurnOff(err.Error())
	case v.doubt != "" && !store.Insisted:
		store.TurnOff(v.doubt + insistHint)
	default:
		store.Prepared = &pr.origin.addresses
		store.Outside = files.outside
		if store.Insisted {
			v.expires = time.Now().Add(snapshot.MaxAge)
			store.Sayf("each fault starts from a copy of what prepare made")
		} else {
			store.Sayf("each fault starts from a copy of what prepare made (prepare-each-run: yes turns that off)")
		}
		if err := pr.machine.keepSnapshot(pr.file, files, v.expires); err != nil {
			store.Sayf("the snapshot is not kept for the next test: %v", err)
		}
	}
}

// save copies the files and the servers' data.
func (pr *preparer) save(ctx context.Context, v *saving) error {
	if err := pr.archive(ctx, v, filesArchive, pr.workspace.scratch, changesFolder, outsideFolder, "data"); err != nil {
		return err
	}
	for _, server := range pr.services.servers {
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
		if err := pr.archive(ctx, v, server.name, server.home, "data"); err != nil {
			return err
		}
	}
	return nil
}

// ownTexts are those that differ in a run that begins from the snapshot.
func (pr *preparer) ownTexts() map[string]string {
	own := map[string]string{
		pr.workspace.certificates: "the path of its run's certificates", pr.shell.variables["MYSQL_UNIX_PORT"]: "$MYSQL_UNIX_PORT", pr.shell.variables["KAFKA_TOPIC"]: "$KAFKA_TOPIC",
	}
	for _, b := range pr.services.brokers {
		own[b.address] = "the address of " + b.name
	}
	certificate, _ := os.ReadFile(filepath.Join(pr.workspace.certificates, trust.Own)) // [Mail.start] has written it
	if block, _ := pem.Decode(certificate); block != nil {
		own[string(block.Bytes)], own[strings.Split(string(certificate), "\n")[1]] = "its run's certificate", "its run's certificate"
	}
	delete(own, "")
	return own
}

// archive also looks for what is true only for this run, or only for some time.
func (pr *preparer) archive(ctx context.Context, v *saving, name, folder string, entries ...string) error {
	store := pr.machine.Snapshots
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
