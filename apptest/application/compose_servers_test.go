//go:build linux

package application

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

func TestAServerIsRecognisedByItsProgramOrItsImage(t *testing.T) {
	for _, c := range []struct {
		image, command string
		want           wire.Protocol
	}{
		{"shop-db", "/usr/lib/postgresql/17/bin/postgres -D /data", wire.Postgres},
		{"shop-pool", "/usr/bin/pgbouncer /etc/pgbouncer.ini", wire.Postgres},
		{"shop-db", "mariadbd", wire.MySQL},
		{"shop-queue", "redis-server *:6379", wire.Redis},
		{"shop-queue", "/opt/erlang/bin/beam.smp -W w -- -noshell -s rabbit boot", wire.RabbitMQ},
		{"shop-queue", "/opt/java/bin/java -cp /libs/* kafka.Kafka /server.properties", wire.Kafka},
		{"shop-db", "mongod --bind_ip_all", wire.Other},
		{"registry.example.com:5000/mirror/postgres:17@sha256:0f", "", wire.Postgres},
		{"mcr.microsoft.com/mssql/server:2022-latest", "", wire.Other},
		{"shop-web", "/opt/erlang/bin/beam.smp -- -s elixir start_cli", ""},
		{"shop-web", "python3 wait.py postgres redis-server", ""},
		{"shop-web", "java -cp kafka-clients.jar shop.kafka.Kafka", ""},
		{"prometheuscommunity/postgres-exporter", "/bin/postgres_exporter", ""},
		{"rediscommander/redis-commander", "node redis-commander", ""},
		{"provectuslabs/kafka-ui", "java -jar kafka-ui-api.jar", ""},
		{"ghcr.io/umami-software/umami:postgres", "node server.js", ""},
	} {
		require.Equal(t, c.want, recognise(c.image, [][]string{nil, {"sh", "-c", c.command}, strings.Fields(c.command)}), "%+v", c)
	}
}

func TestAContainerThatSendsIsNoServer(t *testing.T) {
	m := Machine{
		roles:   map[string]role{"db": {protocol: wire.Postgres}, "all-in-one": {protocol: wire.Redis}, "web": {}},
		senders: map[string]bool{"all-in-one": true},
	}
	require.Equal(t, []string{"db"}, m.Servers())
}

func TestEachNameOfAServerLeadsToItsProxy(t *testing.T) {
	config, err := throughProxies([]byte(`{"services": {
		"db":      {"hostname": "primary", "networks": {"default": {"aliases": ["shop-db", "db"]}}},
		"pool":    {},
		"web":     {"links": ["db:database", "pool:other"], "extra_hosts": ["api=10.0.0.9"]},
		"old":     {"extra_hosts": {"api": "10.0.0.9"}},
		"sidecar": {"network_mode": "service:web"}
	}}`), []string{"db", "pool"}, map[string]string{"db": "10.0.0.2"})
	require.NoError(t, err)
	var project struct {
		Services map[string]struct {
			Hosts []string `json:"extra_hosts"`
		}
	}
	require.NoError(t, json.Unmarshal(config, &project))
	require.Equal(t, []string{"api=10.0.0.9", "database:10.0.0.2", "db:10.0.0.2", "primary:10.0.0.2", "shop-db:10.0.0.2"}, project.Services["web"].Hosts)
	require.Equal(t, []string{"api:10.0.0.9", "db:10.0.0.2", "primary:10.0.0.2", "shop-db:10.0.0.2"}, project.Services["old"].Hosts)
	for _, direct := range []string{"db", "pool", "sidecar"} {
		require.Empty(t, project.Services[direct].Hosts, direct)
	}
}
