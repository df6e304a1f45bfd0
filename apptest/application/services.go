//go:build linux

package application

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

const partitions = 3 // of $KAFKA_TOPIC

// broker is a service that all systems of a machine share.
type broker struct{ name, address string }

func (b broker) port() int {
	port, _ := strconv.Atoi(b.address[strings.LastIndexByte(b.address, ':')+1:])
	return port
}

// serviceSet is the databases of a system, and its part of the brokers. A system with compose has none.
type serviceSet struct {
	machine   *Machine
	proxies   *Proxies
	origin    *origin
	workspace *Workspace

	servers []*database
	brokers []broker
}

// start makes a new one of each, and returns the variables that lead there.
func (s *serviceSet) start(ctx context.Context, name string) (env map[string]string, err error) {
	m := s.machine
	w := s.proxies
	env = map[string]string{}
	if m.postgres != "" {
		if err := s.startPostgres(ctx, env); err != nil {
			return nil, err
		}
	}
	if m.stack != nil && m.stack.RabbitMQ() != nil {
		if err := m.stack.RabbitMQ().CreateVhost(ctx, name); err != nil {
			return nil, err
		}
		at, err := w.url(RabbitMQ, m.stack.RabbitMQ().Nodes()[0], m.stack.RabbitMQ().URLs(name)[0])
		if err != nil {
			return nil, err
		}
		env["RABBITMQ_URL"], s.brokers = at.String(), append(s.brokers, broker{"RabbitMQ", at.Host})
	}
	if m.stack != nil && m.stack.Kafka() != nil {
		// A Kafka address has no namespace, so the application must read its topic from $KAFKA_TOPIC.
		if err := m.stack.Kafka().CreateTopic(ctx, name, partitions); err != nil {
			return nil, err
		}
		if env["KAFKA_BROKERS"], err = w.address(Kafka, m.stack.Kafka(), strings.Join(m.stack.Kafka().Brokers(), ",")); err != nil {
			return nil, err
		}
		env["KAFKA_TOPIC"], s.brokers = name, append(s.brokers, broker{"Kafka", env["KAFKA_BROKERS"]})
	}
	if m.redis != "" {
		err = s.startRedis(ctx, env)
	}
	if m.mysql != "" && err == nil {
		err = s.startMySQL(ctx, env)
	}
	return env, err
}

// newServer makes its folders. They are empty, unless the system is a copy.
func (s *serviceSet) newServer(ctx context.Context, name string) (*database, error) {
	home := filepath.Join(s.workspace.homes, name)
	if err := errors.Join(os.Mkdir(home, 0o700), os.Chmod(home, 0o711)); err != nil { // a server may run as another user
		return nil, err
	}
	v := &database{name: name, home: home, guardian: s.machine.guardian}
	s.servers = append(s.servers, v)
	if s.origin.restored {
		return v, s.machine.Snapshots.Restore(ctx, name, home)
	}
	return v, os.Mkdir(v.data(), 0o700)
}

// fill gives a new server the files that initialise makes. That runs once in a test.
func (s *serviceSet) fill(ctx context.Context, v *database, initialise guardian.Command) error {
	store, empty := s.machine.Snapshots, "empty-"+v.name
	if s.origin.restored {
		return nil
	}
	if store.Has(empty) {
		return store.Restore(ctx, empty, v.home)
	}
	_, err := s.machine.guardian.Run(ctx, s.workspace.dir, initialise)
	if err == nil {
		_ = store.Save(ctx, empty, v.home, "data") // without it, the next run initialises too
	}
	return err
}

// serve starts a server, which the application reaches at port.
func (s *serviceSet) serve(ctx context.Context, v *database, port int, command func(port int) guardian.Command) (err error) {
	v.port = port
	if s.proxies != nil {
		v.port, err = s.origin.freePort(v.name + " behind its proxy")
		if err != nil {
			return err
		}
	}
	v.command = s.workspace.inSandbox(command(v.port))
	v.command.Stdout = s.workspace.log(v.name)
	v.command.Stderr = s.workspace.log(v.name)
	if err := v.start(ctx); err != nil || s.proxies == nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", infra.Loopback(port))
	if err != nil {
		return err
	}
	_, err = s.proxies.add(Service{
		Name: v.name, Restart: v.start,
		Kill:   func(ctx context.Context) error { return v.process.Kill(ctx) },
		Pause:  func(ctx context.Context) error { return v.process.Pause(ctx) },
		Resume: func(ctx context.Context) error { return v.process.Resume(ctx) },
	}, infra.Loopback(v.port), listener)
	if err != nil {
		_ = listener.Close() // the proxy may have done it
	}
	return err
}

// close ends the databases, and removes their data.
func (s *serviceSet) close(ctx context.Context) (err error) {
	for _, v := range s.servers {
		err = errors.Join(err, v.close(ctx))
	}
	return err
}
