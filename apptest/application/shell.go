//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"mailproof/apptest/application/internal/sandbox"
	"mailproof/harness/infra/guardian"
)

// withoutShell lets the only command of a line replace the shell, so that it gets the signals.
func withoutShell(line string) string {
	line = strings.TrimSpace(line)
	first, _, _ := strings.Cut(line, " ")
	if first == "exec" || strings.ContainsAny(first, "=({") || strings.ContainsAny(line, ";&|\n") {
		return line
	}
	return "exec " + line
}

// Shell runs the commands of the file with the variables of a system.
type Shell struct {
	file      File
	machine   *Machine
	workspace *Workspace

	variables map[string]string // that env has on top of the caller's
	env       []string
	commands  *sandbox.Commands // nil without [Isolate]
}

// program returns the command that starts a process.
func (s *Shell) program(name, line string) guardian.Command {
	c := s.command(name, withoutShell(line))
	c.Env = withVariables(c.Env, s.file.Extra)
	return c
}

// command returns the command that runs a line of the file. Every such line must go through it.
func (s *Shell) command(name, line string) guardian.Command {
	c := s.ownCommand(name, line)
	if s.commands != nil {
		c = s.commands.Enclose(c, "/bin/sh", "-c", `cd "$0" && exec /bin/sh -c "$1"`, s.file.Dir, line)
		c.Name = "sh -c " + line
	}
	return c
}

// ownCommand returns the command that runs a line of mailproof itself, outside the sandbox.
func (s *Shell) ownCommand(name, line string) guardian.Command {
	log := s.workspace.log(name)
	return guardian.Command{Path: "/bin/sh", Args: []string{"-c", line}, Env: s.env, Dir: s.file.Dir, Stdout: log, Stderr: log}
}

// hideProcesses lets the commands see only each other.
func (s *Shell) hideProcesses(ctx context.Context) (err error) {
	if s.workspace.sandbox == nil {
		return nil
	}
	s.commands, err = s.workspace.sandbox.StartCommands(ctx, s.machine.guardian)
	if err != nil && ctx.Err() == nil {
		return forbidden("processes", err)
	}
	return err
}

// Run runs a command to its end. The error of one that fails shows the end of its output.
func (s *Shell) Run(ctx context.Context, name, line string) error {
	p, err := s.machine.guardian.Launch(ctx, s.command(name, line))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return awaitSuccess(ctx, p, name, line)
}

func awaitSuccess(ctx context.Context, p *guardian.Process, name, line string) error {
	if err := p.Wait(ctx); err != nil {
		return errors.Join(fmt.Errorf("%s (%s): %w\n%s", name, line, err, p.LogTail()), p.Kill(context.WithoutCancel(ctx)))
	}
	if p.Exit().Status != 0 {
		return fmt.Errorf("%s (%s): %v\n%s", name, line, p, p.LogTail())
	}
	return nil
}

// Ending is how a command ended.
type Ending struct {
	// Status is the exit status, or -1 after a signal.
	Status int
	// Said is how it ended, and the end of its log.
	Said string
}

// RunWith runs a command to its end, with more variables. Its output is added to the log of name.
// An exit status other than 0 is no error; when ctx ends, the command is killed and that is one.
// Several can run at the same time.
func (s *Shell) RunWith(ctx context.Context, name, line string, variables map[string]string) (Ending, error) {
	c := s.command(name, line)
	c.Env = withVariables(c.Env, variables)
	p, err := s.machine.guardian.Launch(ctx, c)
	if err != nil {
		return Ending{Status: -1}, fmt.Errorf("%s: %w", name, err)
	}
	if err := p.Wait(ctx); err != nil {
		return Ending{Status: -1, Said: p.LogTail()}, errors.Join(fmt.Errorf("%s (%s): %w", name, line, err), p.Kill(context.WithoutCancel(ctx)))
	}
	return Ending{Status: p.Exit().Status.ExitStatus(), Said: fmt.Sprintf("%v\n%s", p, p.LogTail())}, nil
}

// Output runs a command to its end and returns what it printed.
func (s *Shell) Output(ctx context.Context, line string) (string, error) {
	out, err := s.machine.guardian.Run(ctx, s.workspace.dir, s.command("", line))
	return strings.TrimSpace(string(out)), err
}

// ownOutput is [Shell.Output] for a line of mailproof itself.
func (s *Shell) ownOutput(ctx context.Context, line string) (string, error) {
	out, err := s.machine.guardian.Run(ctx, s.workspace.dir, s.ownCommand("", line))
	return strings.TrimSpace(string(out)), err
}

// LoggedOutput is [Shell.Output], and adds what was printed, or the error, to the log of name.
func (s *Shell) LoggedOutput(ctx context.Context, name, line string) (string, error) {
	out, err := s.Output(ctx, line)
	said := out
	if err != nil {
		said = err.Error()
	}
	log, failed := os.OpenFile(s.workspace.log(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if failed != nil {
		return out, errors.Join(err, failed)
	}
	_, failed = fmt.Fprintf(log, "%s\n\n", said)
	return out, errors.Join(err, failed, log.Close())
}
