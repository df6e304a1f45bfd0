package application

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// given lists the variables that each run has, under "", and those of each service.
var given = map[string][]string{
	"":       {"PORT", "RUN_DIR", "SMTP_HOST", "SMTP_PORT", "SMTPS_PORT", "SMTP_CA_FILE", "RESEND_API_URL", "RESEND_BASE_URL", "RESEND_API_KEY", "FAKE_API_URL"},
	Postgres: {"POSTGRES_URL", "PGHOST", "PGPORT", "PGDATABASE", "PGUSER", "PGPASSWORD"},
	MySQL:    {"MYSQL_URL", "MYSQL_HOST", "MYSQL_PORT", "MYSQL_DATABASE", "MYSQL_USER", "MYSQL_PASSWORD", "MYSQL_TCP_PORT", "MYSQL_UNIX_PORT", "MARIADB_HOME", "MARIADB_TLS_DISABLE_PEER_VERIFICATION"},
	Redis:    {"REDIS_URL", "REDIS_HOST", "REDIS_PORT"},
	RabbitMQ: {"RABBITMQ_URL"},
	Kafka:    {"KAFKA_BROKERS", "KAFKA_TOPIC"},
}

// VariablesOf lists the variables that lead to a service, its address first.
func VariablesOf(service string) []string { return slices.Clone(given[service]) }

// givenNames has the variables that a run of the file will have, without their values.
func (f File) givenNames() map[string]string {
	names := slices.Clone(given[""])
	for _, service := range f.Services {
		names = append(names, given[service]...)
	}
	if f.Compose != "" {
		names = append(names, "COMPOSE_PROJECT_NAME", "COMPOSE_FILE")
	}
	known := map[string]string{}
	for _, name := range names {
		known[name] = name
	}
	return known
}

var reference = regexp.MustCompile(`\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?-)([^}]*))?\}|\{)`)

// expand replaces $NAME, ${NAME} and ${NAME:-default} by a known variable or one of the caller, and
// $$ by $. Any other $ stays.
func expand(text string, known map[string]string) (expanded string, err error) {
	expanded = reference.ReplaceAllStringFunc(text, func(whole string) string {
		parts := reference.FindStringSubmatch(whole)
		name, operator := parts[1]+parts[2], parts[3]
		value, ok := known[name]
		if !ok {
			value, ok = os.LookupEnv(name)
		}
		switch {
		case whole == "$$":
			return "$"
		case name == "":
			err = errors.New("${ must go on as ${NAME} or ${NAME:-default}. For a dollar sign itself, write $$")
		case operator == ":-" && value == "", operator == "-" && !ok:
			return parts[4]
		case !ok:
			err = unsetError(name, known)
		}
		return value
	})
	return expanded, err
}

func unsetError(name string, known map[string]string) error {
	for _, service := range services {
		if slices.Contains(given[service], name) {
			return fmt.Errorf("$%s is not set: add %s to services", name, service)
		}
	}
	others := ""
	if len(known) > 0 {
		others = " and $" + strings.Join(slices.Sorted(maps.Keys(known)), " $")
	}
	return fmt.Errorf("$%s is not set. For a dollar sign itself, write $$. Known are the variables of your shell%s", name, others)
}

// isolated tells a process that it runs in a network of its own.
const isolated = "MAILPROOF_ISOLATED"

// Isolated reports whether this process runs in a network of its own.
func Isolated() bool { return os.Getenv(isolated) != "" }

// leadsOutside matches the caller's proxies, name servers and AWS sessions. They cannot be reached
// from the test's network, and a proxy would get the requests to 127.0.0.1 too.
var leadsOutside = regexp.MustCompile(`(?i)^((npm_config_|global_agent_)?(https?|all)_proxy|npm_config_proxy|localdomain|res_options|hostaliases|` +
	`aws_(session_token|security_token|(default_)?profile|endpoint_url(_ses|_sesv2)?))=`)

// environment is that of the caller, so that the application finds its tools, with the
// variables on top.
func environment(variables map[string]string) []string {
	return withVariables(slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return Isolated() && leadsOutside.MatchString(kv)
	}), variables)
}

// withVariables returns a copy of env in which the variables are set.
func withVariables(env []string, variables map[string]string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		_, replaced := variables[name]
		return replaced
	})
	for name, value := range variables {
		env = append(env, name+"="+value)
	}
	return env
}
