// Package application starts any program that sends email, in any language, as a file describes
// it (mailproof.yaml): fake mail servers, throwaway services, the program's processes.
//
// Guarantees:
//
//   - Each [System] is new: an empty database, an empty broker, an empty mail server, and a
//     folder of its own.
//   - No process and no service outlives [Machine.Close], nor the calling process.
//   - After [Isolate], nothing that runs here can reach another machine, and no command of the file can
//     change a file or reach a socket of this one, except for [File.Share].
package application

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// File is mailproof.yaml. docs/reference/mailproof-yaml.md explains each field.
type File struct {
	// Dir is the folder of the file. All commands run there.
	Dir string `yaml:"-"`
	// Extra are variables for the processes of a system, not its commands, set by the caller of
	// [Machine.Start]. They are taken as they are, and replace those of Env. Services and
	// containers do not get them.
	Extra map[string]string `yaml:"-"`
	// WithinWritten says that Within is the user's own, and not the default.
	WithinWritten bool `yaml:"-"`
	// RealTime says that no [Clock] is wanted, also where libfaketime is installed.
	RealTime bool `yaml:"-"`
	// Plain is learned from a run without a fault: see [Diagnosis.Plainer].
	Plain Plain `yaml:"-"`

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
	// HandedOver prints, like Expect, the emails that the application has handed to an operator.
	HandedOver string `yaml:"handed-over"`
	// Cancel is the command with which one customer cancels. An attempt may begin until Grace after it.
	Cancel string        `yaml:"cancel"`
	Grace  time.Duration `yaml:"grace"`
	Outage time.Duration `yaml:"outage"` // of the mail server, which all emails must survive; 0 if the file does not say
	// Open is the command with which a customer uses an email. Exit status 0 means that it worked.
	Open string `yaml:"open"`
	// Idempotent says that Order twice with the same $N is one order. Returning says that a customer who orders
	// with a new $N gets the emails again. Each is nil if the file does not say.
	Idempotent *bool `yaml:"idempotent"`
	Returning  *bool `yaml:"returning"`
	// FailedOrderIsVoid says that an Order which fails leaves nothing that is owed an email, as a failed sign-in does.
	FailedOrderIsVoid bool `yaml:"failed-order-is-void"`
	// Domain is that of the customers' addresses: see [File.Address].
	Domain string `yaml:"domain"`
	// Flood is the command that starts the application's bulk emails.
	Flood string `yaml:"flood"`
	// PrepareEachRun says that no run may begin from a copy of what Prepare has made.
	PrepareEachRun bool `yaml:"prepare-each-run"`
	// CopyFolder says that each run gets a real copy of Dir, instead of an overlay.
	CopyFolder bool `yaml:"copy-folder"`
	// Share are the files, folders and sockets of the machine that the commands really reach. [Load] makes them absolute.
	Share []string `yaml:"share"`
	// StartTimeout is how long a process may take until it answers at [Program.Ready]; 0 means a minute.
	StartTimeout time.Duration `yaml:"start-timeout"`
	// SMTPPorts are the fixed ports of the mail server; nil means the usual ones.
	SMTPPorts []int `yaml:"smtp-ports"`

	lines map[string]int // of the fields, by names such as "processes.web.ready"
}

// Plain says which offers an application cannot work with, and how that was seen. The zero value
// makes all offers.
type Plain struct {
	// Distrust is why a handshake after STARTTLS failed. If it is set, STARTTLS is not offered.
	Distrust string `json:"distrust,omitempty"`
	// PortInUse is the line of a log that says so. If it is set, no fixed port is taken.
	PortInUse string `json:"port_in_use,omitempty"`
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

// SameCommand reports whether two programs have one command line, or are containers of one service.
func (p Program) SameCommand(other Program) bool {
	return p.service == other.service && strings.TrimSpace(p.Run) == strings.TrimSpace(other.Run)
}

// UnmarshalYAML also accepts the command alone.
func (p *Program) UnmarshalYAML(n *yaml.Node) error {
	*p = Program{Again: time.Second, Kill: true}
	if n.Kind == yaml.ScalarNode {
		return n.Decode(&p.Run)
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
	// QueuedTwice limits the duplicates that come from repeating a step before the send.
	QueuedTwice Limit `yaml:"queued-twice" json:",omitempty"`
	// FailedOrders limits those that fail because the mail server does; nil means any number.
	FailedOrders *Limit `yaml:"failed-orders" json:",omitempty"`
	// P95 limits the time from an order to its emails behind a flood: see [Allow.MostP95].
	P95 time.Duration `yaml:"p95" json:",omitempty"`
}

// MostP95 is P95, or its default.
func (a Allow) MostP95() time.Duration { return cmp.Or(a.P95, 5*time.Second) }

// Limit is a number, or any.
type Limit int

const Any Limit = -1

func (l Limit) Exceeded(n int) bool { return l != Any && n > int(l) }

// UnmarshalYAML reads a number, or "any".
func (l *Limit) UnmarshalYAML(n *yaml.Node) error {
	if strings.EqualFold(n.Value, "any") {
		*l = Any
		return nil
	}
	number, err := strconv.Atoi(n.Value)
	if err != nil || number < 0 {
		return fmt.Errorf("line %d: %q is neither a number nor any", n.Line, clip(n.Value))
	}
	*l = Limit(number)
	return nil
}

// The services that can be named.
const (
	Postgres = "postgres"
	MySQL    = "mysql"
	Redis    = "redis"
	RabbitMQ = "rabbitmq"
	Kafka    = "kafka"
)

var services = []string{Postgres, MySQL, Redis, RabbitMQ, Kafka}

// ServiceNames lists the services that a test can start.
func ServiceNames() []string { return slices.Clone(services) }

// otherNames are what people also call the services.
var otherNames = map[string]string{"postgresql": Postgres, "mariadb": MySQL, "valkey": Redis}

const (
	// MostOrders limits [File.Orders], and the orders of one run.
	MostOrders    = 1000
	defaultOrders = 20
	// Limits of other fields.
	mostProcesses = 50
	mostPorts     = 20
	longestGrace  = 10 * time.Minute // it passes in real time
	longestStart  = time.Hour
	longestP95    = 10 * time.Minute
)

// Load reads a file, or mailproof.yaml in a folder, and refuses what could never work.
func Load(path string) (File, error) {
	f := File{Orders: defaultOrders, Quiet: 5 * time.Second, Within: time.Minute, Allow: Allow{Unavoidable: Any}}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "mailproof.yaml")
	}
	data, err := readSmall(path)
	if errors.Is(err, os.ErrNotExist) {
		return f, fmt.Errorf("%w; \"mailproof init\" writes one", err)
	}
	if err != nil {
		return f, err
	}
	if f.Dir, err = filepath.Abs(filepath.Dir(path)); err != nil {
		return f, err
	}
	if f.lines, err = decode(data, &f); err == nil {
		f.Open = strings.TrimSpace(f.Open)
		f.WithinWritten = f.lines["within"] > 0
		err = cmp.Or(f.checkOrders(), f.checkDomain(), f.checkCancel(), f.checkFlood(), f.checkServices(), f.checkProcesses(), f.checkEnv(), f.checkShare(), f.checkLimits())
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// OrdersMayGrow reports whether a run may place more than [File.Orders]: the file has order, and leaves their number open.
func (f File) OrdersMayGrow() bool {
	return f.lines["order"] > 0 && f.lines["orders"] == 0 && f.Orders == defaultOrders
}

// mistake is an error at the line of a field.
func (f *File) mistake(field, format string, args ...any) error {
	return at(f.lines[field], format, args...)
}

// processNames are in the order of the file.
func (f File) processNames() []string {
	names := slices.Sorted(maps.Keys(f.Processes))
	slices.SortStableFunc(names, func(a, b string) int { return f.lines["processes."+a] - f.lines["processes."+b] })
	return names
}

func (f *File) checkOrders() error {
	f.Order, f.Workload = strings.TrimSpace(f.Order), strings.TrimSpace(f.Workload)
	switch {
	case f.Order == "" && f.Workload == "":
		return errors.New("order or workload is missing: order is the command that makes the application send an email to $EMAIL, such as \"./shop order $EMAIL\"")
	case f.Order != "" && f.Workload != "":
		return f.mistake("workload", "order and workload do the same job: remove one of them")
	case f.Orders < 1 || f.Orders > MostOrders:
		return f.mistake("orders", "orders is %d: it must be from 1 to %d", f.Orders, MostOrders)
	case f.Order == "" && f.lines["orders"] > 0:
		return f.mistake("orders", "orders is how often order runs, but this file has workload")
	case f.Order == "" && f.FailedOrderIsVoid:
		return f.mistake("failed-order-is-void", "failed-order-is-void needs order instead of workload: only then does mailproof see single orders fail")
	case f.Order == "" && f.Idempotent != nil && *f.Idempotent:
		return f.mistake("idempotent", "idempotent needs order instead of workload: it repeats the order of one customer, with the same $N")
	case (f.Order == "" || f.Orders < 2) && f.Returning != nil && *f.Returning:
		return f.mistake("returning", "returning needs order, and at least 2 orders: one $EMAIL orders with two values of $N")
	}
	return nil
}

func (f *File) checkCancel() error {
	f.Cancel = strings.TrimSpace(f.Cancel)
	if f.Cancel != "" && f.lines["grace"] == 0 {
		f.Grace = 5 * time.Second
	}
	switch {
	case f.Cancel == "" && f.lines["grace"] > 0:
		return f.mistake("grace", "grace is the time after a cancellation, but this file has no cancel")
	case f.Cancel == "":
	case f.Order == "":
		return f.mistake("cancel", "cancel needs order instead of workload: it cancels the order of one customer, with $N and $EMAIL")
	case f.Grace <= 0 || f.Grace > longestGrace:
		return f.mistake("grace", "grace is %s: it must be longer than 0s, and at most %s", f.Grace, longestGrace)
	}
	return nil
}

func (f *File) checkFlood() error {
	f.Flood = strings.TrimSpace(f.Flood)
	written := f.lines["allow.p95"] > 0
	switch {
	case f.Flood == "" && written:
		return f.mistake("allow.p95", "allow.p95 limits the time of orders behind bulk emails, but this file has no flood")
	case f.Flood == "":
	case f.Order == "":
		return f.mistake("flood", "flood needs order instead of workload: it times the emails of single orders")
	case f.Orders < 2:
		return f.mistake("orders", "flood needs at least 2 orders: one before the bulk emails, and one behind them")
	case written && (f.Allow.P95 <= 0 || f.Allow.P95 > longestP95):
		return f.mistake("allow.p95", "allow.p95 is %s: it must be longer than 0s, and at most %s", f.Allow.P95, longestP95)
	}
	return nil
}

func (f *File) checkServices() error {
	if f.Compose != "" && len(f.Services)+len(f.Processes) > 0 {
		return f.mistake("compose", "compose describes the whole application: remove services and processes, or compose")
	}
	for i, written := range f.Services {
		name := strings.ToLower(written)
		if strings.HasPrefix(name, "sqlite") {
			return f.mistake("services", "SQLite needs no service: remove it from services. Each run has its own copy of this folder, with the database file in it")
		}
		if f.Services[i] = cmp.Or(otherNames[name], name); !slices.Contains(services, f.Services[i]) {
			return f.mistake("services", "service %q is none of %s. Start any other under processes", clip(written), strings.Join(services, ", "))
		}
	}
	return nil
}

// processName keeps names usable in file names and on the command line.
var processName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]*$`)

// IsProcessName reports whether a file may give this name to a process.
func IsProcessName(name string) bool { return processName.MatchString(name) }

func (f *File) checkProcesses() error {
	if len(f.Processes) > mostProcesses {
		return f.mistake("processes", "there are %d processes; the limit is %d", len(f.Processes), mostProcesses)
	}
	known := f.givenNames()
	maps.Copy(known, f.Env)
	for _, name := range f.processNames() {
		p, field := f.Processes[name], "processes."+name
		_, unset := expand(p.Ready, known)
		switch {
		case !IsProcessName(name):
			return f.mistake(field, "process %q: use letters, digits, - and _ in a name", clip(name))
		case strings.TrimSpace(p.Run) == "":
			return f.mistake(field, "process %s has no command: set run", name)
		case p.Again <= 0:
			return f.mistake(field+".again", "process %s: again must be longer than 0s", name)
		case p.Ready != "" && !strings.HasPrefix(p.Ready, "http://"):
			return f.mistake(field+".ready", "process %s: ready %q is no http:// URL", name, clip(p.Ready))
		case unset != nil:
			return f.mistake(field+".ready", "process %s: ready: %v", name, unset)
		}
	}
	return nil
}

func (f *File) checkEnv() error {
	known := f.givenNames()
	for _, name := range slices.Sorted(maps.Keys(f.Env)) {
		if name == "" || strings.Contains(name, "=") {
			return f.mistake("env."+name, "env: %q is no name of a variable: write NAME: value", clip(name))
		}
		if _, err := expand(f.Env[name], known); err != nil {
			return f.mistake("env."+name, "env: %s: %v", clip(name), err)
		}
	}
	return nil
}

func (f *File) checkLimits() error {
	if f.lines["start-timeout"] > 0 && (f.StartTimeout <= 0 || f.StartTimeout > longestStart) {
		return f.mistake("start-timeout", "start-timeout is %s: it must be longer than 0s, and at most %s", f.StartTimeout, longestStart)
	}
	if f.lines["outage"] > 0 && (f.Outage < time.Minute || f.Outage > 24*time.Hour) {
		return f.mistake("outage", "outage is %s: it must be from 1m to 24h, such as 4h", f.Outage)
	}
	if f.lines["quiet"] == 0 && f.Within <= f.Quiet {
		f.Quiet = f.Within / 2
	}
	slices.Sort(f.SMTPPorts)
	f.SMTPPorts = slices.Compact(f.SMTPPorts)
	switch ports := f.SMTPPorts; {
	case f.Within <= 0:
		return f.mistake("within", "within must be longer than 0s")
	case f.Quiet <= 0 || f.Within <= f.Quiet:
		return f.mistake("quiet", "quiet (%s) must be longer than 0s, and within (%s) longer than quiet", f.Quiet, f.Within)
	case len(ports) > mostPorts || len(ports) > 0 && (ports[0] < 1 || ports[len(ports)-1] > math.MaxUint16):
		return f.mistake("smtp-ports", "smtp-ports takes up to %d ports from 1 to %d", mostPorts, math.MaxUint16)
	case len(ports) > 0 && f.Compose != "":
		return f.mistake("smtp-ports", "containers have no fixed ports of the mail server: give them $SMTP_HOST and $SMTP_PORT in env")
	}
	return nil
}
