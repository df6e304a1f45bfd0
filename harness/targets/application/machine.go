package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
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
	guardian *guardian.Guardian
	stack    infra.Stack     // nil if only Redis is needed, or nothing
	redis    string          // path of redis-server, "" if it is not needed
	senders  map[string]bool // services of the compose file that have sent an email
}

// Open starts the services that the file names. dir receives their logs.
func Open(ctx context.Context, f File, dir string, progress func(service, state string)) (*Machine, error) {
	m := &Machine{senders: map[string]bool{}}
	if slices.Contains(f.Services, Redis) {
		path, err := exec.LookPath("redis-server")
		if err != nil {
			return nil, errors.New("redis-server is not installed: on Debian, run \"apt-get install redis-server\"")
		}
		m.redis = path
	}
	spec := infra.Spec{
		LogDir: dir, Progress: progress, RabbitNodes: 1,
		Postgres: slices.Contains(f.Services, Postgres), RabbitMQ: slices.Contains(f.Services, RabbitMQ),
		Kafka: slices.Contains(f.Services, Kafka),
	}
	var err error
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
		return m.stack.Stop(ctx)
	}
	return m.guardian.Stop(ctx)
}

const partitions = 3 // of $KAFKA_TOPIC

// services makes an empty one of each for a system, and returns the variables that lead there.
func (m *Machine) services(ctx context.Context, name, dir string) (env map[string]string, end func(context.Context) error, err error) {
	env, end = map[string]string{}, func(context.Context) error { return nil }
	if m.stack != nil && m.stack.Postgres() != nil {
		if err := m.database(ctx, name, env); err != nil {
			return nil, nil, err
		}
	}
	if m.stack != nil && m.stack.RabbitMQ() != nil {
		if err := m.stack.RabbitMQ().CreateVhost(ctx, name); err != nil {
			return nil, nil, err
		}
		env["RABBITMQ_URL"] = m.stack.RabbitMQ().URLs(name)[0]
	}
	if m.stack != nil && m.stack.Kafka() != nil {
		// A Kafka address has no namespace, so the application must read its topic from $KAFKA_TOPIC.
		if err := m.stack.Kafka().CreateTopic(ctx, name, partitions); err != nil {
			return nil, nil, err
		}
		env["KAFKA_BROKERS"], env["KAFKA_TOPIC"] = strings.Join(m.stack.Kafka().Brokers(), ","), name
	}
	if m.redis != "" {
		if end, err = m.startRedis(ctx, dir, env); err != nil {
			return nil, nil, err
		}
	}
	return env, end, nil
}

// database makes one, and names it in the ways in which clients read it.
func (m *Machine) database(ctx context.Context, name string, env map[string]string) error {
	if err := m.stack.Postgres().CreateDatabase(ctx, name); err != nil {
		return err
	}
	at, err := url.Parse(m.stack.Postgres().URL(name))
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

const redisTimeout = 10 * time.Second

func (m *Machine) startRedis(ctx context.Context, dir string, env map[string]string) (end func(context.Context) error, err error) {
	port, err := new(ports.Chooser).Next()
	if err != nil {
		return nil, err
	}
	p, err := m.guardian.Launch(ctx, guardian.Command{
		Path: m.redis, Dir: dir, Stdout: filepath.Join(dir, "redis.log"), Stderr: filepath.Join(dir, "redis.log"),
		Args: []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--protected-mode", "no"},
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, redisTimeout)
	defer cancel()
	address := infra.Loopback(port)
	for !redisAnswers(ctx, address) {
		select {
		case <-p.Done():
			return nil, fmt.Errorf("redis-server has ended: %v\n%s", p, p.LogTail())
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("redis-server does not answer: %w\n%s", ctx.Err(), p.LogTail()), p.Kill(context.WithoutCancel(ctx)))
		case <-time.After(poll):
		}
	}
	env["REDIS_URL"], env["REDIS_HOST"], env["REDIS_PORT"] = "redis://"+address+"/0", "127.0.0.1", strconv.Itoa(port)
	return p.Kill, nil
}

func redisAnswers(ctx context.Context, address string) bool {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer c.Close()
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	return err == nil && strings.HasPrefix(reply, "+PONG")
}

// environment is that of the caller, so that the application finds its tools, with the
// variables on top.
func environment(variables map[string]string) []string {
	return withVariables(os.Environ(), variables)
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
