// Package application starts any program that sends email, in any language, as a file describes
// it (mailproof.yaml): fake mail servers, throwaway services, the program's processes.
//
// Guarantees:
//
//   - Each [System] is new: an empty database, an empty broker, an empty mail server, and a
//     folder of its own.
//   - No process and no service outlives [Machine.Close], nor the calling process.
//   - After [Isolate], nothing that runs here can reach another machine. Containers never can.
package application

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// File is mailproof.yaml. docs/your-own-system.md explains each field.
type File struct {
	// Dir is the folder of the file. All commands run there.
	Dir string `yaml:"-"`
	// Extra are variables for all processes and commands of a system, set by the caller of
	// [Machine.Start]. They are taken as they are, and replace those of Env. Services and
	// containers do not get them.
	Extra map[string]string `yaml:"-"`
	// WithinWritten says that Within is the user's own, and not the default.
	WithinWritten bool `yaml:"-"`

	// Compose names the compose files whose services are the application, as $COMPOSE_FILE does.
	Compose   string             `yaml:"compose"`
	Env       map[string]string  `yaml:"env"`
	Services  []string           `yaml:"services"`
	Prepare   string             `yaml:"prepare"`
	Processes map[string]Program `yaml:"processes"`
	// Order is the command for one customer, and Orders how many there are. A file has either
	// Order or Workload.
	Order     string        `yaml:"order"`
	Orders    int           `yaml:"orders"`
	Workload  string        `yaml:"workload"`
	Expect    string        `yaml:"expect"`
	Pending   string        `yaml:"pending"`
	SameEmail string        `yaml:"same-email"`
	Quiet     time.Duration `yaml:"quiet"`
	Within    time.Duration `yaml:"within"`
	Allow     Allow         `yaml:"allow"`
}

// Program is a process that is started again whenever it ends.
type Program struct {
	Run string `yaml:"run"`
	// Again is the pause before the next start.
	Again time.Duration `yaml:"again"`
	// Ready is a URL that answers as soon as the process can work.
	Ready string `yaml:"ready"`
	// Kill is false for a process that no fault may end.
	Kill bool `yaml:"kill"`
	// Single is true for a process of which two must never run at once. "kill: no" and ready imply it.
	Single bool `yaml:"single"`

	service string // of the compose file
	once    bool   // it is not started again after exit status 0
}

// UnmarshalYAML also accepts the command alone.
func (p *Program) UnmarshalYAML(n *yaml.Node) error {
	*p = Program{Again: time.Second, Kill: true}
	if n.Kind == yaml.ScalarNode {
		return n.Decode(&p.Run)
	}
	// Decoding a node accepts unknown fields, whatever the decoder of the file does.
	for i := 0; i+1 < len(n.Content); i += 2 {
		if name := n.Content[i]; !slices.Contains([]string{"run", "again", "ready", "kill", "single"}, name.Value) {
			return fmt.Errorf("line %d: a process has no field %q; it has run, again, ready, kill and single", name.Line, name.Value)
		}
	}
	type plain Program
	err := n.Decode((*plain)(p))
	p.Single = p.Single || !p.Kill || p.Ready != ""
	return err
}

// Allow is how many emails of a kind a run may have and still pass.
type Allow struct {
	Lost        Limit `yaml:"lost"`
	Unexpected  Limit `yaml:"unexpected"`
	Avoidable   Limit `yaml:"avoidable"`
	Unavoidable Limit `yaml:"unavoidable"`
}

// Limit is a number, or any.
type Limit int

const Any Limit = -1

func (l Limit) Exceeded(n int) bool { return l != Any && n > int(l) }

// UnmarshalYAML reads a number, or "any".
func (l *Limit) UnmarshalYAML(n *yaml.Node) error {
	if n.Value == "any" {
		*l = Any
		return nil
	}
	number, err := strconv.Atoi(n.Value)
	if err != nil || number < 0 {
		return fmt.Errorf("line %d: %q is neither a number nor any", n.Line, n.Value)
	}
	*l = Limit(number)
	return nil
}

// The services that can be named.
const (
	Postgres = "postgres"
	Redis    = "redis"
	RabbitMQ = "rabbitmq"
	Kafka    = "kafka"
)

var services = []string{Postgres, Redis, RabbitMQ, Kafka}

// MostOrders limits [File.Orders].
const MostOrders = 1000

// Load reads a file and refuses what could never work.
func Load(path string) (File, error) {
	f := File{Orders: 20, Quiet: 5 * time.Second, Within: time.Minute, Allow: Allow{Unavoidable: Any}}
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return f, fmt.Errorf("%w; \"mailproof init\" writes one", err)
	}
	if err != nil {
		return f, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	if err := decoder.Decode(&f); err != nil && !errors.Is(err, io.EOF) {
		return f, fmt.Errorf("%s: %s", path, unknownField.ReplaceAllString(err.Error(), "there is no field $1"))
	}
	var written struct{ Within *time.Duration }
	f.WithinWritten = yaml.Unmarshal(data, &written) == nil && written.Within != nil
	if f.Dir, err = filepath.Abs(filepath.Dir(path)); err != nil {
		return f, err
	}
	if err := f.check(); err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// unknownField is how the YAML package reports one.
var unknownField = regexp.MustCompile(`field (\S+) not found in type \S+`)

// processName keeps names usable in file names and on the command line.
var processName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]*$`)

func (f *File) check() error {
	f.Order, f.Workload = strings.TrimSpace(f.Order), strings.TrimSpace(f.Workload)
	switch {
	case f.Order == "" && f.Workload == "":
		return errors.New("order or workload is missing: order is the command that makes the application send an email to $EMAIL, such as \"./shop order $EMAIL\"")
	case f.Order != "" && f.Workload != "":
		return errors.New("order and workload do the same job: remove one of them")
	case f.Orders < 1 || f.Orders > MostOrders:
		return fmt.Errorf("orders is %d: it must be from 1 to %d", f.Orders, MostOrders)
	}
	if f.Compose != "" && len(f.Services)+len(f.Processes) > 0 {
		return errors.New("compose describes the whole application: remove services and processes, or compose")
	}
	for _, s := range f.Services {
		if !slices.Contains(services, s) {
			return fmt.Errorf("service %q is none of %s", s, strings.Join(services, ", "))
		}
	}
	for name, p := range f.Processes {
		if !processName.MatchString(name) {
			return fmt.Errorf("process %q: use letters, digits, - and _ in a name", name)
		}
		if strings.TrimSpace(p.Run) == "" {
			return fmt.Errorf("process %s has no command: set run", name)
		}
		if p.Again <= 0 {
			return fmt.Errorf("process %s: again must be longer than 0s", name)
		}
		if p.Ready != "" && !strings.HasPrefix(p.Ready, "http://") {
			return fmt.Errorf("process %s: ready %q is no http:// URL", name, p.Ready)
		}
	}
	if f.Quiet <= 0 || f.Within <= f.Quiet {
		return fmt.Errorf("quiet (%s) must be longer than 0s, and within (%s) longer than quiet", f.Quiet, f.Within)
	}
	return nil
}
