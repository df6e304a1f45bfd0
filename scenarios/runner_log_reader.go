package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/internal/overdue"
	"mailproof/scenarios/internal/maillog"
)

const (
	// These files of a variant's folder have the reader's input and its output.
	maillogFile      = "postfix.log"
	readerOutputFile = "log-reader.log"

	feedEvery = 100 * time.Millisecond
	// readerExitTimeout is how long the reader may go on after the end of its input.
	readerExitTimeout = time.Minute
)

// logReader is the system's own command "unknown reconcile --postfix-log - --complete". Its standard input gets the
// sessions of the fake mail server, as "tail -F" would pass on those of Postfix. No fault is aimed at its process.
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
	program := c.target.Binaries().Notifyd
	service := "notifyd-1"
	if c.spec.System.Monolith {
		program = c.target.Binaries().Monolithd
		service = "monolithd-1"
	}
	program, err = filepath.Abs(program)
	if err != nil {
		return err
	}
	pipe, err := openPipe(filepath.Join(dir, "log-reader.pipe"))
	if err != nil {
		return fmt.Errorf("the input of the log reader: %w", err)
	}
	output := filepath.Join(dir, readerOutputFile)
	// The guardian gives no process a standard input, so a shell opens it.
	process, err := c.stack.Guardian().Launch(ctx, guardian.Command{
		Path: "/bin/sh", Args: []string{"-c", `exec "$0" unknown reconcile --postfix-log - --complete <"$1"`, program, pipe.Name()},
		Env: c.target.Environment(service), Stdout: output, Stderr: output,
	})
	if err != nil {
		return errors.Join(fmt.Errorf("start the log reader: %w", err), closePipe(pipe))
	}
	feeding, stopFeeding := context.WithCancel(context.WithoutCancel(ctx))
	c.reader = &logReader{process: process, stopFeeding: stopFeeding, fed: make(chan error, 1)}
	go func() {
		err := feed(feeding, c.maillog, pipe, filepath.Join(dir, maillogFile))
		c.reader.fed <- errors.Join(err, closePipe(pipe))
	}()
	return nil
}

// openPipe makes a named pipe. It opens both ends, and so does not wait for the reader.
func openPipe(path string) (*os.File, error) {
	_ = os.Remove(path) // a killed run may have left it
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

func closePipe(pipe *os.File) error { return errors.Join(os.Remove(pipe.Name()), pipe.Close()) }

// feed writes the log to the pipe and to a file until ctx ends, even if nobody reads the pipe then.
func feed(ctx context.Context, log *maillog.Log, pipe *os.File, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = pipe.SetWriteDeadline(time.Now()) })
	both := io.MultiWriter(file, pipe)
	for err == nil && pause(ctx, feedEvery) {
		_, err = both.Write(log.Take(time.Now()))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return errors.Join(err, file.Close())
}

// stop ends the reader's input, after which it must exit with status 0.
func (r *logReader) stop(ctx context.Context) error {
	r.stopFeeding()
	err := <-r.fed
	waiting, cancel := context.WithTimeout(ctx, readerExitTimeout)
	defer cancel()
	wait := overdue.Begin(overdue.Response)
	if r.process.Wait(waiting) != nil {
		return errors.Join(err, wait.Ended(waiting, fmt.Errorf("the log reader still ran %s after the end of its input", readerExitTimeout)), r.process.Kill(ctx))
	}
	if r.process.Exit().Status != 0 {
		return errors.Join(err, fmt.Errorf("the log reader ended with %v\n%s", r.process, r.process.LogTail()))
	}
	return err
}
