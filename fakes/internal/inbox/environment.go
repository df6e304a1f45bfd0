package inbox

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// MaxMessageBytes bounds the size of one email that may be configured.
const MaxMessageBytes = 512 << 20

// environment collects Mailpit's variables.
type environment struct {
	*Options
	cert, key string
	acceptAny bool
}

// variables has a function for each variable of Mailpit that the inbox honours.
func (e *environment) variables() map[string]func(string) error {
	always := func(string) error { return nil }
	return map[string]func(string) error{
		"MP_SMTP_BIND_ADDR":           address(&e.SMTP.Addr),
		"MP_UI_BIND_ADDR":             address(&e.HTTPAddr),
		"MP_WEBROOT":                  e.setWebRoot,
		"MP_API_CORS":                 e.setOrigins,
		"MP_MAX_MESSAGES":             count(&e.MaxMessages, 0),
		"MP_MAX_MESSAGE_SIZE":         e.setMessageSize,
		"MP_SMTP_MAX_RECIPIENTS":      count(&e.SMTP.MaxRecipients, 1),
		"MP_SMTP_AUTH":                e.setUsers,
		"MP_SMTP_AUTH_ACCEPT_ANY":     enable(&e.acceptAny),
		"MP_SMTP_TLS_CERT":            text(&e.cert),
		"MP_SMTP_TLS_KEY":             text(&e.key),
		"MP_SMTP_REQUIRE_TLS":         enable(&e.SMTP.ImplicitTLS),
		"MP_SMTP_REQUIRE_STARTTLS":    enable(&e.SMTP.RequireTLS),
		"MP_SMTP_AUTH_ALLOW_INSECURE": always,
		"MP_SMTP_DISABLE_RDNS":        always,
		"MP_DISABLE_VERSION_CHECK":    always,
		"MP_ENABLE_CHAOS":             always,
	}
}

// consequences says what ignoring a variable means, where that may surprise.
var consequences = map[string]string{
	"MP_DATABASE":       "emails are not kept over a restart",
	"MP_DATA_FILE":      "emails are not kept over a restart",
	"MP_UI_AUTH":        "the page and the API need no login",
	"MP_UI_AUTH_FILE":   "the page and the API need no login",
	"MP_UI_TLS_CERT":    "the page and the API use plain HTTP",
	"MP_SMTP_AUTH_FILE": "name the users in MP_SMTP_AUTH",
	"MP_CHAOS_TRIGGERS": "use PUT /api/v1/chaos or --rules",
}

// ReadEnvironment applies Mailpit's variables, given as NAME=value. It returns a warning for each one
// that it ignores. An empty variable counts as unset.
func (o *Options) ReadEnvironment(environ []string) (warnings []string, err error) {
	e := &environment{Options: o}
	known := e.variables()
	for _, pair := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(pair, "=")
		switch set := known[name]; {
		case !strings.HasPrefix(name, "MP_") || value == "":
		case set == nil:
			warnings = append(warnings, strings.TrimSuffix(name+" is ignored: "+consequences[name], ": "))
		default:
			if err := set(value); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if e.acceptAny && o.SMTP.RequireAuth {
		return nil, errors.New("MP_SMTP_AUTH and MP_SMTP_AUTH_ACCEPT_ANY contradict each other; set one of them")
	}
	return warnings, e.loadCertificate()
}

func (e *environment) loadCertificate() error {
	needsTLS := e.SMTP.ImplicitTLS || e.SMTP.RequireTLS
	switch {
	case e.cert == "" && e.key == "" && !needsTLS:
		return nil
	case e.cert == "" || e.key == "":
		return errors.New("SMTP with TLS needs both MP_SMTP_TLS_CERT and MP_SMTP_TLS_KEY")
	}
	pair, err := tls.LoadX509KeyPair(e.cert, e.key)
	if err != nil {
		return fmt.Errorf("MP_SMTP_TLS_CERT and MP_SMTP_TLS_KEY: %w", err)
	}
	e.SMTP.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	return nil
}

func (e *environment) setUsers(list string) error {
	e.SMTP.Users, e.SMTP.RequireAuth = map[string]string{}, true
	for user := range strings.FieldsSeq(list) {
		name, password, ok := strings.Cut(user, ":")
		switch {
		case !ok:
			return errors.New("want name:password, several separated by spaces")
		case hashed.MatchString(password):
			return fmt.Errorf("the password of %q is hashed; give it as plain text", name)
		}
		e.SMTP.Users[name] = password
	}
	return nil
}

var (
	hashed    = regexp.MustCompile(`^(\$(2[abxy]?|apr1|[156])\$|\{S?SHA\})`)
	plainPath = regexp.MustCompile(`^[\w/.@-]*$`)
)

func (e *environment) setWebRoot(root string) error {
	if !plainPath.MatchString(root) {
		return fmt.Errorf("%q may have only letters, digits and _ . - / @", root)
	}
	e.WebRoot = strings.TrimSuffix(path.Clean("/"+root), "/")
	return nil
}

func (e *environment) setOrigins(list string) error {
	e.Origins = strings.Fields(strings.ReplaceAll(list, ",", " "))
	return nil
}

func (e *environment) setMessageSize(value string) error {
	var megabytes int
	if err := count(&megabytes, 0)(value); err != nil {
		return err
	}
	if megabytes > MaxMessageBytes>>20 {
		return fmt.Errorf("%d is above the limit of %d MiB", megabytes, MaxMessageBytes>>20)
	}
	if e.SMTP.MaxMessageBytes = int64(megabytes) << 20; megabytes == 0 {
		e.SMTP.MaxMessageBytes = MaxMessageBytes
	}
	return nil
}

func text(to *string) func(string) error {
	return func(value string) error {
		*to = value
		return nil
	}
}

func address(to *string) func(string) error {
	return func(value string) error {
		if _, _, err := net.SplitHostPort(value); err != nil {
			return fmt.Errorf("%q is not host:port", value)
		}
		*to = value
		return nil
	}
}

func enable(to *bool) func(string) error {
	return func(value string) error {
		*to = slices.Contains([]string{"1", "true", "yes"}, strings.ToLower(value))
		return nil
	}
}

func count(to *int, minimum int) func(string) error {
	return func(value string) (err error) {
		if *to, err = strconv.Atoi(value); err != nil || *to < minimum {
			return fmt.Errorf("%q is not a whole number of at least %d", value, minimum)
		}
		return nil
	}
}
