package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/term"
)

// jarsMB is the measured size of the jars of [KafkaVersion], without Maven's own downloads.
const jarsMB = 44

// Plan is what [Ensure] would do.
type Plan struct {
	Missing []Item
	// Packages to be installed by apt, and what apt says that costs; -1 when apt
	// cannot say, because it has no package lists yet.
	Packages             []string
	DownloadMB, OnDiskMB float64
	FetchJars            bool
	// Refused says why this process cannot do it, "" when it can; Commands are
	// for a person then.
	Refused  string
	Commands []string

	sudo, password bool
	obstacle       string // why apt cannot help, with whatever rights
	unpackMariaDB  bool
	foreign        bool // the machine has no apt
}

// packageOf is Debian's names for what holds a server.
var packageOf = map[string]string{
	Postgres:    "postgresql",
	RabbitMQ:    "rabbitmq-server",
	Java:        "default-jre-headless",
	Maven:       "maven",
	Redis:       "redis-server",
	MariaDB:     "mariadb-server-core mariadb-client-core", // without a service or a database; mariadb-install-db needs the second
	LibFaketime: "libfaketime",
	python:      "python3",
	curl:        "curl",
}

// plan looks at the machine and changes nothing.
func (m *machine) plan(ctx context.Context, items []Item) Plan {
	p := Plan{DownloadMB: -1, OnDiskMB: -1, foreign: !m.debian}
	for _, i := range items {
		if i.Found {
			continue
		}
		p.Missing = append(p.Missing, i)
		if i.Name == MariaDB && m.debian && m.blocksMariaDB(ctx) {
			p.unpackMariaDB = true
		} else if pkg, ok := packageOf[i.Name]; ok {
			p.Packages = append(p.Packages, strings.Fields(pkg)...)
		}
		if i.Name == KafkaJars {
			p.FetchJars = true
		}
	}
	if len(p.Packages) > 0 {
		p.sudo, p.password, p.Refused = m.rights(ctx)
		if m.debian {
			p.Packages, p.obstacle = m.installable(ctx, p.Packages)
			p.DownloadMB, p.OnDiskMB = m.measure(ctx, p.Packages)
		}
	}
	p.Commands = p.byHand(m.debian)
	if m.isRoot { // who often has no sudo
		for i, c := range p.Commands {
			p.Commands[i] = strings.ReplaceAll(c, "sudo ", "")
		}
	}
	return p
}

func (p Plan) Empty() bool { return len(p.Missing) == 0 }

// optional reports whether a run can do without all that is missing.
func (p Plan) optional() bool {
	return !slices.ContainsFunc(p.Missing, func(i Item) bool { return !i.Optional })
}

// byHand lists the commands that do what Ensure does.
func (p Plan) byHand(debian bool) []string {
	var c []string
	switch {
	case len(p.Packages) == 0:
	case !debian:
		for _, i := range p.Missing {
			if _, ok := packageOf[i.Name]; ok {
				c = append(c, fmt.Sprintf("# %s: %s", i.Name, i.Why), installAdvice(i.Name)[0])
			}
		}
	default:
		c = append(c,
			"sudo apt-get update",
			"# keeps the servers from starting; if the file exists already, put it aside first",
			`printf '#!/bin/sh\nexit 101\n' | sudo tee `+policyFile+" > /dev/null && sudo chmod 755 "+policyFile,
			"sudo mkdir -p "+clusterDir+" && echo 'create_main_cluster = false' | sudo tee "+clusterDir+"/"+clusterFile,
			"sudo apt-get install --no-remove --no-install-recommends "+strings.Join(p.Packages, " "),
			"sudo rm "+policyFile+" "+clusterDir+"/"+clusterFile,
			"# and where systemd runs, so that they do not start at the next boot either",
			"sudo systemctl disable postgresql rabbitmq-server epmd.socket",
		)
		if slices.Contains(p.Packages, packageOf[Redis]) {
			c = append(c, "sudo systemctl disable redis-server")
		}
	}
	if p.FetchJars {
		c = append(c, "YES=1 "+again()+"   # fetches the jars of Kafka, needs no rights")
	}
	if p.unpackMariaDB {
		c = append(c, "YES=1 "+again()+" mailproof.yaml   # unpacks MariaDB, needs no rights")
	}
	return c
}

// again returns the setup command with the path of this program, because bin/ is not on the PATH.
func again() string { return os.Args[0] + " setup" }

// String is what a person reads before being asked.
func (p Plan) String() string {
	var b strings.Builder
	b.WriteString("Missing on this machine:\n")
	for _, i := range p.Missing {
		fmt.Fprintf(&b, "  %-18s %s\n", i.Name, i.Why)
	}
	b.WriteString("To be done:\n")
	if len(p.Packages) > 0 && p.foreign {
		b.WriteString("  install these with this machine's package manager\n")
	} else if len(p.Packages) > 0 {
		fmt.Fprintf(&b, "  install with apt, without recommended packages: %s\n", strings.Join(p.Packages, " "))
		fmt.Fprintf(&b, "    %s\n", p.cost())
		if p.password {
			b.WriteString("    sudo will ask for your password\n")
		}
	}
	if p.FetchJars {
		dir, _ := KafkaDir() // an error is in the item's Why
		fmt.Fprintf(&b, "  fetch the jars of Kafka %s through Maven into %s: about %d MB\n", KafkaVersion, dir, jarsMB)
	}
	if p.unpackMariaDB {
		dir, _ := mariaDBDir() // unpacking reports the error
		fmt.Fprintf(&b, "  unpack MariaDB into %s, because installing it would remove MySQL: about 60 MB\n", dir)
	}
	b.WriteString("Not touched: no service is started or enabled, no database cluster is made or changed,\n" +
		"no package that is there is upgraded or removed, no configuration outside the new packages.\n")
	return b.String()
}

func (p Plan) cost() string {
	if p.DownloadMB < 0 {
		return "apt has no package lists yet to say how much that is; on Debian 12 with nothing there about 180 MB to download, 630 MB on disk"
	}
	return fmt.Sprintf("%.0f MB to download, %.0f MB on disk, says apt", p.DownloadMB, p.OnDiskMB)
}

// rights says whether apt can be run here: without sudo, with it, or with it and a password.
func (m *machine) rights(ctx context.Context) (sudo, password bool, refused string) {
	if !m.debian {
		return false, false, "mailproof installs packages only on Debian and its relatives"
	}
	if m.isRoot {
		return false, false, ""
	}
	// With -k, a password that sudo still remembers does not count: it may expire during the installation.
	switch err := m.exec(ctx, io.Discard, "sudo", "-n", "-k", "true"); {
	case err == nil:
		return true, false, ""
	case errors.Is(err, exec.ErrNotFound):
		return false, false, "this needs root, and there is no sudo"
	case m.atTerminal != nil:
		return true, true, ""
	case m.exec(ctx, io.Discard, "sudo", "-n", "true") == nil:
		return true, false, ""
	}
	return false, false, "this needs root, and there is no terminal at which sudo can ask for your password"
}

var (
	needToGet = regexp.MustCompile(`Need to get (?:[\d.,]+ [kMG]?B/)?([\d.,]+) ([kMG]?B) of archives`)
	afterThis = regexp.MustCompile(`After this operation, ([\d.,]+) ([kMG]?B) of additional disk space`)
)

// measure asks apt what it would do; it changes nothing and takes no lock. --assume-no alone is not
// enough: apt asks nothing, and installs, if it would add as many packages as were named.
func (m *machine) measure(ctx context.Context, packages []string) (downloadMB, onDiskMB float64) {
	argv := append([]string{
		"apt-get", "install", "--assume-no", "--print-uris", "-o", "Debug::NoLocking=1", "--no-install-recommends", "--no-upgrade",
	}, packages...)
	out := m.text(ctx, argv...)
	return megabytes(needToGet, out), megabytes(afterThis, out)
}

// megabytes reads an amount as apt prints it, -1 when there is none.
func megabytes(pattern *regexp.Regexp, text string) float64 {
	m := pattern.FindStringSubmatch(text)
	if m == nil {
		return -1
	}
	n, err := strconv.ParseFloat(strings.ReplaceAll(m[1], ",", ""), 64)
	if err != nil {
		return -1
	}
	return n * map[string]float64{"B": 1e-6, "kB": 1e-3, "MB": 1, "GB": 1e3}[m[2]]
}

// machine is where things are installed; tests take another one.
type machine struct {
	root   string // prefix of the paths that are written
	debian bool
	isRoot bool
	// exec runs a command; both its outputs go to out.
	exec func(ctx context.Context, out io.Writer, argv ...string) error
	// atTerminal runs a command that may ask the user; nil if nobody would answer.
	atTerminal func(ctx context.Context, out io.Writer, argv ...string) error
}

func thisMachine() *machine {
	_, noApt := exec.LookPath("apt-get")
	_, noDpkg := os.Stat("/etc/debian_version")
	m := &machine{
		debian: noApt == nil && noDpkg == nil,
		isRoot: os.Geteuid() == 0,
		exec:   execute,
	}
	if term.IsTerminal(int(os.Stdin.Fd())) && os.Getenv("CI") != "true" {
		m.atTerminal = executeAtTerminal
	}
	return m
}

// execute runs a command in a process group of its own: Ctrl-C must not reach dpkg half-way
// through a package.
func execute(ctx context.Context, out io.Writer, argv ...string) error {
	return executeWith(ctx, &syscall.SysProcAttr{Setpgid: true}, out, argv)
}

// executeAtTerminal keeps a command in this process group, because no other may read the terminal.
func executeAtTerminal(ctx context.Context, out io.Writer, argv ...string) error {
	return executeWith(ctx, nil, out, argv)
}

func executeWith(ctx context.Context, attr *syscall.SysProcAttr, out io.Writer, argv []string) error {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, attr
	if attr == nil { // a killed sudo would leave the terminal without echo
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(argv, " "), err)
	}
	return nil
}

// text runs a command and returns what it printed, whether it failed or not.
func (m *machine) text(ctx context.Context, argv ...string) string {
	var out strings.Builder
	_ = m.exec(ctx, &out, argv...)
	return out.String()
}
