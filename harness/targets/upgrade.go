package targets

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// firstRelease has other names for some settings.
const firstRelease = "c153e2a"

// firstWithHTTPAuth needs that setting for the rule "loopback", which the releases before it had without one.
const firstWithHTTPAuth = "7a906158"

// asInRelease returns the variables that an operator of a release gave a service, in place of today's.
func asInRelease(today map[string]string, kind, release string) map[string]string {
	env := maps.Clone(today)
	if slices.Index(Releases(), release) < slices.Index(Releases(), firstWithHTTPAuth) {
		delete(env, strings.ToUpper(kind)+"_HTTP_AUTH")
	}
	if release == firstRelease {
		asInFirstRelease(env, kind)
	}
	return env
}

// asInFirstRelease writes a service's environment as an operator of the first release did. The
// added variables have their defaults.
func asInFirstRelease(env map[string]string, kind string) {
	if kind == "bookingd" {
		env["BOOKINGD_RELAY_DATABASE_URL"] = env["BOOKINGD_DATABASE_URL"]
		env["BOOKINGD_DOORBELL_EVERY"], env["BOOKINGD_OUTBOX_RETENTION"] = "10ms", "168h"
		env["BOOKINGD_RELAY_BATCH"], env["BOOKINGD_RELAY_PRODUCE_TIMEOUT"], env["BOOKINGD_RELAY_DELIVERY_TIMEOUT"] = "500", "10s", "30s"
		return
	}
	policies := map[string]string{"": "resend", "at-least-once": "resend", "at-most-once": "hold", "idempotent": "same-key"}
	if env["NOTIFYD_TRANSPORT"] == "resend" {
		policies["idempotent"] = "resend" // its default, also over Resend
	}
	env["NOTIFYD_TICKET_POLICY"], env["NOTIFYD_MARKETING_POLICY"] = policies[env["NOTIFYD_TICKET_POLICY"]], "hold"
	env["NOTIFYD_SMTP_STARTTLS"] = "false"
	delete(env, "NOTIFYD_DOT_TIMEOUT")
}

// MeetsOldDefect reports whether the customer of a booking enters what an earlier release gets
// wrong. The first accepts a name that is not UTF-8, and drops joining characters from emails. Both
// send a subject that looks encoded as it is.
func MeetsOldDefect(booking string) bool {
	if m, made := mistakeOf(booking); made && m.named == "UTF-8" {
		return true
	}
	e := enteredFor(booking)
	return strings.ContainsAny(e.name+e.event, "\u200c\u200d") || strings.Contains(e.event, "=?")
}

// version is one release's program of a process, with that release's settings.
type version struct {
	path string
	env  []string
}

// versionsOf returns today's version of a process, and the one that runs at the start.
func (c PipelineConfig) versionsOf(ctx context.Context, kind, path string, env map[string]string) (today, first version, err error) {
	withOverrides := func(path string, env map[string]string) (version, error) {
		c.override(env, strings.ToUpper(kind)+"_")
		path, err := filepath.Abs(path)
		return version{path, environ(env)}, err
	}
	today, err = withOverrides(path, maps.Clone(env))
	if err != nil || c.Release == "" {
		return today, today, err
	}
	released, err := BuildRelease(ctx, c.Release)
	if err != nil {
		return today, first, err
	}
	path = released.Notifyd
	if kind == "bookingd" {
		path = released.Bookingd
	}
	first, err = withOverrides(path, asInRelease(env, kind, c.Release))
	return today, first, err
}

func (p *program) switchTo(v version) error {
	if p.command.Path == v.path {
		return fmt.Errorf("%s has the program %s already", p.name, v.path)
	}
	p.command.Path = v.path
	p.command.Env = v.env
	return nil
}
