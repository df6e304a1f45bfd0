package envconfig

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/platform/secreturl"
)

// retired has the successor of each variable that an earlier release read.
var retired = map[string]string{
	"NOTIFYD_SMTP_STARTTLS":   "NOTIFYD_SMTP_TLS=starttls for true, or NOTIFYD_SMTP_TLS=off for false",
	"BOOKINGD_DOORBELL_EVERY": "BOOKINGD_NOTIFY_EVERY",
}

// serviceLinks match NAME=VALUE of the variables that Kubernetes injects for each service of a namespace, whose name
// they begin with (kubernetes.io/docs/concepts/services-networking/service/#environment-variables).
var serviceLinks = []*regexp.Regexp{
	regexp.MustCompile(`^\w+_SERVICE_HOST=` + ipAddress + `$`),
	regexp.MustCompile(`^\w+_SERVICE_PORT(_\w+)?=\d+$`),
	regexp.MustCompile(`^\w+_PORT(_\d+_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://\[?` + ipAddress + `\]?:\d+$`),
	regexp.MustCompile(`^\w+_PORT_\d+_(TCP|UDP|SCTP)_(PROTO=(tcp|udp|sctp)|PORT=\d+|ADDR=` + ipAddress + `)$`),
}

const ipAddress = `(\d+(\.\d+){3}|[0-9a-fA-F]*:[0-9a-fA-F:.]+)`

// unknown returns an error for each variable with the prefix that T does not have. Such a variable is most likely
// a typing error, which would leave a default in force.
func unknown[T any](prefix string, vars map[string]string) (problems []error) {
	known := map[string]bool{}
	for _, f := range fields(reflect.TypeFor[T]()) {
		known[nameOf(prefix, f)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		matches := func(link *regexp.Regexp) bool { return link.MatchString(name + "=" + vars[name]) }
		switch {
		case !strings.HasPrefix(name, prefix), known[name], slices.ContainsFunc(serviceLinks, matches):
		case retired[name] != "":
			problems = append(problems, fmt.Errorf("%s: is retired: replace it with %s", name, retired[name]))
		default:
			problems = append(problems, fmt.Errorf("%s: no such variable", afterName.ReplaceAllString(name, "…")))
		}
	}
	return problems
}

var (
	// afterName matches what became a part of a name because its = is missing. It may be a secret.
	afterName = regexp.MustCompile(`(?s)[^\w-].*`)
	quoted    = regexp.MustCompile(`(?s)^["'“‘].*["'”’]$`)
	hasScheme = regexp.MustCompile(`^[\w+]+://`)
	// login matches a URL or a connection string that has a password.
	login    = regexp.MustCompile(`(?is)://.*:.*@|password=`)
	hostPort = regexp.MustCompile(`^([\w.-]*|\[[\w:.%-]+\])(:(\d+|[a-z]+))?$`)
)

// checkText returns what makes a value one that nobody can have meant, whatever its type. It quotes nothing, because
// a secret may have been set in the wrong variable.
func checkText(f reflect.StructField, text string) error {
	name := f.Tag.Get("env")
	secret := f.Tag.Get("secret")
	holdsAddresses := strings.HasSuffix(name, "_ADDR") || strings.HasSuffix(name, "_BROKERS")
	switch {
	case strings.ContainsAny(text, "\r\n") && f.Tag.Get("lines") != "several":
		return errors.New("has a line break, as echo leaves one at the end: remove it")
	case secret == "all":
		return nil
	case text != strings.TrimSpace(text):
		return errors.New("begins or ends with white space: remove it")
	case quoted.MatchString(text):
		return errors.New("has quotes around it, as an env file of Docker keeps them: remove them")
	case holdsAddresses && slices.ContainsFunc(elements(f, text), isNoAddress):
		return errors.New("must be host:port, without a scheme, a login or spaces")
	case secret == "" && login.MatchString(text):
		return errors.New("seems to hold a password, which belongs in another variable")
	}
	for _, element := range elements(f, text) {
		if secret == "url" && hasScheme.MatchString(element) {
			if err := secreturl.Check(element); err != nil {
				return err
			}
		}
	}
	return nil
}

// elements returns those of a list, or else the one value.
func elements(f reflect.StructField, text string) []string {
	if f.Type.Kind() == reflect.Slice {
		return strings.Split(text, ",")
	}
	return []string{text}
}

func isNoAddress(text string) bool {
	_, err := netip.ParseAddr(text) // a broker needs no port
	return err != nil && !hostPort.MatchString(text)
}

// Join returns the error that stops the service with this prefix, or nil. Each problem begins with its variable,
// and only the first one of each variable is kept: a later one may quote a value that [Read] has refused.
func Join(prefix string, problems []error) error {
	if len(problems) == 0 {
		return nil
	}
	var first []error
	isNamed := map[string]bool{}
	for _, problem := range problems {
		name, _, _ := strings.Cut(problem.Error(), ":")
		if !isNamed[name] {
			first = append(first, problem)
		}
		isNamed[name] = true
	}
	return fmt.Errorf("configuration (\"%s config\" explains every variable): %w", serviceOf(prefix), errors.Join(first...))
}

func serviceOf(prefix string) string { return strings.ToLower(strings.TrimSuffix(prefix, "_")) }
