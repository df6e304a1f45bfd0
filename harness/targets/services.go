package targets

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/overdue"
)

const (
	// startTimeout of one process: notifyd may wait a minute for its backlog of events.
	startTimeout = 75 * time.Second
	// migrateTimeout is for the migrations of the empty databases.
	migrateTimeout = 3 * time.Minute
	// stopTimeout between SIGTERM and SIGKILL.
	stopTimeout = 15 * time.Second
)

// Services are the processes of a system. It starts and stops them, knows where they listen, and follows their
// counters and their readiness.
type Services struct {
	// Binaries are the programs that run, wherever they were found or built.
	Binaries Binaries

	logDir       string
	programs     []*program              // those that take bookings first
	crash        map[string]*CrashPoints // by process
	counters     *counters
	readiness    *readiness    // nil unless it is watched
	turn         atomic.Uint64 // of the process that is called next
	stopWatching func()
}

func newServices(cfg PipelineConfig) *Services {
	s := &Services{Binaries: cfg.Binaries, logDir: cfg.LogDir, crash: map[string]*CrashPoints{}, counters: newCounters(), stopWatching: func() {}}
	if cfg.WatchReadiness {
		s.readiness = newReadiness(cfg.emit)
	}
	return s
}

// add prepares process number n of a kind, such as notifyd.
func (s *Services) add(ctx context.Context, cfg PipelineConfig, kind string, n int, path string, args []string, env map[string]string) error {
	name := kind + "-" + strconv.Itoa(n)
	prefix := strings.ToUpper(kind) + "_"
	env[prefix+"INSTANCE"] = strconv.Itoa(n)
	if cfg.CrashPoints {
		points, err := newCrashPoints(s.logDir, name)
		if err != nil {
			return err
		}
		s.crash[name] = points
		env["FAILPOINTS"] = "@" + points.path
	}
	if shift, ok := cfg.Clocks[name]; ok {
		env[clockVariable] = strconv.Itoa(int(shift.Seconds()))
	}
	today, first, err := cfg.versionsOf(ctx, kind, path, env)
	if err != nil {
		return fmt.Errorf("pipeline: %w", err)
	}
	log := filepath.Join(s.logDir, name+".log")
	prog := &program{
		name: name, guardian: cfg.Stack.Guardian(), emit: cfg.emit, first: first, today: today,
		command: guardian.Command{Path: first.path, Args: args, Env: first.env, Stdout: log, Stderr: log},
	}
	s.programs = append(s.programs, prog)
	if points := s.crash[name]; points != nil {
		points.program = prog
	}
	return nil
}

// watch reads the processes' counters, and their readiness if that is wanted, until stop.
func (s *Services) watch(ctx context.Context) {
	scraping, stop := context.WithCancel(context.WithoutCancel(ctx))
	var watching sync.WaitGroup
	watching.Go(func() { s.counters.run(scraping, s.programs) })
	if s.readiness != nil {
		watching.Go(func() { s.readiness.run(scraping, s.programs) })
	}
	s.stopWatching = func() { stop(); watching.Wait() }
}

// stop ends the processes in their order. The error names one that did not end as it should.
func (s *Services) stop(ctx context.Context) error {
	s.stopWatching()
	var errs []error
	for _, prog := range s.programs {
		errs = append(errs, prog.end(ctx, stopTimeout))
	}
	for _, points := range s.crash {
		errs = append(errs, points.close())
	}
	return errors.Join(errs...)
}

// startAll starts the processes in parallel.
func (s *Services) startAll(ctx context.Context) error {
	errs := make(chan error, len(s.programs))
	for _, prog := range s.programs {
		go func() { errs <- prog.start(ctx) }()
	}
	var all []error
	for range s.programs {
		all = append(all, <-errs)
	}
	return errors.Join(all...)
}

// migrate brings both databases up to date with the services' own commands.
func (s *Services) migrate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, migrateTimeout)
	defer cancel()
	done := map[string]bool{}
	for _, prog := range s.programs {
		if done[prog.command.Path] {
			continue
		}
		done[prog.command.Path] = true
		if err := s.migrateWith(ctx, prog, prog.first); err != nil {
			return err
		}
	}
	return nil
}

// migrateWith runs the command migrate of one version of prog.
func (s *Services) migrateWith(ctx context.Context, prog *program, v version) error {
	command := prog.command
	command.Path = v.path
	command.Args = []string{"migrate"}
	command.Env = slices.DeleteFunc(slices.Clone(v.env), func(kv string) bool { return strings.HasPrefix(kv, "FAILPOINTS=") })
	if _, err := prog.run(ctx, s.logDir, command); err != nil {
		return fmt.Errorf("pipeline: %w", err)
	}
	return nil
}

// Migrate runs today's "bookingd migrate" and "notifyd migrate", whichever programs the processes run.
func (s *Services) Migrate(ctx context.Context) error {
	for _, process := range []string{"bookingd-1", "notifyd-1"} {
		prog, err := s.named(process)
		if err != nil {
			return err
		}
		if err := s.migrateWith(ctx, prog, prog.today); err != nil {
			return err
		}
	}
	return nil
}

// Upgrade gives a process today's program and settings from its next start on.
func (s *Services) Upgrade(process string) error {
	prog, err := s.named(process)
	if err != nil {
		return err
	}
	return prog.switchTo(prog.today)
}

// RollBack gives a process the program and the settings of [PipelineConfig.Release] from its next start on.
func (s *Services) RollBack(process string) error {
	prog, err := s.named(process)
	if err != nil {
		return err
	}
	return prog.switchTo(prog.first)
}

func (s *Services) named(process string) (*program, error) {
	i := slices.IndexFunc(s.programs, func(prog *program) bool { return prog.name == process })
	if i < 0 {
		return nil, fmt.Errorf("there is no process %s", process)
	}
	return s.programs[i], nil
}

// Processes are bookingd-1 … and notifyd-1 …, or monolithd-1 ….
func (s *Services) Processes() []Process {
	out := make([]Process, len(s.programs))
	for i, prog := range s.programs {
		out[i] = prog
	}
	return out
}

// CrashPoints of a process; nil when the system was started without.
func (s *Services) CrashPoints(process string) *CrashPoints { return s.crash[process] }

// addresses returns, for each process of a service, a function that says where it listens.
func (s *Services) addresses(service string) (all []func() string) {
	for _, prog := range s.programs {
		if strings.HasPrefix(prog.name, service) {
			all = append(all, prog.addr)
		}
	}
	return all
}

// Addr is where a process listens for HTTP, "" while it does not run.
func (s *Services) Addr(process string) string {
	for _, prog := range s.programs {
		if prog.name == process {
			return prog.addr()
		}
	}
	return ""
}

// WebhookURL is where a mail process accepts the webhooks of the mail API, "" while
// it does not.
func (s *Services) WebhookURL(process string) string {
	for _, prog := range s.programs {
		if prog.name == process && prog.addr() != "" {
			return "http://" + *prog.current().webhooks.Load() + "/webhooks/resend"
		}
	}
	return ""
}

// PublicAddr is where a notifyd accepts webhooks and unsubscribes, "" while none does.
func (s *Services) PublicAddr() string {
	return s.nextOf("notifyd", func(prog *program) string {
		if l := prog.running(); l != nil && l.addr.Load() != nil {
			return *l.webhooks.Load()
		}
		return ""
	})
}

// nextOf returns an address of the next process of a service that has one, "" if none has.
func (s *Services) nextOf(service string, addrOf func(*program) string) string {
	var all []string
	for _, prog := range s.programs {
		if addr := addrOf(prog); addr != "" && strings.HasPrefix(prog.name, service) {
			all = append(all, addr)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return all[s.turn.Add(1)%uint64(len(all))]
}

// Environment of a process, "NAME=value", for commands beside it.
func (s *Services) Environment(process string) []string {
	for _, prog := range s.programs {
		if prog.name == process {
			return slices.Clone(prog.command.Env)
		}
	}
	return nil
}

// Command runs a command of bookingd or notifyd in the environment of that service.
func (s *Services) Command(ctx context.Context, service string, args ...string) ([]byte, error) {
	i := slices.IndexFunc(s.programs, func(prog *program) bool { return prog.name == service+"-1" })
	if i < 0 {
		return nil, fmt.Errorf("no service is called %q", service)
	}
	command := s.programs[i].command
	command.Args = args
	return s.programs[i].run(ctx, s.logDir, command)
}

// Unready says of each process that runs why it is not ready, as of its last
// answer; it is empty when all are. It needs [PipelineConfig.WatchReadiness].
func (s *Services) Unready() map[string]string {
	out := map[string]string{}
	if s.readiness == nil {
		return out
	}
	s.readiness.mu.Lock()
	defer s.readiness.mu.Unlock()
	for _, prog := range s.programs {
		switch pid, last := prog.PID(), s.readiness.last[prog.name]; {
		case pid == 0:
			out[prog.name] = "it does not run"
		case last.pid != pid:
			out[prog.name] = "it has not responded yet"
		case last.why != "":
			out[prog.name] = last.why
		}
	}
	return out
}

// Counters reads the services' counters once more and adds those of earlier
// lives as they were last read. After a SIGKILL each sum is a lower bound: what
// a process counted within the last second of its life died with it.
func (s *Services) Counters(ctx context.Context) (map[string]float64, error) {
	var errs []error
	for _, prog := range s.programs {
		wait := overdue.Begin(overdue.Response)
		if err := s.counters.scrape(ctx, prog.PID(), prog.addr()); err != nil {
			errs = append(errs, wait.Ended(ctx, fmt.Errorf("%s did not serve its metrics: %w", prog.name, err)))
		}
	}
	return s.counters.sum(), errors.Join(errs...)
}

// Counted is the value of one metric of a process, by its name and labels as
// they are printed; 0 where it has not been counted yet.
func (s *Services) Counted(ctx context.Context, process, metric string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Addr(process)+"/metrics", http.NoBody)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", process, err)
	}
	wait := overdue.Begin(overdue.Response)
	resp, err := s.counters.http.Do(req)
	if err != nil {
		return 0, wait.Ended(ctx, fmt.Errorf("metrics of %s: %w", process, err))
	}
	defer func() { _ = resp.Body.Close() }() // only read
	in := bufio.NewScanner(resp.Body)
	for in.Scan() {
		if value, ok := strings.CutPrefix(in.Text(), metric+" "); ok {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, in.Err()
}
