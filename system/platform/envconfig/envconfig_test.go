package envconfig

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type sample struct {
	URL      string          `env:"URL" required:"true" secret:"url" doc:"a database"`
	Nodes    []string        `env:"NODES" secret:"url" doc:"nodes"`
	Password string          `env:"PASSWORD" secret:"all" doc:"a password"`
	Delays   []time.Duration `env:"DELAYS" envDefault:"10s,1m" doc:"delays"`
	Pool     int             `env:"POOL" envDefault:"4" doc:"connections"`
}

func TestEachProblemNamesItsVariable(t *testing.T) {
	t.Parallel()
	c, problems := Read[sample]("X_", map[string]string{"X_POOL": "many", "X_DELAYS": "5s", "POOL": "7"})
	err := errors.Join(problems...)
	require.ErrorContains(t, err, "X_URL: must be set")
	require.ErrorContains(t, err, "X_POOL: ")
	require.NotContains(t, err.Error(), "Pool", "the field")
	require.Len(t, problems, 2)
	require.Equal(t, []time.Duration{5 * time.Second}, c.Delays, "the others are read")

	_, problems = Read[sample]("X_", map[string]string{"X_URL": ""})
	require.ErrorContains(t, errors.Join(problems...), "X_URL: must be set")
}

func TestATagOfOneServiceLeavesTheOthersAlone(t *testing.T) {
	t.Parallel()
	type shared struct {
		Lease time.Duration `env:"LEASE" x.envDefault:"45s" y.envDefault:"1m" doc:"a time" y.doc:"another time"`
		Nodes string        `env:"NODES" x.required:"true"`
	}
	x, problems := Read[shared]("X_", map[string]string{"X_LEASE": ""})
	require.EqualError(t, errors.Join(problems...), "X_NODES: must be set")
	require.Equal(t, Var{Name: "X_LEASE", Default: "45s", Value: "45s", Doc: "a time"}, Vars("X_", x)[0])
	y, problems := Read[shared]("Y_", map[string]string{})
	require.Empty(t, problems)
	require.Equal(t, Var{Name: "Y_LEASE", Default: "1m", Value: "1m0s", Doc: "another time"}, Vars("Y_", y)[0])
}

func TestTheProcessIsReadWithoutVariables(t *testing.T) {
	t.Setenv("X_URL", "postgres://db/x")
	c, problems := Read[sample]("X_", nil)
	require.Empty(t, problems)
	require.Equal(t, "postgres://db/x", c.URL)
	t.Setenv("X_POOLS", "5")
	_, problems = Read[sample]("X_", nil)
	require.EqualError(t, errors.Join(problems...), "X_POOLS: no such variable")
}

func TestDescribeMasksSecrets(t *testing.T) {
	t.Parallel()
	c, problems := Read[sample]("X_", map[string]string{
		"X_URL": "postgres://app:secret@db/x?sslkey=secret", "X_NODES": "amqp://u:secret@a,amqp://b,amqp://secret@c", "X_PASSWORD": "secret",
	})
	require.Empty(t, problems)
	var out bytes.Buffer
	require.NoError(t, Describe(&out, "X_", c))
	require.Equal(t, `VARIABLE    VALUE                                 DEFAULT  MEANING
X_URL       postgres://app:***@db/x?***           -        a database
X_NODES     amqp://u:***@a,amqp://b,amqp://***@c  -        nodes
X_PASSWORD  ***                                   -        a password
X_DELAYS    10s,1m                                10s,1m   delays
X_POOL      4                                     4        connections
`, out.String())
}

func TestAboveZero(t *testing.T) {
	t.Parallel()
	type limits struct {
		Pool  int32         `env:"POOL"`
		Rate  float64       `env:"RATE" zero:"allowed"`
		Wait  time.Duration `env:"WAIT"`
		Level slog.Level    `env:"LEVEL"`
	}
	require.Empty(t, AboveZero("X_", limits{Pool: 1, Wait: 1}))
	err := errors.Join(AboveZero("X_", limits{Rate: math.NaN()})...)
	require.EqualError(t, err, "X_POOL: is 0, must be above zero\nX_RATE: is NaN, must be a number\nX_WAIT: is 0s, must be above zero")
	require.EqualError(t, errors.Join(AboveZero("X_", limits{Pool: 1, Wait: 1, Rate: math.Inf(1)})...), "X_RATE: is +Inf, must be a number")
	require.EqualError(t, errors.Join(AboveZero("X_", limits{Pool: 1, Wait: 1, Rate: -1})...), "X_RATE: is -1, must not be negative")
}

func TestDurationsAreReadAsPeopleTypeThem(t *testing.T) {
	type durations struct {
		Retention time.Duration   `env:"RETENTION"`
		Delays    []time.Duration `env:"DELAYS"`
	}
	got, errs := Read[durations]("X_", map[string]string{"X_RETENTION": "2d", "X_DELAYS": "10s, 1 m"})
	require.Empty(t, errs)
	require.Equal(t, durations{48 * time.Hour, []time.Duration{10 * time.Second, time.Minute}}, got)
	_, errs = Read[durations]("X_", map[string]string{"X_RETENTION": "90"})
	require.Len(t, errs, 1)
	require.Regexp(t, "X_RETENTION.*90s", errs[0].Error())
}
