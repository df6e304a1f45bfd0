package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

// experiments runs the experiments of the requirements (section 6) that need the whole
// system, once each, while other customers book. Those about single SQL statements are
// tests of system/delivery, which has the statements.
//
// An experiment that could not be run has no witness, so the run is invalid. Another
// outcome than the expected one fails the run.
func experiments(chosen ...string) runner.Scenario {
	list := experimentsOf(chosen)
	s := runner.Scenario{
		Name:     experimentsName,
		Title:    "single experiments, each with the outcome that must be seen",
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    func(runner.Variant, uint64) runner.Setup { return experimentsSetup(list) },
		Expect:   60 * time.Second,
	}
	for _, x := range list {
		s.Proves = append(s.Proves, strings.ToUpper(x.name))
	}
	return s
}

func experimentsSetup(list []experiment) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 500, Faults: len(list)},
		Checks:   append(runner.EveryEmail(), "cancel-is-honoured", "expected-outcome"),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 20, Bookings: 490, PerSecond: 24},
	}
	// As in cancel-races, an email must stay held until its cancellation arrives.
	s.System.SendDeadline, s.System.Lease = 6*time.Second, 13*time.Second
	s.System.BookingServices = 2
	for _, x := range list {
		s.FaultNames = append(s.FaultNames, x.name)
	}
	s.Faults = func(env *runner.Env) []faults.Fault {
		all := make([]faults.Fault, len(list))
		for i, x := range list {
			all[i] = newExperimentRun(env, x)
		}
		return all
	}
	return s
}

const experimentsName = "experiments"

type experiment struct {
	name string // lab-flag: LAB-FLAG of the requirements
	what string // the set-up
	// breaks are the servers whose faults may delay other emails.
	breaks []evidence.Server
	want   string // the outcome that must be seen, word for word
	run    func(ctx context.Context, s *experimentEnv) (seen string, err error)
	// after returns the outcome once the system is idle; nil: run returns it.
	after func(ctx context.Context, s *experimentEnv) (seen string, err error)
}

// experimentsOf returns the named experiments, or all if names is empty.
func experimentsOf(names []string) []experiment {
	return slices.DeleteFunc(allExperiments(), func(x experiment) bool { return len(names) > 0 && !slices.Contains(names, x.name) })
}

func experimentNames() []string {
	all := allExperiments()
	names := make([]string, len(all))
	for i, x := range all {
		names[i] = x.name
	}
	return names
}

func isExperiment(name string) bool { return len(experimentsOf([]string{name})) == 1 && name != "" }

type experimentEnv struct {
	*runner.Env
	experiment experiment
	booking    runner.Booking // of the experiment's own customer, not in the plan
}

const experimentTimeout = 30 * time.Second

// database is a new connection to one of the system's databases.
func (s *experimentEnv) database(ctx context.Context, name string) (*pgx.Conn, error) {
	all := s.Target.Databases()
	i := slices.IndexFunc(all, func(d targets.Database) bool { return d.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("the target has no database %q", name)
	}
	conn, err := pgx.Connect(ctx, all[i].URL)
	if err != nil {
		return nil, fmt.Errorf("database %s: %w", name, err)
	}
	return conn, nil
}

// read is one value from the system's database.
func read[T any](ctx context.Context, s *experimentEnv, database, sql string, args ...any) (T, error) {
	var v T
	conn, err := s.database(ctx, database)
	if err != nil {
		return v, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // only read
	err = conn.QueryRow(ctx, sql, args...).Scan(&v)
	return v, err
}

// await returns when what a query reads satisfies ok, and what it was.
func await[T any](ctx context.Context, s *experimentEnv, what, database, sql string, ok func(T) bool, args ...any) (T, error) {
	wait := overdue.Begin(overdue.Progress)
	deadline := time.Now().Add(experimentTimeout)
	for {
		v, err := read[T](ctx, s, database, sql, args...)
		if err == nil && ok(v) {
			return v, nil
		}
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return v, fmt.Errorf("%s: %w", what, err)
		}
		if time.Now().After(deadline) {
			return v, wait.Missed(fmt.Errorf("%s: not within %s", what, experimentTimeout))
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return v, wait.Ended(ctx, fmt.Errorf("%s: %w", what, ctx.Err()))
		}
	}
}

// experimentRun is an experiment in progress, as a fault.
type experimentRun struct {
	*faults.Task
	env  *experimentEnv
	made bool // to its end
	seen string
}

func newExperimentRun(env *runner.Env, x experiment) *experimentRun {
	return &experimentRun{Task: faults.NewTask(), env: &experimentEnv{
		Env: env, experiment: x,
		booking: runner.Booking{ID: runner.DrawUUID(env.Rand(x.name)), Recipient: x.name + "@customers.test"},
	}}
}

func (t *experimentRun) Name() string   { return t.env.experiment.name }
func (t *experimentRun) Target() string { return t.env.experiment.what }
func (*experimentRun) Available() error { return nil }

func (t *experimentRun) Harm() evidence.Harm {
	return evidence.Breaking(evidence.Mixed, t.env.experiment.breaks...)
}

func (t *experimentRun) Inject(ctx context.Context) error {
	t.Start(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, 3*experimentTimeout)
		defer cancel()
		t.seen, err = t.env.experiment.run(ctx, t.env)
		t.made = err == nil
		return err
	})
	return nil
}

func (t *experimentRun) Witness(ctx context.Context) (faults.Witness, error) {
	if !t.made {
		return faults.Witness{}, nil
	}
	if t.env.experiment.after != nil {
		var err error
		if t.seen, err = t.env.experiment.after(ctx, t.env); err != nil {
			return faults.Witness{}, err
		}
	}
	// Only the experiment asked for what happens to its email.
	keys := []string{t.env.Target.Key(t.env.booking.ID, 1)}
	return faults.Witness{Text: scenariocheck.WantMark + t.env.experiment.want + scenariocheck.SeenMark + t.seen, Count: 1, Keys: keys}, nil
}
