//go:build linux

package application

import (
	"fmt"
	"maps"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"mailproof/apptest/wire"
)

// role is what runs without a fault have shown of a service of the compose file.
type role struct {
	ports    []uint16      // at which it listens; for a server, only those that other containers reach
	protocol wire.Protocol // "" unless it is a database or a queue
}

// servers are the databases and queues. program fits the command line of one of a container's
// processes, without the folder; image fits the name of its image, without registry and tag.
var servers = []struct {
	protocol       wire.Protocol
	program, image *regexp.Regexp
}{
	{
		wire.Postgres, begins(`postgres|postmaster|pgbouncer|pgcat|pgpool|odyssey|cockroach`),
		named(`postgres(ql)?(-repmgr|-alpine)?|postgis|pgvector|pgvecto-rs|vchord-postgres|pgautoupgrade|timescaledb(-ha)?|citus|paradedb|pgbouncer|pgpool|cockroach`),
	},
	{wire.MySQL, begins(`mysqld|mariadbd`), named(`mysql(-server)?|mariadb(-galera)?|percona(-server|-xtradb-cluster)?`)},
	{wire.Redis, begins(`(redis|valkey|keydb|redict)-server|dragonfly`), named(`redis(-stack|-stack-server)?|redismod|valkey|keydb|redict|dragonfly`)},
	{wire.RabbitMQ, begins(`beam\.smp .*-s rabbit|lavinmq`), named(`rabbitmq|lavinmq`)},
	{wire.Kafka, begins(`(java .* )?kafka\.Kafka|redpanda`), named(`(cp-|cp-enterprise-)?kafka(-native)?|cp-server|confluent-local|redpanda`)},
	{
		wire.Other, begins(`mongo[ds]|nats-server|nsqd|beanstalkd|gearmand|faktory|sqlservr|temporal-server|rethinkdb|scylla|sqld|beam\.smp .*couchdb.*`),
		named(`mongo(db)?(-community-server)?|ferretdb|nats(-streaming)?|beanstalkd|faktory|mssql/server|azure-sql-edge|oracle-(xe|free)|cassandra|scylla|couchdb|` +
			`rethinkdb|surrealdb|dynamodb-local|elasticmq(-native)?|activemq(-artemis|-classic)?|pulsar(-all)?|temporalio/(auto-setup|server)`),
	},
}

func begins(names string) *regexp.Regexp { return regexp.MustCompile(`^(?:` + names + `)(?: |$)`) }
func named(names string) *regexp.Regexp  { return regexp.MustCompile(`(?:^|/)(?:` + names + `)$`) }

// tag is what follows the name of an image.
var tag = regexp.MustCompile(`(:[^/@]*)?(@.*)?$`)

// recognise returns the protocol of a container that listens, "" if it is no database or queue.
func recognise(image string, commands [][]string) wire.Protocol {
	for _, server := range servers {
		for _, words := range commands {
			words = strings.Fields(strings.Join(words, " ")) // a program may write its title over them
			if len(words) > 0 && server.program.MatchString(strings.Join(append([]string{path.Base(words[0])}, words[1:]...), " ")) {
				return server.protocol
			}
		}
	}
	for _, server := range servers {
		if server.image.MatchString(tag.ReplaceAllString(image, "")) {
			return server.protocol
		}
	}
	return ""
}

// Servers names the services of the compose file that earlier runs have shown to be a database or
// a queue. One that sends emails is the application, whatever else it holds.
func (m *Machine) Servers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.roles)), func(name string) bool { return m.roles[name].protocol == "" || m.senders[name] })
}

func (c *container) commands() (all [][]string) {
	for _, member := range families(c.pid)[c.pid] {
		p, _ := procfs.NewProc(member.PID)
		words, _ := p.CmdLine() // it may have ended
		all = append(all, words)
	}
	return all
}

// sockets lists those of TCP. A container that shares the network of another one has none.
func (c *container) sockets() procfs.NetTCP {
	fs, err := procfs.NewFS(fmt.Sprintf("/proc/%d", c.pid))
	if err != nil || c.address == "" || !c.Running() {
		return nil
	}
	return tcpSockets(fs)
}

const (
	listenState = 10
	// firstDrawnPort is where those begin that the kernel chooses, and that differ at each start.
	firstDrawnPort = 32768
	// mysqlXPort speaks another protocol than MySQL's usual one.
	mysqlXPort = 33060
)

// listening returns the ports at which other containers can reach this one, and if asked those of its loopback.
func (c *container) listening(loopback bool) (ports []uint16) {
	for _, socket := range c.sockets() {
		if socket.St == listenState && (loopback || !socket.LocalAddr.IsLoopback()) {
			ports = append(ports, uint16(socket.LocalPort))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// fixed leaves out the ports that may differ at the next start.
func fixed(ports []uint16) []uint16 {
	return slices.DeleteFunc(ports, func(port uint16) bool { return port >= firstDrawnPort })
}

// isBack reports whether mailproof has not ended this life, and it listens at all of these ports.
func (c *container) isBack(ports []uint16) bool {
	if c.Killed() || len(ports) == 0 {
		return !c.Killed()
	}
	now := c.listening(true)
	return !slices.ContainsFunc(ports, func(port uint16) bool { return !slices.Contains(now, port) })
}

// talksTo reports whether it has a connection with an address, or had one in the last minute.
func (c *container) talksTo(address string) bool {
	for _, socket := range c.sockets() {
		if socket.RemAddr.Equal(net.ParseIP(address)) {
			return true
		}
	}
	return false
}
