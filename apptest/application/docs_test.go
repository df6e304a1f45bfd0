//go:build linux

package application

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/docgen"
)

func TestDocsListEveryVariable(t *testing.T) {
	meanings := map[string]string{
		"PORT": "a free port", "RUN_DIR": "an empty folder",
		"SMTP_HOST": "the fake mail server", "SMTP_PORT": "its port, with optional STARTTLS", "SMTPS_PORT": "its port with implicit TLS",
		"SMTP_CA_FILE": "the certificate of the run's authority", "FAKE_API_URL": "the fake of all providers' APIs",
		"RESEND_API_URL": "the fake of Resend's API", "RESEND_BASE_URL": "equals `RESEND_API_URL`; each Resend SDK reads one of the two", "RESEND_API_KEY": "a key that the fake accepts",
		"COMPOSE_FILE": "the run's compose files", "COMPOSE_PROJECT_NAME": "the run's project",
		"N": "the order's number, from 1", "EMAIL": "the customer's address", "PHONE": "the customer's number, for SMS",
		Postgres: "an empty database", MySQL: "MariaDB, with the empty database `mailproof`", Redis: "an empty Redis",
		RabbitMQ: "an empty broker", Kafka: "a broker and an empty topic",
	}
	table := docgen.Header("variable", "set for", "value")
	row := func(key, where string, names ...string) {
		require.NotEmpty(t, meanings[key], "%s has no description", key)
		table += docgen.Row(docgen.Code(names...), where, meanings[key])
	}
	for _, name := range given[""] {
		row(name, "every run", name)
	}
	for _, name := range slices.Sorted(maps.Keys(File{}.CustomerVariables(1))) {
		row(name, "one customer's commands, such as `order`", name)
	}
	for _, service := range services {
		row(service, docgen.Code(service), given[service]...)
	}
	for _, name := range slices.Sorted(maps.Keys(File{Compose: "compose.yaml"}.givenNames())) {
		if !slices.Contains(given[""], name) {
			row(name, "`compose`", name)
		}
	}
	docgen.Block(t, "../../docs/reference/mailproof-yaml.md", "variables", table)
}
