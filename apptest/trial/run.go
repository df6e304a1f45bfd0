package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/joblog"
	"mailproof/apptest/pace"
)

// systems numbers them: each needs a database of its own.
var systems atomic.Int64

// Result is what a trial has seen.
type Result struct {
	Record *facts.Record
	// Programs are its processes by their names, without the containers of databases and queues.
	Programs map[string]application.Program
	// Said has what was seen at the mail server, and what each process said last.
	Said []string
	// Printed is the last output of expect.
	Printed string
	// UnknownRoutes are the requests of the first run for which the fake of the APIs has no route. They are also
	// returned with an error.
	UnknownRoutes []string
}

// Run starts a fresh system, lets it work with the fault, and waits until it has sent its emails.
func Run(ctx context.Context, plan Plan, f *Fault, how pace.Manner) (res Result, err error) {
	plan.how = how
	began := time.Now()
	dir := filepath.Join(plan.Dir, f.Folder())
	plan.Progress(Begins)
	if err := errors.Join(plan.Machine.Clock.Set(0), PutAside(dir)); err != nil {
		return Result{}, application.OfHarness(err)
	}
	jobs := plan.newJobLog(f)
	system, err := plan.starter(f)(joblog.With(ctx, jobs), plan.File, fmt.Sprintf("run_%d", systems.Add(1)), dir, plan.Seed, max(1, f.Kind.Copies))
	if err != nil {
		return Result{UnknownRoutes: unknownRoutes(&plan, system)}, plan.unlessPlainer(system, err)
	}
	defer func() { err = errors.Join(err, application.OfHarness(system.Close(context.WithoutCancel(ctx)))) }()
	plan.Progress("the application runs") // or the line would go on saying what the start has waited for

	t := newTrial(&plan, f, system, dir, jobs)
	unconnected := system.Supervisor.FailedConnections()
	logs := logFollower{system: system, dir: dir, servers: plan.Learned.Servers}
	stopFollowing := logs.follow(ctx)
	err = plan.unlessPlainer(system, system.Diagnosis.Explain(t.work(ctx)))
	outputs := stopFollowing()
	res.UnknownRoutes = unknownRoutes(&plan, system)
	if err != nil {
		return res, err
	}

	r := t.rec.snapshot()
	r.Unconnected = max(0, system.Supervisor.FailedConnections()-unconnected)
	r.Seconds = time.Since(began).Seconds()
	res.Record = r
	res.Printed = t.queries.printed
	res.Said = system.Diagnosis.Seen()
	for _, p := range system.Supervisor.Processes() {
		res.Said = append(res.Said, p.Said())
	}
	res.Programs = programsOf(system, plan.Machine.Servers())
	missing := t.arrivals.view().Missing
	noteSystem(r, &plan, system, t.clock.wakeups, missing)
	noteLogs(&plan, outputs, r, missing)
	t.effect.addTo(r, plan.File)
	if plan.hasControls() && r.Stored() > 0 {
		r.Controls, err = t.controls.afterLearning(ctx, r)
	}
	return res, err
}

func unknownRoutes(plan *Plan, system *application.System) []string {
	if !plan.isFirst() || system == nil || system.Mail.Resend == nil {
		return nil
	}
	return system.Mail.Resend.UnknownRoutes()
}

// noteSystem adds to a record what the processes and the services show at the end. wakeups are those at the last step
// of the clock. If an email is missing, it keeps more.
func noteSystem(r *facts.Record, plan *Plan, system *application.System, wakeups uint64, missing bool) {
	r.Slept = len(r.Steps) > 0 && system.Supervisor.Wakeups() == wakeups && !r.StartedSince(r.Steps[len(r.Steps)-1].At)
	r.Unanswered = system.Diagnosis.Unanswered()
	r.Statements = system.Proxies.Statements()
	r.NoTimers = keepsNoTimers(system, plan.File)
	r.Connections = system.Mail.Connections()
	if missing {
		r.Activities = system.Activity.Activities()
		r.Slept = r.Slept || schedulerSlept(plan.Model, system.Supervisor.Processes(), r)
	}
	if missing || plan.KeepsWrites {
		r.Writes = system.Proxies.Writes()
	}
}

// keepsNoTimers reports whether each worker is started again and again, as a cron job is, and no broker can delay an email.
func keepsNoTimers(system *application.System, file application.File) bool {
	workers := facts.Filter(system.Supervisor.Processes(), func(p *application.Process) bool { return p.Ready == "" })
	longLived := func(p *application.Process) bool {
		return len(facts.Filter(system.Supervisor.Events(), func(e application.Event) bool { return e.Process == p.Name() && e.What == "started" })) < 3
	}
	isBroker := func(service string) bool { return service != application.Postgres && service != application.MySQL }
	return len(workers) > 0 && !slices.ContainsFunc(workers, longLived) && !slices.ContainsFunc(file.Services, isBroker)
}

// schedulerSlept reports whether a process that may bring back what pending counts has not woken up since the last
// step. That is any which neither serves a port nor sends: those two may just be waiting for work.
func schedulerSlept(m *facts.Model, processes []*application.Process, r *facts.Record) bool {
	if len(r.Steps) == 0 || m.WithinWritten || m.Read(r).PendingJobs() <= 0 {
		return false
	}
	programs := map[string]application.Program{}
	for _, p := range processes {
		programs[p.Name()] = p.Program
	}
	return slices.ContainsFunc(r.Activities, func(a application.Activity) bool {
		own := programs[a.Process]
		sends := slices.ContainsFunc(r.Connections, func(c application.Connection) bool { return programs[c.Process].Run == own.Run })
		return a.Asleep && own.Ready == "" && !sends
	})
}

// programsOf has the processes of a system by their names, without the containers of its databases and queues.
func programsOf(system *application.System, servers []string) map[string]application.Program {
	programs := map[string]application.Program{}
	for _, p := range system.Supervisor.Processes() {
		if !slices.ContainsFunc(servers, func(server string) bool { return strings.HasPrefix(p.Name(), server+"-") }) {
			programs[p.Name()] = p.Program
		}
	}
	return programs
}

// PutAside keeps the folder of a run that is repeated, so that the next one begins with an empty $RUN_DIR.
func PutAside(dir string) error {
	for n := 1; ; n++ {
		switch err := os.Rename(dir, fmt.Sprintf("%s.%d", dir, n)); {
		case errors.Is(err, os.ErrNotExist):
			return nil
		case !errors.Is(err, os.ErrExist):
			return err
		}
	}
}
