package setup

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// Names of the servers and tools, as printed.
const (
	Postgres  = "PostgreSQL server"
	RabbitMQ  = "RabbitMQ server"
	Java      = "Java runtime"
	Maven     = "Maven"
	KafkaJars = "Kafka"
)

// Item is one server or tool that a run uses.
type Item struct {
	Name  string
	Found bool
	// Optional is true for what makes a run better, but is not needed.
	Optional bool
	Version  string // of what was found
	Path     string
	// Why says what is missing, Fix which commands would bring it.
	Why string
	Fix []string
}

const askTimeout = 10 * time.Second

// Check says of each of them whether it is there. Maven is looked for only where
// Kafka's jars are still to be fetched.
func Check(ctx context.Context) []Item {
	items := check(ctx, Locate())
	m := thisMachine()
	for at, item := range items {
		items[at].Fix = m.newEnoughFix(ctx, item)
	}
	return append(items, faketimeItem())
}

func check(ctx context.Context, p Paths) []Item {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	items := []Item{postgresItem(ctx, p), rabbitItem(p), javaItem(p)}
	if p.KafkaLib == "" {
		items = append(items, mavenItem(ctx, p))
	}
	return append(items, kafkaItem(p))
}

func postgresItem(ctx context.Context, p Paths) Item {
	i := Item{Name: Postgres, Path: p.PostgresBin}
	if p.PostgresBin == "" {
		i.Why = fmt.Sprintf("no initdb and postgres of version %d or newer", MinPostgres)
		i.Fix = installAdvice(Postgres)
		if err := checkPostgresDir(); err != nil {
			i.Why, i.Fix = err.Error(), []string{"unset " + postgresVariable}
		}
		return i
	}
	i.Found = true
	i.Version = firstMatch(`\d+(\.\d+)*`, say(ctx, filepath.Join(p.PostgresBin, "postgres"), "--version"))
	return i
}

func rabbitItem(p Paths) Item {
	i := Item{Name: RabbitMQ, Path: p.RabbitMQBin}
	var missing []string
	for _, part := range []struct{ name, path string }{
		{"rabbitmq-server", p.RabbitMQBin},
		{"erl", p.ErlangBin},
		{"epmd", p.Epmd},
	} {
		if part.path == "" {
			missing = append(missing, part.name)
		}
	}
	if len(missing) > 0 {
		i.Why = "no " + strings.Join(missing, ", ")
		i.Fix = installAdvice(RabbitMQ)
		if err := CheckRabbitMQDir(); err != nil {
			i.Why, i.Fix = err.Error(), []string{"unset " + RabbitMQVariable}
		}
		return i
	}
	i.Found = true
	// Asking rabbitmqctl takes a second and starts a port mapper that stays.
	if lib, _ := filepath.Glob(filepath.Join(p.RabbitMQBin, "..", "lib", "rabbitmq_server-*")); len(lib) == 1 {
		i.Version = strings.TrimPrefix(filepath.Base(lib[0]), "rabbitmq_server-")
	} else if app, _ := filepath.Glob(filepath.Join(p.RabbitMQBin, "..", "plugins", "rabbit-*")); len(app) == 1 {
		i.Version = strings.TrimPrefix(filepath.Base(app[0]), "rabbit-")
	}
	return i
}

func javaItem(p Paths) Item {
	i := Item{Name: Java, Path: p.Java}
	if p.Java == "" {
		i.Why = fmt.Sprintf("no java of version %d or newer", MinJava)
		i.Fix = installAdvice(Java)
		return i
	}
	i.Found, i.Version = true, fmt.Sprint(p.JavaMajor)
	return i
}

func mavenItem(ctx context.Context, p Paths) Item {
	i := Item{Name: Maven, Path: p.Maven}
	if p.Maven == "" {
		i.Why = "no mvn, which fetches Kafka's jars"
		i.Fix = installAdvice(Maven)
		return i
	}
	i.Found = true
	i.Version = firstMatch(`\d+(\.\d+)+`, say(ctx, p.Maven, "-B", "--version"))
	return i
}

func kafkaItem(p Paths) Item {
	i := Item{Name: KafkaJars, Path: p.KafkaLib, Version: p.KafkaVersion}
	if p.KafkaLib != "" {
		i.Found = true
		return i
	}
	dir, err := KafkaDir()
	if err != nil {
		dir = err.Error()
	}
	i.Why = fmt.Sprintf("no jars of Kafka %s in %s", KafkaVersion, dir)
	i.Fix = []string{again()}
	return i
}

// say runs a program and returns what it prints, "" when it fails: a version is
// for information.
func say(ctx context.Context, argv ...string) string {
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
	if err != nil {
		return ""
	}
	return string(out)
}

func firstMatch(pattern, s string) string { return regexp.MustCompile(pattern).FindString(s) }
