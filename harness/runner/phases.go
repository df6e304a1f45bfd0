package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/summary"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

const (
	// baselineBound is how long an undisturbed system may take to settle the
	// baseline's emails.
	baselineBound = 30 * time.Second
	// DefaultFaultTimeout bounds each step of the faults.
	DefaultFaultTimeout = 3 * time.Minute
	// minimumTimeout bounds the wait for the minimum of confirmed bookings after the faults.
	minimumTimeout = 3 * time.Minute
	// removeBound and saveBound bound what is done even after an interrupt.
	removeBound = 2 * time.Minute
	saveBound   = 2 * time.Minute
	// idleStretch is how long an idle system's CPU time is sampled.
	idleStretch = 3 * time.Second
	// drainMargin is how much longer than the send deadline the services wait for their attempts after SIGTERM.
	drainMargin = 5 * time.Second
)

// variantRun is one variant on its way through the phases.
type variantRun struct {
	runner    *Runner
	scenario  Scenario
	setup     Setup
	variant   Variant
	clock     func() int64
	dir       string
	plan      Plan
	arrivals  int // operations that the history must hold
	cues      cues
	loadBegan int64 // the time from which the arrivals during the faults count

	journal  *evidence.Recorder
	env      *Env
	clients  *Clients
	runs     []*faults.Run
	findings Findings
	states   states
	usage    usageMeter
	restored bool // the infrastructure, after an exclusive variant
	rested   bool // the system became idle after the faults
	stalled  bool // it had stopped with work left

	mu          sync.Mutex // guards what the status shows
	phase       string
	pending     map[string]string
	still       time.Duration
	provisional *Provisional
}

// run takes the variant through its phases, saves the evidence, and evaluates it.
func (x *variantRun) run(ctx context.Context) summary.Scenario {
	if err := x.open(ctx); err != nil {
		return x.notStarted(ctx, fmt.Errorf("start: %w", err))
	}
	stopWatch := x.watch()
	err := guard("phases", func() error { return x.phases(ctx) })
	err = errors.Join(err, guard("heal", func() error { return x.removeFaults(ctx) }))
	x.noteError(err)
	if ctx.Err() == nil {
		x.noteError(guard("saving the evidence", func() error { return x.save(ctx) }))
	}
	stopping := startPulse(x.clock)
	x.noteError(guard("stop", func() error { return errors.Join(x.close(ctx), x.journal.Close()) }))
	x.findings.StallAtStop = stopping.stall().Round(time.Millisecond).Seconds()
	stopping.stop()
	stopWatch()
	if ctx.Err() != nil {
		return x.interrupted()
	}
	return x.evaluate(ctx)
}

// notStarted is the result of a variant whose environment could not be opened.
func (x *variantRun) notStarted(ctx context.Context, err error) summary.Scenario {
	if ctx.Err() != nil || overdue.In(err) == nil {
		return x.broken(ctx, err)
	}
	x.findings.NeverReady = true
	x.noteTimeout(err, nil) // the rest of err comes from stopping what had not started
	return x.evaluate(ctx)
}

func (x *variantRun) evaluate(ctx context.Context) summary.Scenario {
	if err := x.findings.save(x.dir); err != nil {
		return x.broken(ctx, err)
	}
	result, err := Evaluator{}.evaluate(x.dir)
	if err != nil {
		return x.broken(ctx, fmt.Errorf("evaluate: %w", err))
	}
	return result
}

func (x *variantRun) open(ctx context.Context) error {
	if err := os.MkdirAll(x.dir, 0o755); err != nil {
		return fmt.Errorf("the variant's folder: %w", err)
	}
	if err := x.setup.SaveSchedule(x.dir); err != nil {
		return err
	}
	var err error
	x.plan, err = x.setup.planFor(x.scenario.Name, x.variant, x.seed())
	if err != nil {
		return err
	}
	x.arrivals = x.plan.operations()
	if x.setup.Load.UntilFaultsEnd {
		x.arrivals = x.setup.Minimums.Confirmed
	}
	if x.runner.NoTraffic {
		x.plan = Plan{}
	}
	journal, err := evidence.Create(filepath.Join(x.dir, evidence.FileName))
	if err != nil {
		return err
	}
	journal.Clock = x.clock
	x.journal = journal
	x.record(evidence.Record{T: x.clock(), Kind: evidence.KindMeta, Meta: x.meta()})
	x.enter("start")
	x.env, err = x.runner.Launcher.Open(ctx, EnvSpec{
		Scenario: x.scenario.Name, Variant: x.variant, System: x.setup.System, Seed: x.seed(),
		Plan: x.plan, Dir: x.dir, Record: x.record,
	})
	if err != nil {
		return errors.Join(err, x.journal.Close())
	}
	x.env.Findings = &x.findings
	x.env.Missed = x.findings.miss
	x.env.States = &x.states
	x.clients = NewClients(x.env.Target, x.clock, x.record)
	for _, f := range x.setup.Faults(x.env) {
		if slices.Contains(x.runner.DisabledFaults, f.Name()) {
			f = faults.Disable(f)
		}
		x.runs = append(x.runs, faults.NewRun(f, x.clock))
	}
	return nil
}

func (x *variantRun) seed() uint64 { return cmp.Or(x.setup.Seed, x.runner.Seed) }

// record hands one piece of evidence to the journal, which remembers what it
// refused: closing it returns the first such error.
func (x *variantRun) record(r evidence.Record) {
	if r.Op != nil && x.env != nil {
		describe(x.env.Parts, r.Op)
	}
	_ = x.journal.Record(r)
	x.states.saw(&r)
}

func (x *variantRun) meta() *evidence.Meta {
	s := x.setup
	minimums := s.Minimums
	if s.Undelivered != nil {
		minimums.Undelivered = s.Undelivered(x.plan)
	}
	replyDeadline := cmp.Or(s.System.ReplyDeadline, s.System.SendDeadline)
	if x.variant.HTTP {
		replyDeadline = 0 // one limit covers the whole request
	}
	meta := &evidence.Meta{
		Scenario: x.scenario.Name, Policy: x.variant.Policy, Server: x.variant.Server(), Seed: x.seed(),
		MaxAttempts: s.System.MaxAttempts, RetryDelays: s.System.RetryDelays, Lease: s.System.Lease,
		Minimums: minimums, Invariants: s.Checks,
		Params: map[string]string{
			verify.ParamFormat:          strconv.Itoa(summary.Format),
			paramTitle:                  x.scenario.Title,
			paramVariant:                x.variant.Name(),
			evidence.ParamArrivals:      strconv.Itoa(x.arrivals),
			evidence.ParamSendDeadline:  s.System.SendDeadline.String(),
			evidence.ParamReplyDeadline: replyDeadline.String(),
			evidence.ParamDrain:         (s.System.SendDeadline + drainMargin).String(),
			evidence.ParamStaleAfter:    targets.StaleAfter.String(),
			evidence.ParamBackup:        strconv.FormatBool(s.System.Backup),
			evidence.ParamAwaitsBacklog: "true",
			evidence.ParamAwaitsEvents:  "true",
			evidence.ParamSweepGrace:    cmp.Or(s.System.SweepGrace, NotifydDefaults().SweepGrace).String(),
			evidence.ParamSuppresses:    "true",
			evidence.ParamSubject:       "booking",
			evidence.ParamFaults:        strings.Join(s.FaultNames, ","),
		},
	}
	meta.Params[evidence.ParamTicketSweepGrace] = s.System.ticketSweepGrace().String()
	meta.Params[evidence.ParamReportsReplays] = "true"
	meta.Params[evidence.ParamMeasuresStalls] = "true"
	if x.variant.Release == "" {
		meta.Params[evidence.ParamRequiresGeneration] = "true"
		meta.Params[evidence.ParamAwaitsKafka] = "true"
	}
	meta.UserTemplates = userTemplates(s.System, x.runner.Launcher).UserTemplates
	if len(x.plan.Notifications) > 0 && len(x.plan.Baseline)+len(x.plan.DuringFaults) == 0 {
		meta.Params[evidence.ParamOnlyNotifications] = "true"
	}
	if s.System.SMS {
		meta.Params[evidence.ParamSMSPolicy] = x.variant.smsPolicy()
	}
	if policy := s.System.Env[marketingPolicy]; policy != "" {
		meta.Params[evidence.ParamMarketingPolicy] = policy
	}
	if s.System.shortTimers {
		meta.Params[evidence.ParamShortTimers] = "true"
	}
	if s.System.kafkaBatch > 0 {
		meta.Params[evidence.ParamKafkaBatch] = strconv.Itoa(s.System.kafkaBatch)
	}
	if s.System.PostfixLog {
		meta.Params[evidence.ParamPostfixLog] = "true"
	}
	if hasEvidenceSource(s.System, x.runner.Launcher) {
		meta.Params[evidence.ParamAwaitsEvidence] = "true"
	}
	if s.p95Limit > 0 {
		meta.Params[evidence.ParamP95Limit] = s.p95Limit.String()
	}
	if s.Schedule != nil {
		meta.Params[evidence.ParamAimedFaults] = strings.Join(s.Schedule.Faults.aimedFaults(), ",")
	}
	if s.MarketingWaiting > 0 {
		meta.Params[evidence.ParamWaiting] = strconv.Itoa(s.MarketingWaiting)
	}
	if s.System.LightServers {
		meta.Params[evidence.ParamLightServers] = "true"
	}
	if s.System.Monolith {
		meta.Params[evidence.ParamSystem], meta.Params[evidence.ParamEvidence] = verify.Monolith, "wal,outbox"
	}
	return meta
}

func (x *variantRun) phases(ctx context.Context) error {
	if err := errors.Join(x.clients.possible(x.plan), x.clients.announce(x.plan)); err != nil {
		return err
	}
	for _, p := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"baseline", x.baseline},
		{"faults", x.injectFaults},
		{"heal", x.removeFaults},
		{evidence.PhaseReconcile, x.reconcile},
		{PhaseQuiesce, x.quiesce},
	} {
		if p.name == evidence.PhaseReconcile && x.env.reader == nil {
			continue
		}
		x.enter(p.name)
		if err := p.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

func (x *variantRun) enter(phase string) {
	t := x.clock()
	x.mu.Lock()
	x.phase, x.pending = phase, nil
	x.still = 0
	x.mu.Unlock()
	x.record(evidence.Record{T: t, Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: phase}})
}

// baseline shows that the undisturbed system works; if it does not, what
// follows says nothing about faults.
func (x *variantRun) baseline(ctx context.Context) error {
	if x.setup.MeasureCPU {
		x.usage.begin(x.env.Target.Processes())
		sleep.For(ctx, idleStretch)
		x.usage.end()
		x.findings.Measure(scenariocheck.IdleCPU, evidence.CPUPercent(x.usage.last, scenariocheck.MailService), "%", "of one core, no traffic")
		x.usage.last = nil
	}
	began := x.clock()
	x.clients.Drive(ctx, began, x.plan.Baseline, nil)
	if len(x.plan.Baseline) == 0 {
		return ctx.Err()
	}
	waited := x.awaitIdle(ctx, baselineBound, x.mails)
	if waited.state != idle && ctx.Err() == nil {
		x.findings.miss(MissedLimit{From: began, To: x.clock(), Invariant: "baseline", Text: fmt.Sprintf(
			"before any fault the system settles the baseline's %d emails within %s; %s", len(x.plan.Baseline), baselineBound, waited.describe())})
	}
	return ctx.Err()
}

// injectFaults injects the faults, runs the workload under them, and waits until the faults
// have ended.
func (x *variantRun) injectFaults(ctx context.Context) error {
	x.usage.begin(x.env.Target.Processes())
	for _, f := range x.runs {
		if err := f.Inject(ctx); err != nil {
			return err
		}
	}
	x.loadBegan = x.clock()
	if x.setup.Load.UntilFaultsEnd {
		x.driveUntilFaultsEnd(ctx)
	} else {
		x.clients.Drive(ctx, x.loadBegan, x.plan.DuringFaults, nil, x.plan.Notifications...)
		x.awaitFaults(ctx)
	}
	if x.setup.FaultsUntilSettled {
		x.awaitIdle(ctx, x.quiesceBound(), x.mails)
	}
	x.usage.end()
	x.showProvisional()
	tooFew := x.clients.confirmed.Load() < int64(x.setup.Minimums.Confirmed)
	if gaveUp := x.clients.gaveUp.Load(); gaveUp != nil && tooFew {
		x.noteTimeout(gaveUp, nil)
	}
	return ctx.Err()
}

// driveUntilFaultsEnd runs the workload until the last fault has ended and enough bookings are
// confirmed: a client may give up while Postgres, RabbitMQ or Kafka is unavailable.
func (x *variantRun) driveUntilFaultsEnd(ctx context.Context) {
	driving, driven := context.WithCancel(ctx)
	injected, enough := make(chan struct{}), make(chan struct{})
	go func() { defer close(injected); x.awaitFaults(ctx) }()
	go func() {
		defer close(enough)
		<-injected
		waiting, cancel := context.WithTimeout(driving, minimumTimeout)
		defer cancel()
		for x.clients.confirmed.Load() < int64(x.setup.Minimums.Confirmed) && sleep.For(waiting, PollEvery) {
			continue
		}
	}()
	x.clients.Drive(ctx, x.loadBegan, x.plan.DuringFaults, enough, x.plan.Notifications...)
	driven()
	<-enough
}

// awaitFaults waits until all faults have ended, or until one step has timed out: the others may wait for it.
func (x *variantRun) awaitFaults(ctx context.Context) {
	timeout := cmp.Or(x.setup.FaultTimeout, DefaultFaultTimeout)
	for _, f := range x.runs {
		if err := x.awaitFault(ctx, f, timeout); err != nil {
			x.findings.find(verify.Invalid, "faults", "", fmt.Sprintf("each step of the faults ends within %s: %v", timeout, err))
			return
		}
	}
}

// awaitFault begins the timeout anew after each step of any fault, because f may be waiting for its turn.
func (x *variantRun) awaitFault(ctx context.Context, f *faults.Run, timeout time.Duration) error {
	steps := x.stepsMade()
	deadline := time.Now().Add(timeout)
	for {
		poll, cancel := context.WithTimeout(ctx, PollEvery)
		err := f.Wait(poll)
		cancel()
		if made := x.stepsMade(); made > steps {
			steps = made
			deadline = time.Now().Add(timeout)
		}
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (x *variantRun) stepsMade() (steps int) {
	for _, f := range x.runs {
		_, made, _, _ := f.Progress()
		steps += made
	}
	return steps
}

// removeFaults removes every fault that is still in place, the last one first. It is called as a phase
// and once more after the phases, whatever ended them.
func (x *variantRun) removeFaults(ctx context.Context) error {
	removing, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeBound)
	defer cancel()
	var errs []error
	for _, f := range slices.Backward(x.runs) {
		errs = append(errs, f.Remove(removing))
	}
	if x.scenario.Exclusive && x.env.Restore != nil && !x.restored {
		x.restored = true
		// A fault that could not be removed may have used up the first time limit.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeBound)
		defer cancel()
		errs = append(errs, x.env.Restore(ctx))
	}
	return errors.Join(errs...)
}

// quiesce waits until nothing is pending. At the time limit a system that still works is
// undecided, and one that does nothing has failed. The check "quiesced" reports the emails, and
// this function what topics and queues still hold.
func (x *variantRun) quiesce(ctx context.Context) error {
	cue(x.cues.loadEnded)
	if err := x.readLateLog(ctx); err != nil {
		return err
	}
	waited := x.awaitIdle(ctx, x.quiesceBound(), x.everything)
	x.stalled = waited.state == stalled
	if x.rested = waited.state == idle; x.rested || ctx.Err() != nil {
		return x.awaitSweeper(ctx)
	}
	_ = x.journal.Note("%s after %s: %s", waited.state, x.quiesceBound(), waited.describe())
	how, now := fmt.Sprintf("nothing has moved for %s", waited.still.Round(time.Second)), x.clock()
	if waited.state == moving {
		how = "the system was still working at the time limit"
	}
	for _, where := range firstKeys(waited.between, maxStalled) {
		text := fmt.Sprintf("with all faults removed every record is consumed and every queue empties within %s; %s, and %s: %s",
			x.quiesceBound(), how, where, waited.between[where])
		if waited.state == moving {
			x.findings.find(verify.Undecided, "comes-to-rest", "", text)
		} else {
			x.findings.miss(MissedLimit{From: now - int64(waited.still), To: now, Invariant: "comes-to-rest", Text: text})
		}
	}
	return nil
}

// save asks the faults for their witnesses and writes everything that is not on
// disk yet.
func (x *variantRun) save(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveBound)
	defer cancel()
	x.enter("evaluate") // the name of this phase in the history; the evaluation comes after save
	var errs []error
	for _, f := range x.runs {
		errs = append(errs, f.Witness(ctx))
		record := f.Record()
		x.noteTimeout(f.Err(), &record)
		x.record(evidence.Record{T: x.clock(), Kind: evidence.KindFault, Fault: &record})
	}
	final, err := x.snapshot(ctx)
	errs = append(errs, err)
	final.Usage = x.usage.last
	x.env.addSettings(&final)
	// The ledger comes after the rest was read: a copy that arrived meanwhile
	// must be in it.
	records, err := x.env.Evidence(ctx)
	errs = append(errs, err)
	for _, r := range records {
		x.record(r)
	}
	if x.env.Counted != nil {
		final.Counted = x.env.Counted()
	}
	x.record(evidence.Record{T: x.clock(), Kind: evidence.KindFinal, Final: &final})
	errs = append(errs, writeQueues(x.dir, final.Queues))
	x.measure()
	x.findings.Warnings = x.states.warnings()
	return errors.Join(append(errs, x.journal.Close())...)
}

// measure adds the load generator's figures. The run is invalid if the generator could not keep
// its schedule.
func (x *variantRun) measure() {
	tally := x.clients.driver.Tally()
	x.findings.Measure("arrivals not made", float64(tally.Planned-tally.Made), "", "customers that the load generator had planned and did not start")
	x.findings.Measure("longest lag behind the schedule", float64(tally.WorstLag)/1e6, "ms", "")
	if short := tally.Shortfall(); short != "" {
		x.findings.find(verify.Invalid, "arrivals", "", "the load generator fell behind; "+short)
	}
}

func (x *variantRun) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveBound)
	defer cancel()
	return x.env.Close(ctx)
}

func (x *variantRun) quiesceBound() time.Duration {
	return cmp.Or(x.setup.Quiesce, time.Minute) + x.setup.relayWait
}

func (x *variantRun) noteError(err error) {
	x.noteTimeout(err, nil)
	err = overdue.Rest(err)
	if err == nil || errors.Is(err, context.Canceled) {
		return
	}
	x.findings.Findings = append(x.findings.Findings, harnessError(err))
}

// broken is the result of a variant that could not be run or evaluated.
func (x *variantRun) broken(ctx context.Context, err error) summary.Scenario {
	if ctx.Err() != nil {
		return x.interrupted()
	}
	return summary.Scenario{Verdict: verify.HarnessError, Findings: append(x.findings.Findings, harnessError(err))}
}

// interrupted is the result of a variant that the user cut short: what it left is
// not whole, and is not evaluated.
func (x *variantRun) interrupted() summary.Scenario {
	return summary.Scenario{Verdict: verify.Undecided, Findings: []verify.Finding{{
		Invariant: "harness", Verdict: verify.Undecided, Text: "the run was interrupted before it could be evaluated",
	}}}
}

// watch reports the variant's status until the returned function is called.
func (x *variantRun) watch() (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(250 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				x.runner.Watch.Status(x.status())
			case <-quit:
				return
			}
		}
	}()
	return func() { close(quit); <-done }
}

func (x *variantRun) status() Status {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := Status{
		Scenario: x.scenario.Name, Policy: x.variant.Name(), Phase: x.phase,
		Bookings:    len(x.plan.Baseline) + len(x.plan.DuringFaults),
		Confirmed:   int(x.clients.confirmed.Load()),
		Pending:     x.pending,
		Still:       x.still,
		Provisional: x.provisional,
	}
	if x.env.Stored != nil {
		s.Stored = x.env.Stored()
	}
	for _, f := range x.runs {
		if name, injected, of, ok := f.Progress(); ok && injected < of {
			s.Fault, s.Injected, s.Injections = name, injected, of
			break
		}
	}
	return s
}

func guard(what string, f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic in %s: %v\n%s", what, p, debug.Stack())
		}
	}()
	return f()
}
