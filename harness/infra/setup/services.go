package setup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
)

// Names of what only "mailproof test" uses, as printed.
const (
	Redis       = "Redis server"
	MariaDB     = "MariaDB server"
	LibFaketime = "libfaketime"
)

// RedisServer finds redis-server, or else valkey-server. The error says how to install it.
func RedisServer() (path string, err error) {
	i := redisItem()
	return i.Path, i.absent()
}

// MariaDBServer finds mariadbd, and the program that makes its data folder. The error says how to
// install them.
func MariaDBServer() (server, install string, err error) {
	i := mariaDBItem()
	if install = filepath.Join(filepath.Dir(i.Path), "mariadb-install-db"); !i.Found || !isFile(install) {
		install = lookPath("mariadb-install-db")
	}
	return i.Path, install, i.absent()
}

func (i Item) absent() error {
	if i.Found {
		return nil
	}
	return fmt.Errorf("%s is not installed (%s): run \"%s mailproof.yaml\", or \"%s\"", i.Name, i.Why, again(), i.Fix[0])
}

func redisItem() Item {
	redis, valkey := programItem(Redis, "redis-server"), programItem(Redis, "valkey-server")
	if !redis.Found && valkey.Found {
		return valkey
	}
	return redis
}

// programItem is found if all its programs are. Its path is that of the first.
func programItem(name string, programs ...string) Item {
	for _, program := range programs {
		if lookPath(program) == "" {
			return Item{Name: name, Why: "no " + program, Fix: installAdvice(name)}
		}
	}
	return Item{Name: name, Found: true, Path: lookPath(programs[0])}
}

// Programs that only this project's tests use.
const (
	python = "Python"
	curl   = "curl"
)

func faketimeItem() Item {
	i := Item{Name: LibFaketime, Optional: true}
	if i.Path, i.Found = Faketime(); !i.Found {
		i.Why = "optional: with it, \"mailproof test\" need not wait for an application's retries"
		i.Fix = installAdvice(LibFaketime)
	}
	return i
}

// usedBy lists what each service of mailproof.yaml needs.
var usedBy = map[string][]string{
	"postgres": {Postgres}, "rabbitmq": {RabbitMQ}, "kafka": {Java, Maven, KafkaJars}, "redis": {Redis}, "mysql": {MariaDB},
	"tests": {Postgres, RabbitMQ, Java, Maven, KafkaJars, Redis, MariaDB, python, curl},
}

// EnsureServices is [Ensure] for the services of an application's file, in place of the servers of
// mailproof's own system. The name "tests" stands for all that mailproof's own tests use.
func EnsureServices(ctx context.Context, o Options, services []string) error {
	return thisMachine().ensure(ctx, o, func(ctx context.Context) []Item { return checkServices(ctx, services) })
}

func checkServices(ctx context.Context, services []string) []Item {
	all := append(Check(ctx), redisItem(), mariaDBItem(), programItem(python, "python3"), programItem(curl, "curl"))
	return slices.DeleteFunc(all, func(i Item) bool {
		return !i.Optional && !slices.ContainsFunc(services, func(service string) bool { return slices.Contains(usedBy[service], i.Name) })
	})
}
