//go:build linux

package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/ports"
	"mailproof/harness/infra/processes"
	"mailproof/harness/infra/setup"
)

// Machine starts the processes and the services of all systems of a file.
type Machine struct {
	// Clock is that of Postgres, and of the processes that get its variables; nil if it cannot be moved.
	Clock *Clock

	guardian            *guardian.Guardian
	stack               infra.Stack     // nil if neither Postgres, RabbitMQ nor Kafka is needed
	redis               string          // path of redis-server, "" if it is not needed
	mysql, mysqlInstall string          // the same for mariadbd and mariadb-install-db
	senders             map[string]bool // services of the compose file that have sent an email
	roles               map[string]role // of those that listen
}

// Open starts the services that the file names. dir receives their logs.
func Open(ctx context.Context, f File, dir string, progress func(service, state string)) (m *Machine, err error) {
	m = &Machine{senders: map[string]bool{}, roles: map[string]role{}}
	if slices.Contains(f.Services, Redis) {
		if m.redis, err = setup.RedisServer(); err != nil {
			return nil, err
		}
	}
	if slices.Contains(f.Services, MySQL) {
		if m.mysql, m.mysqlInstall, err = setup.MariaDBServer(); err != nil {
			return nil, err
		}
	}
	if f.Compose == "" && !f.RealTime {
		if m.Clock, err = newClock(); err != nil {
			return nil, err
		}
	}
	defer func(clock *Clock) {
		if err != nil {
			err = errors.Join(err, clock.close())
		}
	}(m.Clock)
	spec := infra.Spec{
		PostgresEnv: m.Clock.list(),
		LogDir:      dir, Progress: progress, RabbitNodes: 1,
		Postgres: slices.Contains(f.Services, Postgres), RabbitMQ: slices.Contains(f.Services, RabbitMQ),
		Kafka: slices.Contains(f.Services, Kafka),
	}
	if spec.Postgres || spec.RabbitMQ || spec.Kafka {
		if m.stack, err = processes.New(setup.Locate()).Start(ctx, spec); err != nil {
			return nil, err
		}
		m.guardian = m.stack.Guardian()
		return m, nil
	}
	if err := spec.MakeLogDir(); err != nil {
		return nil, err
	}
	m.guardian, err = guardian.Start(ctx, filepath.Join(dir, "guardian.log"))
	return m, err
}

// Close ends every process and removes the data.
func (m *Machine) Close(ctx context.Context) error {
	if m.stack != nil {
		return errors.Join(m.stack.Stop(ctx), m.Clock.close())
	}
	return errors.Join(m.guardian.Stop(ctx), m.Clock.close())
}

const partitions = 3 // of $KAFKA_TOPIC

// services makes an empty one of each for a system, and returns the variables that lead there.
func (m *Machine) services(ctx context.Context, f File, name, dir string, w *watch) (env map[string]string, end func(context.Context) error, err error) {
	env, end = map[string]string{}, func(context.Context) error { return nil }
	if m.stack != nil && m.stack.Postgres() != nil {
		if err := m.database(ctx, name, env, w); err != nil {
			return nil, nil, err
		}
	}
	if m.stack != nil && m.stack.RabbitMQ() != nil {
		if err := m.stack.RabbitMQ().CreateVhost(ctx, name); err != nil {
			return nil, nil, err
		}
		at, err := w.url(RabbitMQ, m.stack.RabbitMQ().Nodes()[0], m.stack.RabbitMQ().URLs(name)[0])
		if err != nil {
			return nil, nil, err
		}
		env["RABBITMQ_URL"] = at.String()
	}
	if m.stack != nil && m.stack.Kafka() != nil {
		// A Kafka address has no namespace, so the application must read its topic from $KAFKA_TOPIC.
		if err := m.stack.Kafka().CreateTopic(ctx, name, partitions); err != nil {
			return nil, nil, err
		}
		if env["KAFKA_BROKERS"], err = w.address(Kafka, m.stack.Kafka(), strings.Join(m.stack.Kafka().Brokers(), ",")); err != nil {
			return nil, nil, err
		}
		env["KAFKA_TOPIC"] = name
	}
	if m.redis != "" {
		if end, err = m.startRedis(ctx, f, dir, env, w); err != nil {
			return nil, nil, err
		}
	}
	if m.mysql != "" {
		endRedis := end
		endMySQL, err := m.startMySQL(ctx, f, dir, env, w)
		if err != nil {
			return nil, endRedis, err
		}
		end = func(ctx context.Context) error { return errors.Join(endRedis(ctx), endMySQL(ctx)) }
	}
	return env, end, nil
}

// database makes one, and names it in the ways in which clients read it.
func (m *Machine) database(ctx context.Context, name string, env map[string]string, w *watch) error {
	if err := m.stack.Postgres().CreateDatabase(ctx, name); err != nil {
		return err
	}
	at, err := w.url(Postgres, m.stack.Postgres(), m.stack.Postgres().URL(name))
	if err != nil {
		return err
	}
	at.Scheme = "postgresql" // SQLAlchemy knows no other
	env["POSTGRES_URL"] = at.String()
	env["PGHOST"], env["PGPORT"], env["PGDATABASE"] = at.Hostname(), at.Port(), name
	env["PGUSER"] = at.User.Username()
	env["PGPASSWORD"], _ = at.User.Password()
	return nil
}

// servicePort is the usual port of a service where the test has a network of its own, else a free one.
func (f File) servicePort(usual int) (int, error) {
	if Isolated() && f.Plain.PortInUse == "" && !slices.Contains(f.SMTPPorts, usual) {
		return usual, nil
	}
	return new(ports.Chooser).Next()
}

// serve starts a server, and returns when it answers.
func (m *Machine) serve(ctx context.Context, c guardian.Command, address string, answers func(net.Conn) bool) (*guardian.Process, error) {
	p, err := m.guardian.Launch(ctx, c)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			ok := conn.SetDeadline(time.Now().Add(time.Second)) == nil && answers(conn)
			if conn.Close() == nil && ok {
				return p, nil
			}
		}
		select {
		case <-p.Done():
			return nil, fmt.Errorf("%s has ended: %v\n%s", filepath.Base(c.Path), p, p.LogTail())
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("%s does not respond: %w\n%s", filepath.Base(c.Path), ctx.Err(), p.LogTail()), p.Kill(context.WithoutCancel(ctx)))
		case <-time.After(poll):
		}
	}
}

func (m *Machine) startRedis(ctx context.Context, f File, dir string, env map[string]string, w *watch) (end func(context.Context) error, err error) {
	const usualPort = 6379
	port, err := f.servicePort(usualPort)
	if err != nil {
		return nil, err
	}
	address := infra.Loopback(port)
	home, err := m.guardian.TempDir(ctx, "mailproof-redis-")
	if err != nil {
		return nil, err
	}
	// A write that the kernel has outlasts the process, so no fsync is needed.
	persists := map[bool]string{false: "no", true: "yes"}[w != nil]
	kill, err := w.serve(ctx, m, Redis, port, func(port int) guardian.Command {
		return guardian.Command{
			Path: m.redis, Dir: home, Stdout: filepath.Join(dir, "redis.log"), Stderr: filepath.Join(dir, "redis.log"),
			Args: []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", persists, "--appendfsync", "no", "--protected-mode", "no"},
		}
	}, redisAnswers)
	if err != nil {
		return nil, err
	}
	env["REDIS_URL"], env["REDIS_HOST"], env["REDIS_PORT"] = "redis://"+address+"/0", "127.0.0.1", strconv.Itoa(port)
	return func(ctx context.Context) error { return errors.Join(kill(ctx), os.RemoveAll(home)) }, nil
}

func redisAnswers(c net.Conn) bool {
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	return err == nil && strings.HasPrefix(reply, "+PONG")
}
