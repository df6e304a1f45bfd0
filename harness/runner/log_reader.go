package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/overdue"
	"mailproof/harness/runner/internal/maillog"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	// These files of a variant's folder have the reader's input and its output. The log begins in the rotated file.
	maillogFile        = "postfix.log"
	rotatedMaillogFile = maillogFile + ".1"

	feedEvery = 100 * time.Millisecond
	// The log is rotated once, when it has grown so many times. That is after 8 s or more of traffic.
	writesBeforeRotation = 80
	// Postfix goes on writing to the rotated file until it reopens the log.
	writesBeforeReopening = writesBeforeRotation + 10
	// readerExitTimeout is how long the reader may go on after SIGTERM.
	readerExitTimeout = time.Minute
)

// logReader is the system's own command "unknown reconcile --postfix-log FILE --follow --complete". The file gets the
// sessions of the fake mail server. No fault is aimed at the reader's process.
type logReader struct {
	process     *guardian.Process
	stopFeeding context.CancelFunc
	fed         chan error
}

func (c *variantInfra) startLogReader(ctx context.Context) error {
	if c.maillog == nil {
		return nil
	}
	dir, err := filepath.Abs(c.spec.Dir)
	if err != nil {
		return err
	}
	program := c.parts.Services.Binaries.Notifyd
	service := "notifyd-1"
	if c.spec.System.Monolith {
		program = c.parts.Services.Binaries.Monolithd
		service = "monolithd-1"
	}
	program, err = filepath.Abs(program)
	if err != nil {
		return err
	}
	file, err := createMaillog(dir)
	if err != nil {
		return fmt.Errorf("the input of the log reader: %w", err)
	}
	output := filepath.Join(dir, scenariocheck.ReaderOutputFile)
	process, err := c.stack.Guardian().Launch(ctx, guardian.Command{
		Path: program, Args: []string{"unknown", "reconcile", "--postfix-log", filepath.Join(dir, maillogFile), "--follow", "--complete"},
		Env: c.parts.Services.Environment(service), Stdout: output, Stderr: output,
	})
	if err != nil {
		return errors.Join(fmt.Errorf("start the log reader: %w", err), file.current.Close())
	}
	feeding, stopFeeding := context.WithCancel(context.WithoutCancel(ctx))
	c.reader = &logReader{process: process, stopFeeding: stopFeeding, fed: make(chan error, 1)}
	go func() { c.reader.fed <- feed(feeding, c.maillog, file) }()
	return nil
}

// rotatingLog is rotated as by logrotate with "create" and a reload of Postfix.
type rotatingLog struct {
	path, rotatedPath string
	current           *os.File
	writes            int
}

func createMaillog(dir string) (*rotatingLog, error) {
	l := &rotatingLog{path: filepath.Join(dir, maillogFile), rotatedPath: filepath.Join(dir, rotatedMaillogFile)}
	if err := os.RemoveAll(l.rotatedPath); err != nil { // an interrupted run may have left it
		return nil, err
	}
	var err error
	l.current, err = os.Create(l.path)
	return l, err
}

func (l *rotatingLog) write(lines []byte) error {
	if len(lines) == 0 {
		return nil
	}
	if _, err := l.current.Write(lines); err != nil {
		return err
	}
	l.writes++
	switch l.writes {
	case writesBeforeRotation:
		if err := os.Rename(l.path, l.rotatedPath); err != nil {
			return err
		}
		return os.WriteFile(l.path, nil, 0o666)
	case writesBeforeReopening:
		rotated := l.current
		var err error
		l.current, err = os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND, 0)
		return errors.Join(err, rotated.Close())
	}
	return nil
}

// feed writes the log to its file until ctx ends.
func feed(ctx context.Context, log *maillog.Log, file *rotatingLog) error {
	var err error
	for err == nil && sleep.For(ctx, feedEvery) {
		err = file.write(log.Take(time.Now()))
	}
	return errors.Join(err, file.current.Close())
}

// stop sends SIGTERM, after which the reader must exit with status 0.
func (r *logReader) stop(ctx context.Context) error {
	r.stopFeeding()
	err := <-r.fed
	if r.process.Running() {
		err = errors.Join(err, r.process.Signal(ctx, syscall.SIGTERM))
	}
	waiting, cancel := context.WithTimeout(ctx, readerExitTimeout)
	defer cancel()
	wait := overdue.Begin(overdue.Response)
	if r.process.Wait(waiting) != nil {
		return errors.Join(err, wait.Ended(waiting, fmt.Errorf("the log reader still ran %s after SIGTERM", readerExitTimeout)), r.process.Kill(ctx))
	}
	if r.process.Exit().Status != 0 {
		return errors.Join(err, fmt.Errorf("the log reader ended with %v\n%s", r.process, r.process.LogTail()))
	}
	return err
}
