package inbox

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tg123/go-htpasswd"

	"mailproof/fakes/internal/certificate"
)

// MaxMessageBytes bounds the size of one email that may be configured.
const MaxMessageBytes = 512 << 20

// environment collects Mailpit's variables.
type environment struct {
	*Options
	cert, key string
	acceptAny bool
	warnings  []string
}

// variables has a function for each variable of Mailpit that the inbox honours or refuses.
func (e *environment) variables() map[string]func(string) error {
	always := func(string) error { return nil }
	return map[string]func(string) error{
		"MP_SMTP_BIND_ADDR":           address(&e.SMTP.Addr),
		"MP_UI_BIND_ADDR":             address(&e.HTTPAddr),
		"MP_UI_AUTH":                  e.setPageUsers,
		"MP_UI_AUTH_FILE":             fromFile(e.setPageUsers),
		"MP_WEBROOT":                  e.setWebRoot,
		"MP_API_CORS":                 e.setOrigins,
		"MP_MAX_MESSAGES":             count(&e.MaxMessages),
		"MP_MAX_MESSAGE_SIZE":         e.setMessageSize,
		"MP_SMTP_MAX_RECIPIENTS":      count(&e.SMTP.MaxRecipients),
		"MP_SMTP_AUTH":                e.setSMTPUsers,
		"MP_SMTP_AUTH_FILE":           fromFile(e.setSMTPUsers),
		"MP_SMTP_AUTH_ACCEPT_ANY":     enable(&e.acceptAny),
		"MP_SMTP_TLS_CERT":            text(&e.cert),
		"MP_SMTP_TLS_KEY":             text(&e.key),
		"MP_SMTP_REQUIRE_TLS":         enable(&e.SMTP.ImplicitTLS),
		"MP_SMTP_REQUIRE_STARTTLS":    enable(&e.SMTP.RequireTLS),
		"MP_SMTP_AUTH_ALLOW_INSECURE": always,
		"MP_SMTP_DISABLE_RDNS":        always,
		"MP_DISABLE_VERSION_CHECK":    always,
		"MP_ENABLE_CHAOS":             always,

		"MP_UI_TLS_CERT":                lacking(noHTTPS),
		"MP_UI_TLS_KEY":                 lacking(noHTTPS),
		"MP_UI_SSL_CERT":                lacking(noHTTPS),
		"MP_UI_SSL_KEY":                 lacking(noHTTPS),
		"MP_SEND_API_AUTH":              lacking("MP_UI_AUTH protects sending too"),
		"MP_SEND_API_AUTH_FILE":         lacking("MP_UI_AUTH_FILE protects sending too"),
		"MP_SMTP_SSL_CERT":              lacking("use MP_SMTP_TLS_CERT"),
		"MP_SMTP_SSL_KEY":               lacking("use MP_SMTP_TLS_KEY"),
		"MP_SMTP_ALLOWED_RECIPIENTS":    lacking("a rule can refuse recipients"),
		"MP_ALLOWED_HOSTS":              lacking("a reverse proxy can check the host"),
		"MP_SMTP_TLS_REQUIRED":          ifEnabled(lacking("use MP_SMTP_REQUIRE_STARTTLS")),
		"MP_BLOCK_REMOTE_CSS_AND_FONTS": ifEnabled(lacking("the page blocks them, but /view does not")),
	}
}

// consequences says what ignoring a variable means, where that may surprise.
var consequences = map[string]string{
	"MP_DATABASE":       "emails are not kept over a restart",
	"MP_DATA_FILE":      "emails are not kept over a restart",
	"MP_CHAOS_TRIGGERS": "use PUT /api/v1/chaos or --rules",
}

const noHTTPS = "a reverse proxy can add HTTPS"

// lacking refuses a protection that the inbox does not have.
func lacking(advice string) func(string) error {
	return func(string) error {
		return fmt.Errorf("the inbox lacks this protection, so it does not start; unset the variable or its flag (%s)", advice)
	}
}

func ifEnabled(set func(string) error) func(string) error {
	return func(value string) error {
		if !isTrue(value) {
			return nil
		}
		return set(value)
	}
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
			e.warn(strings.TrimSuffix(name+" is ignored: "+consequences[name], ": "))
		default:
			if err := set(value); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if e.acceptAny && o.SMTP.RequireAuth {
		return nil, errors.New("MP_SMTP_AUTH (or its file) and MP_SMTP_AUTH_ACCEPT_ANY contradict each other; set one of them")
	}
	return e.warnings, e.loadCertificate()
}

func (e *environment) warn(text string) { e.warnings = append(e.warnings, text) }

func (e *environment) loadCertificate() (err error) {
	needsTLS := e.SMTP.ImplicitTLS || e.SMTP.RequireTLS
	switch {
	case e.cert == "" && e.key == "" && !needsTLS:
		return nil
	case e.cert == "" || e.key == "":
		return errors.New("SMTP with TLS needs both MP_SMTP_TLS_CERT and MP_SMTP_TLS_KEY")
	}
	if hosts, ok := strings.CutPrefix(e.cert, "sans:"); ok {
		e.SMTP.TLS, _, err = certificate.SelfSigned(365*24*time.Hour, strings.Split(strings.ReplaceAll(hosts, " ", ""), ",")...)
		return err
	}
	pair, err := tls.LoadX509KeyPair(e.cert, e.key)
	if err != nil {
		return fmt.Errorf("MP_SMTP_TLS_CERT and MP_SMTP_TLS_KEY: %w", err)
	}
	e.SMTP.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	return nil
}

func (e *environment) setSMTPUsers(list string) (err error) {
	e.SMTP.RequireAuth = true
	e.SMTP.Users, err = parseUsers(list)
	return err
}

func (e *environment) setPageUsers(list string) (err error) {
	e.PageUsers, err = parseUsers(list)
	return err
}

func parseUsers(list string) (map[string]string, error) {
	users := map[string]string{}
	for user := range strings.FieldsSeq(list) {
		name, password, ok := strings.Cut(user, ":")
		if !ok {
			return nil, errors.New("want name:password, several separated by spaces")
		}
		if parsePassword(password) == nil {
			return nil, fmt.Errorf("the hashed password of %q is malformed", name)
		}
		users[name] = password
	}
	if len(users) == 0 {
		return nil, errors.New("it names no user; want name:password")
	}
	return users, nil
}

// fromFile reads users from a file. They replace those of the variable without _FILE, which is sorted before it.
func fromFile(setUsers func(string) error) func(string) error {
	return func(file string) error {
		list, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return setUsers(comment.ReplaceAllString(string(list), ""))
	}
}

// parsePassword reads plain text and the hashes of htpasswd. It returns nil for a malformed hash.
func parsePassword(text string) htpasswd.EncodedPasswd {
	for _, parse := range htpasswd.DefaultSystems {
		if password, err := parse(text); err != nil {
			break
		} else if password != nil {
			return password
		}
	}
	return nil
}

func passwordMatches(configured, given string) bool {
	password := parsePassword(configured)
	return password != nil && password.MatchesPassword(given)
}

var (
	comment   = regexp.MustCompile(`(?m)^#.*`)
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
	if err := count(&megabytes)(value); err != nil {
		return err
	}
	if megabytes > MaxMessageBytes>>20 {
		e.warn(fmt.Sprintf("MP_MAX_MESSAGE_SIZE is lowered to the limit of %d MiB", MaxMessageBytes>>20))
		megabytes = 0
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
		if _, _, err := net.SplitHostPort(value); err != nil && SocketPath(value) == "" {
			return fmt.Errorf("%q is not host:port or unix:path:mode", value)
		}
		*to = value
		return nil
	}
}

func isTrue(value string) bool {
	return slices.Contains([]string{"1", "t", "true", "yes"}, strings.ToLower(value))
}

func enable(to *bool) func(string) error {
	return func(value string) error {
		*to = isTrue(value)
		return nil
	}
}

func count(to *int) func(string) error {
	return func(value string) (err error) {
		if *to, err = strconv.Atoi(value); err != nil || *to < 0 {
			return fmt.Errorf("%q is not a whole number of at least 0", value)
		}
		return nil
	}
}
