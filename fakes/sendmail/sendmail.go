// Package sendmail is the sendmail command of a test and of the inbox. It hands each email to one SMTP
// server at once, as msmtp does, and has no queue: the exit status says what became of the email.
//
// A program that imports this package turns into that command when [Script] starts it.
package sendmail

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	gosmtp "github.com/emersion/go-smtp"
)

// The variables by which a script talks to the program.
const (
	serverVariable  = "MAILPROOF_SENDMAIL"
	nameVariable    = "MAILPROOF_SENDMAIL_NAME"
	machineVariable = "MAILPROOF_SENDMAIL_MACHINE"
)

// Exit statuses, from sysexits.h.
const (
	exitUsage       = 64
	exitData        = 65
	exitNoUser      = 67
	exitUnavailable = 69
	exitTemporary   = 75
)

const (
	// commandTimeout is short, because a real sendmail never keeps its caller waiting for a silent server.
	commandTimeout = 10 * time.Second
	// finalTimeout is for the reply to the final dot (RFC 5321 4.5.3.2.6).
	finalTimeout = 10 * time.Minute
)

// An init, so that every program that starts systems has the command, whatever its main does.
func init() {
	if server := os.Getenv(serverVariable); server != "" {
		os.Exit(command(server, os.Args[1:]))
	}
}

// Script returns the text of a command that runs program, which imports this package, as sendmail
// for the server. machine is the machine's own sendmail, "" if it has none.
func Script(program, server, machine string) string {
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	return fmt.Sprintf("#!/bin/sh\n%s=%s %s=%s %s=\"$0\" exec %s \"$@\"\n",
		serverVariable, quote(server), machineVariable, quote(machine), nameVariable, quote(program))
}

// LikeMailpit runs the command with the flags and variables of Mailpit's sendmail, and returns its exit status.
func LikeMailpit(args []string, in io.Reader, out, warnings io.Writer) (int, error) {
	o := parse(slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "-o" })) // it has no value there
	o.sender = cmp.Or(o.sender, os.Getenv("MP_SENDMAIL_FROM"))
	o.inHeaders, o.keepDots, o.maxBytes = len(o.recipients) == 0, true, 512<<20
	err := run(cmp.Or(o.server, os.Getenv("MP_SENDMAIL_SMTP_ADDR"), "localhost:1025"), o, in, out, warnings)
	return status(err), err
}

func dial(server string) (net.Conn, error) {
	if path, ok := strings.CutPrefix(server, "unix:"); ok {
		return net.Dial("unix", path)
	}
	return net.DialTimeout("tcp", server, 30*time.Second)
}

func command(server string, args []string) int {
	name, machine := filepath.Base(os.Getenv(nameVariable)), os.Getenv(machineVariable)
	o := parse(args)
	var err error
	switch {
	case machine != "" && (ownSettings(o.settings) || ownSettings(os.Getenv("MAIL_CONFIG"))):
		err = errors.Join(os.Unsetenv(serverVariable), syscall.Exec(machine, append([]string{name}, args...), os.Environ()))
	case name == "mailq" || name == "newaliases": // links to sendmail; there is no queue and no alias
	default:
		err = run(server, o, os.Stdin, os.Stdout, os.Stderr)
	}
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "sendmail (mailproof):", err)
	}
	return status(err)
}

// ownSettings reports whether a path names the settings of a mail server that belongs to the
// application, such as a Postfix under test, and not to the machine.
func ownSettings(path string) bool {
	if path == "" {
		return false
	}
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	return err == nil && !strings.HasPrefix(path, "/etc/")
}

// failure is an error with its exit status.
type failure struct {
	status int
	error
}

func status(err error) int {
	var known failure
	switch {
	case err == nil:
		return 0
	case errors.As(err, &known):
		return known.status
	case permanent(err):
		return exitUnavailable
	}
	return exitTemporary
}

func permanent(err error) bool {
	var reply *gosmtp.SMTPError
	return errors.As(err, &reply) && reply.Code >= 500
}

func run(server string, o options, in io.Reader, out, warnings io.Writer) error {
	switch o.mode {
	case "s":
		return converse(server, in, out)
	case "m":
		m, err := read(in, o)
		if err != nil {
			return err
		}
		return send(server, m, warnings)
	case "p", "i", "q": // list the queue, read the aliases, run the queue
		return nil
	}
	return failure{exitUsage, fmt.Errorf("-b%s is not supported", o.mode)}
}

// converse lets the caller speak SMTP with the server.
func converse(server string, in io.Reader, out io.Writer) error {
	c, err := dial(server)
	if err != nil {
		_, _ = io.WriteString(out, "421 4.4.1 The mail server cannot be reached\r\n")
		return err
	}
	defer func() { _ = c.Close() }()
	go func() {
		_, _ = io.Copy(c, in) // the other direction reports a broken connection
		_ = c.(interface{ CloseWrite() error }).CloseWrite()
	}()
	_, err = io.Copy(out, c)
	return err
}

// send delivers to all recipients that the server does not refuse permanently, or to none. So a
// caller that tries again after a failure makes no needless duplicate.
func send(server string, m message, warnings io.Writer) error {
	conn, err := dial(server)
	if err != nil {
		return err
	}
	c := gosmtp.NewClient(conn)
	defer func() { _ = c.Close() }()
	c.CommandTimeout, c.SubmissionTimeout = commandTimeout, finalTimeout
	if err := c.Mail(m.sender, nil); err != nil {
		return err
	}
	accepted := 0
	for _, to := range m.recipients {
		switch err := c.Rcpt(to, nil); {
		case err == nil:
			accepted++
		case permanent(err):
			_, _ = fmt.Fprintf(warnings, "sendmail (mailproof): %s: %v\n", to, err)
		default:
			return fmt.Errorf("%s: %w", to, err)
		}
	}
	if accepted == 0 {
		return failure{exitNoUser, errors.New("no recipient was accepted")}
	}
	body, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := body.Write(m.text); err != nil {
		return err
	}
	if err := body.Close(); err != nil {
		return err
	}
	_ = c.Quit() // the email has been accepted
	return nil
}
