package amqp

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
)

var servers = teststack.Shared{Spec: infra.Spec{RabbitMQ: true, RabbitNodes: 1}}

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // they wait far more than they compute
	os.Exit(servers.Run(m))
}

func rabbit(t *testing.T) infra.RabbitMQ {
	t.Helper()
	return servers.Stack(t).RabbitMQ()
}

func brokerURL(t *testing.T) string {
	t.Helper()
	return rabbit(t).URLs("")[0]
}

// vhost makes a virtual host for tests whose names are fixed by contract.
func vhost(t *testing.T) (name string, url string) {
	t.Helper()
	r := rabbit(t)
	name = fmt.Sprint("t", names.Add(1))
	require.NoError(t, r.CreateVhost(t.Context(), name))
	return name, r.URLs(name)[0]
}
