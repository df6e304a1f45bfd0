package parallel

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"mailproof/apptest/application"
)

// CheckIsolation returns the error with which a test would end because this machine does not let it
// isolate an application, or nil. It runs this program with args, which must then call [TryIsolation] if it [IsJob].
func CheckIsolation(ctx context.Context, args ...string) error {
	cmd := application.IsolatedCopy()
	cmd.Args, cmd.Env = append(cmd.Args[:1], args...), append(cmd.Env, jobMarker+"={}")
	failure, err := cmd.Output()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case len(failure) > 0:
		return errors.New(string(failure))
	case err != nil:
		return application.NoIsolation(err)
	}
	return nil
}

// TryIsolation is the other end of [CheckIsolation].
func TryIsolation(ctx context.Context) {
	if !application.Isolated() {
		return
	}
	if _, _, err := application.Isolate(); err != nil {
		fmt.Print(application.NoIsolation(err))
	} else if err := runEmptyApplication(ctx); err != nil {
		fmt.Print(err)
	}
}

// runEmptyApplication starts a system as a run does, with a command that does nothing.
func runEmptyApplication(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "mailproof-doctor-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	file := application.File{Prepare: "true"}
	file.Dir, err = filepath.Abs(dir)
	if err != nil {
		return err
	}
	machine, err := application.Open(ctx, file, file.Dir, nil)
	if err != nil {
		return err
	}
	system, err := machine.Start(ctx, file, "doctor", filepath.Join(dir, "run"), 1, 1)
	ctx = context.WithoutCancel(ctx)
	if err == nil {
		err = system.Close(ctx)
	}
	return errors.Join(err, machine.Close(ctx))
}
