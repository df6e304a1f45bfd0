package envconfig

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type settings struct {
	Topic    string   `env:"TOPIC"`
	Pool     int      `env:"POOL"`
	Addr     string   `env:"SMTP_ADDR"`
	Brokers  []string `env:"KAFKA_BROKERS"`
	URL      string   `env:"URL" secret:"url"`
	Password string   `env:"PASSWORD" secret:"all"`
	Tokens   string   `env:"TOKENS" secret:"all" lines:"several"`
}

func read(assignment string) error {
	name, value, _ := strings.Cut(assignment, "=")
	_, problems := Read[settings]("X_", map[string]string{name: value})
	return errors.Join(problems...)
}

func TestWhatCannotHaveBeenMeantIsRefused(t *testing.T) {
	t.Parallel()
	for assignment, want := range map[string]string{
		"X_TOPIK=a":                         "X_TOPIK: no such variable",
		"X_TOPIK=":                          "X_TOPIK: no such variable",
		"X_SMTP_PORT=587":                   "X_SMTP_PORT: no such variable",
		"X_PORT=8080":                       "X_PORT: no such variable",
		"X_SERVICE_HOST=mail.example.test":  "X_SERVICE_HOST: no such variable",
		"X_PORT=tcp://mail.example.test:25": "X_PORT: no such variable",
		"X_URL:db://u:hunter2@db?a=b":       "X_URL…: no such variable",
		"X_TOPIC=a\n":                       "X_TOPIC: has a line break",
		"X_PASSWORD=hunter2\r":              "X_PASSWORD: has a line break",
		"X_TOPIC= a":                        "X_TOPIC: begins or ends with white space",
		"X_URL=db://u:hunter2@db\t":         "X_URL: begins or ends with white space",
		`X_TOPIC="a"`:                       "X_TOPIC: has quotes",
		"X_POOL='4'":                        "X_POOL: has quotes",
		`X_URL="db://u:hunter2@db"`:         "X_URL: has quotes",
		"X_SMTP_ADDR=u:hunter2@mail:25":     "X_SMTP_ADDR: must be host:port",
		"X_KAFKA_BROKERS=a:9092, b:9092":    "X_KAFKA_BROKERS: must be host:port",
		"X_POOL=db://u:hunter2@db":          "X_POOL: seems to hold a password",
	} {
		err := read(assignment)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestWhatCanBeMeantIsAccepted(t *testing.T) {
	t.Parallel()
	for _, assignment := range []string{
		`X_PASSWORD="a b"`, "X_PASSWORD= a ", "X_TOKENS=a\nb\n", `X_TOPIC="Shop: tickets" <a@shop.test>`, "X_URL=host=db password='a b'",
		"X_SMTP_ADDR=:8080", "X_SMTP_ADDR=[::1]:25", "X_KAFKA_BROKERS=a,b_1:9092,::1", "XY_TOPIK=a",
	} {
		require.NoError(t, read(assignment), assignment)
	}
}

func TestVariablesOfKubernetesAreAccepted(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"X_", "X_SMTP_", "X_PUBLIC_HOOKS_"} {
		for link := range strings.FieldsSeq(`SERVICE_HOST=10.0.0.11 SERVICE_HOST=fd00::b SERVICE_PORT=80 SERVICE_PORT_HTTP_ALT=80
			PORT=tcp://10.0.0.11:80 PORT=udp://[fd00::b]:53 PORT_80_TCP=tcp://10.0.0.11:80 PORT_80_TCP_PROTO=tcp
			PORT_80_TCP_PORT=80 PORT_80_TCP_ADDR=10.0.0.11 PORT_9_SCTP_ADDR=fd00::b`) {
			require.NoError(t, read(service+link))
		}
	}
}
