package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// What happens to a process at a crash point.
const (
	actKill  = "kill"
	actPause = "pause"
)

// crashes returns the crash table, one scenario per section of the pipeline. At each crash
// point a few customers book. The process that reaches it is killed, or paused until another
// process has taken over.
func crashes(d Draw) []runner.Scenario {
	groups := []struct {
		name, title string
		proves      []string
	}{
		{"booking", "from the booking to Kafka", []string{"A2-03", "A2-04", "A2-05", "A2-08"}},
		{"bridge", "from Kafka to RabbitMQ", []string{"A2-10", "M6-18", "TRAP-M6-7", "TRAP-2-1"}},
		{"worker", "from the delivery to the ack", []string{"AC3", "M6-10", "M6-16", "OB-02", "OB-04", "TRAP-M6-9"}},
		{"session", "inside the SMTP session", []string{"AC3", "M6-16", "OB-02", "OB-04"}},
		{"end", "dead letters, replay and sweeper", []string{"M6-04", "M6-18", "AC7", "TRAP-1-2"}},
		{"campaign", "intake of a campaign", []string{"C-13", "C-14"}},
		{groupRequest, "requests of other services, and their cancellations", []string{"A2-10", "C-09"}},
		{"reconciler", "UNKNOWN emails and the server's log", []string{"OB-07"}},
		{"events", "from the email back to the booking", []string{"A2-14", "C-12"}},
	}
	all := make([]runner.Scenario, 0, len(groups))
	for _, g := range groups {
		points := slices.DeleteFunc(CrashPoints(), func(p CrashPoint) bool { return p.Group != g.name })
		s := crash("crash-"+g.name, g.title, g.proves, points, d.CrashCell)
		s.OnDemand = true
		s.Cost = runner.BaseCost // a few customers for each cell, and then it waits for a lease
		all = append(all, s.With(func(s *runner.Setup) { addCrashGroup(&s.System, g.name) }))
	}
	return all
}

// addCrashGroup switches on the part of the system in which a group of crash points lies.
func addCrashGroup(system *runner.System, group string) {
	system.OwnTemplates = group == groupRequest
	if group == "reconciler" {
		system.ReconcileEvery = 300 * time.Millisecond
		// An abandoned session ends within seconds and is logged immediately. After that, a missing
		// entry proves that the email was not sent.
		system.Env["NOTIFYD_SERVER_SESSION"] = "4s"
		system.Env["NOTIFYD_PROVIDER_PROCESSING"] = "1s"
	}
}

const crashTitle = "killed, or paused past its lease, at every crash point: "

// crash returns the scenario of some points. want chooses their cells; nil: all.
func crash(name, title string, proves []string, points []CrashPoint, want func(policy string, p CrashPoint, act string) bool) runner.Scenario {
	chosen := func(v runner.Variant) (all []*crashCase) {
		for _, p := range points {
			for _, act := range []string{actKill, actPause} {
				isWanted := want == nil || want(v.Policy, p, act)
				if p.under(v.Policy) && isWanted {
					all = append(all, &crashCase{Task: faults.NewTask(), point: p, act: act})
				}
			}
		}
		return all
	}
	variants := []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce(), runner.Idempotent()}
	return runner.Scenario{
		Name:     name,
		Title:    crashTitle + title,
		Proves:   proves,
		Variants: slices.DeleteFunc(variants, func(v runner.Variant) bool { return len(chosen(v)) == 0 }),
		Setup:    func(v runner.Variant, _ uint64) runner.Setup { return crashSetup(chosen(v)) },
		Expect:   80 * time.Second,
	}
}

func crashSetup(cases []*crashCase) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 10, Faults: len(cases)},
		// The crash table states what must become of each email.
		Undelivered:  func(runner.Plan) int { return math.MaxInt32 },
		Checks:       append(runner.EveryEmailWithEarlySweeper(), "cancel-is-honoured"),
		System:       crashSystem(),
		Load:         runner.Load{Baseline: 10, PerSecond: 20},
		Faults:       func(env *runner.Env) []faults.Fault { return crashFaults(env, cases) },
		Quiesce:      90 * time.Second,
		FaultTimeout: 20 * time.Minute,
	}
	for _, c := range cases {
		s.FaultNames = append(s.FaultNames, c.Name())
	}
	return s
}

// crashSample is a line of the table for each kind of process, for every run.
func crashSample() runner.Scenario {
	short := []string{
		"booking.after-commit", "outbox.before-mark@bookingd", "bridge.after-publish", "worker.after-claim",
		"worker.after-250", "dlq.after-publish+refused", "mailevents.after-write",
	}
	points := slices.DeleteFunc(CrashPoints(), func(p CrashPoint) bool { return !slices.Contains(short, p.ID()) })
	s := crash("crash-sample", "one of each kind of process", []string{"AC3", "M6-16", "A2-08", "A2-10"}, points, nil)
	s.Variants = []runner.Variant{runner.AtLeastOnce()}
	s.Expect = 100 * time.Second
	return s
}

func crashSystem() runner.System {
	s := runner.FastSystem()
	s.SendDeadline, s.Lease = crashDeadline, crashLease
	// As in expired-lease: a stopped process keeps its messages, and the
	// sweeper hands its emails to the other one.
	s.SweepEvery, s.SweepGrace = 250*time.Millisecond, 200*time.Millisecond
	s.DLQSyncEvery = time.Second
	s.MailServices, s.BookingServices, s.CrashPoints = 2, 2, true
	s.Env = map[string]string{
		"BOOKINGD_RELAY_SESSION_TIMEOUT": "2s", "BOOKINGD_RELAY_STANDBY": "300ms", "BOOKINGD_RELAY_MAX_REJECTIONS": "1",
		// With a small prefetch, a paused process takes few wake-up messages, so most reach the running one.
		"NOTIFYD_TICKET_CONSUMERS": "3", "NOTIFYD_TICKET_PREFETCH": "1", "NOTIFYD_MARKETING_PREFETCH": "1",
	}
	return s
}

// faultOf is the name of a cell of the table in evidence.
func faultOf(p CrashPoint, act string) string { return crashPrefix + p.ID() + " " + act }

const crashPrefix = "crash "

const (
	// crashBatch is how many customers are sent past a point at a time.
	crashBatch = 6
	// crashBatches limits the batches per crash point. Two processes share the work, so the other one
	// may take a batch.
	crashBatches = 10
	// hitWait is how long a batch may take to reach the point.
	hitWait = 4 * time.Second
	// takeWait limits how long a process stays paused while another one finishes its work.
	takeWait = 20 * time.Second
	// crashIdleTimeout bounds the wait until the system is idle after each fault. What is
	// pending then has until the end of the run.
	crashIdleTimeout = 45 * time.Second
	// crashFind bounds the wait for the state before a fault.
	crashFind = 30 * time.Second
)

// crashRun is what the faults of one variant share. They take place one after another.
type crashRun struct {
	env        *runner.Env
	lastKilled map[string]string // kind of process → the last one that was killed or paused
	latest     *crashCase        // the last one that was injected
}

// hasCrashPoints reports a pipeline whose processes stop at crash points.
func hasCrashPoints(env *runner.Env) bool { return env.System.CrashPoints && env.Parts.Topics != nil }

func crashFaults(env *runner.Env, cases []*crashCase) []faults.Fault {
	r := &crashRun{env: env, lastKilled: map[string]string{}}
	all := make([]faults.Fault, len(cases))
	for i, s := range cases {
		s.run = r
		all[i] = s
	}
	return all
}

// addRules tells the mail server how to answer the customers of each path.
func (r *crashRun) addRules() error {
	for _, rule := range []script.Rule{
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To(pathRefused + "*").Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To(pathReplayed + "*").First(1).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To(pathDiscarded + "*").First(1).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To(pathLater + "*").First(1).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To(pathStolen + "*").First(1).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To(pathOutdated + "*").Rule(),
		smtp.On(smtp.StageStored, smtp.Drop).To(pathLost + "*").First(1).Rule(),
	} {
		if _, err := r.env.Mail.AddRule(rule); err != nil {
			return err
		}
	}
	return nil
}

// crashCase is one cell of the table under one policy: a fault with batches of customers of
// its own.
type crashCase struct {
	*faults.Task
	run   *crashRun
	point CrashPoint
	act   string

	mu         sync.Mutex
	start, end int64
	batches    int
	customers  []runner.Booking // of all batches
	process    string           // the process
	hit        string           // the witness
	paused     time.Duration
	took       bool // all was idle before the process was resumed
	err        error
}

func (s *crashCase) Name() string { return faultOf(s.point, s.act) }

func (s *crashCase) Target() string { return s.point.Process }

func (s *crashCase) Processes() []string { return []string{s.point.Process} }

// Harm is not in the catalogue, because crash points are read from the source of the services.
func (s *crashCase) Harm() evidence.Harm {
	if s.act == actKill {
		return evidence.Breaking(evidence.Killed).Excusing(evidence.OwnExit)
	}
	return evidence.Breaking(evidence.Paused)
}

func (s *crashCase) Available() error {
	if !hasCrashPoints(s.run.env) {
		return errors.New("the target has no crash points, or was built without them")
	}
	return nil
}

// Inject lets the fault take place when the one that was injected before it is over.
func (s *crashCase) Inject(ctx context.Context) error {
	before := s.run.latest
	if before == nil {
		if err := s.run.addRules(); err != nil {
			return err
		}
	}
	s.run.latest = s
	s.Start(ctx, func(ctx context.Context) error {
		if before != nil {
			select {
			case <-before.Done():
			case <-ctx.Done():
			}
		}
		if ctx.Err() == nil {
			s.make(ctx)
		}
		return nil // Witness reports what failed
	})
	return nil
}

// Span is when this fault was in place, within the time of all of them.
func (s *crashCase) Span() (from, to int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start, s.end
}

func (s *crashCase) make(ctx context.Context) {
	s.mu.Lock()
	s.start = evidence.Now()
	s.mu.Unlock()
	err := s.try(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end, s.err = evidence.Now(), err
}

func (s *crashCase) try(ctx context.Context) error {
	r := s.run.env.Rand(s.Name())
	for range crashBatches {
		passage := 1 + r.IntN(s.point.most)
		hit, err := s.runBatch(ctx, s.victim(), passage, s.draw(r))
		if err != nil || hit {
			return err
		}
	}
	return fmt.Errorf("crash point %s not reached in %d batches of %d customers", s.point.ID(), crashBatches, crashBatch)
}

// victim returns the process of that kind that was not the last victim: after a kill the
// other one leads and has the clients.
func (s *crashCase) victim() targets.Process {
	var kind []targets.Process
	for _, p := range s.run.env.Target.Processes() {
		if strings.HasPrefix(p.Name(), s.point.Process+"-") {
			kind = append(kind, p)
		}
	}
	i := slices.IndexFunc(kind, func(p targets.Process) bool { return p.Name() == s.run.lastKilled[s.point.Process] })
	v := kind[(i+1)%len(kind)]
	s.run.lastKilled[s.point.Process] = v.Name()
	return v
}

// runBatch lets a few customers book, and kills or pauses the process at the crash point. It
// returns false when the process did not reach the point.
func (s *crashCase) runBatch(ctx context.Context, victim targets.Process, passage int, customers []runner.Booking) (hit bool, err error) {
	current := &batch{crashCase: s, victim: victim, customers: customers}
	s.mu.Lock()
	s.batches++
	if s.point.Path != pathMalformed && s.point.Path != pathBroken {
		s.customers = append(s.customers, customers...)
	}
	s.mu.Unlock()
	if err := current.before(ctx); err != nil {
		return false, fmt.Errorf("before the process reaches the crash point: %w", err)
	}
	trap, err := s.arm(ctx, victim, passage)
	if err != nil {
		return false, err
	}
	finishedBatch := make(chan error, 1)
	go func() { finishedBatch <- current.past(ctx) }()
	what, err := trap.await(ctx)
	if what != "" {
		current.isCaught.Store(true)
	}
	if err != nil || what == "" {
		trap.disarm()
		return false, errors.Join(err, <-finishedBatch)
	}
	switch s.act {
	case actKill:
		err = s.kill(ctx, victim, trap)
	default:
		err = s.pause(ctx, victim, trap, current)
	}
	if err = errors.Join(err, <-finishedBatch); err != nil {
		return false, err
	}
	s.mu.Lock()
	s.process, s.hit = victim.Name(), what
	s.mu.Unlock()
	return true, s.awaitIdle(ctx, current, crashIdleTimeout)
}

func (s *crashCase) key(b runner.Booking) string {
	if s.point.Path == pathOffer {
		return targets.CampaignKey(s.campaign(), b.Recipient)
	}
	if s.point.Group == groupRequest {
		return targets.Notification{Key: b.ID}.DedupeKey()
	}
	return s.run.env.Target.Key(b.ID, 1)
}

// campaign of this crash point. Each batch brings new recipients.
func (s *crashCase) campaign() string {
	return strings.NewReplacer(" ", "-", "+", "-", ".", "-").Replace(s.Name())
}

// kill starts the process again that died at the point.
func (s *crashCase) kill(ctx context.Context, victim targets.Process, t trap) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restartBound)
	defer cancel()
	if err := t.dead(ctx); err != nil {
		return err
	}
	t.disarm()
	return victim.Restart(ctx)
}

// restartBound is how long a death and a start may take on a busy machine.
const restartBound = time.Minute

// pause keeps the process paused until it has lost what it owned and, where another process
// can finish it, nothing is pending.
func (s *crashCase) pause(ctx context.Context, victim targets.Process, t trap, p *batch) (err error) {
	began := time.Now()
	defer func() {
		if resumeErr := victim.Resume(context.WithoutCancel(ctx)); resumeErr != nil {
			err = errors.Join(err, fmt.Errorf("resuming %s: %w", victim.Name(), resumeErr))
		}
	}()
	if err := t.stopped(ctx); err != nil {
		return err
	}
	// At a crash point of the build the process has paused itself, and this only records the event.
	if err := victim.Pause(ctx); err != nil {
		return fmt.Errorf("pausing %s: %w", victim.Name(), err)
	}
	t.disarm()
	if !sleep.For(ctx, s.point.pauseFor) {
		return ctx.Err()
	}
	took := s.awaitIdle(ctx, p, takeWait-s.point.pauseFor) == nil
	s.mu.Lock()
	s.took, s.paused = took, time.Since(began)
	s.mu.Unlock()
	return ctx.Err()
}

// awaitIdle waits until no email is pending and the batch has reached its final state.
func (s *crashCase) awaitIdle(ctx context.Context, p *batch, bound time.Duration) error {
	why := ""
	wait := overdue.Begin(overdue.Progress)
	for quiet, deadline := 0, time.Now().Add(bound); ; {
		var err error
		if why, err = p.waitsFor(ctx); err != nil {
			why = err.Error() // the database may be unavailable for a moment
		}
		if quiet++; why != "" {
			quiet = 0
		}
		switch {
		case quiet >= runner.IdlePolls:
			return nil
		case time.Now().After(deadline):
			return wait.Missed(fmt.Errorf("not idle %s after the fault: %s", bound, why))
		case !sleep.For(ctx, 100*time.Millisecond):
			return ctx.Err()
		}
	}
}

// Witness says how the process reached the crash point, and compares the reported status of
// each email with its row.
func (s *crashCase) Witness(ctx context.Context) (faults.Witness, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return faults.Witness{}, s.err
	}
	if s.hit == "" {
		return faults.Witness{}, nil
	}
	keys := make([]string, len(s.customers))
	for i, b := range s.customers {
		keys[i] = s.key(b)
	}
	text := fmt.Sprintf("%s; %d batches", s.hit, s.batches)
	if s.act == actPause {
		text += fmt.Sprintf("; %s was paused for %.1f s", s.process, s.paused.Seconds())
		if s.took {
			text += ", and was resumed when another had finished its work"
		}
	}
	return faults.Witness{Text: text, Count: 1, Keys: keys}, s.checkReported(ctx, s.run.env.Parts.Tables.States)
}

// checkReported compares the reported status of each email with its row.
func (s *crashCase) checkReported(ctx context.Context, readStates func(context.Context) (map[string]string, error)) error {
	began, deadline := evidence.Now(), time.Now().Add(runner.ReportBound)
	states, err := readStates(ctx)
	if err != nil {
		return err
	}
	if s.point.Path == pathOffer || s.point.Group == groupRequest {
		return nil // no booking service asked for these
	}
	for _, b := range s.customers {
		key := s.key(b)
		var reported string
		err := infra.Until(ctx, 50*time.Millisecond, func() (_ bool, err error) {
			reported, err = s.run.env.Parts.Customer.ReportedStatus(ctx, b.ID)
			if err == nil && !statusFits(states[key], reported) {
				states, err = readStates(ctx) // the row may have changed since it was read
			}
			return err != nil || statusFits(states[key], reported) || time.Now().After(deadline), err
		})
		if err != nil {
			return err
		}
		text := fmt.Sprintf("its email is %s, and the booking service reports %q", states[key], reported)
		switch {
		case statusFits(states[key], reported):
		case reported == "pending", reported == "failed": // the report of a replay may be late too
			s.run.env.Missed(runner.MissedLimit{From: began, To: evidence.Now(), Invariant: "reported-status-is-true", Key: key, Text: text})
		default:
			s.run.env.Findings.Breach("reported-status-is-true", key, text)
		}
	}
	return nil
}

// statusFits reports whether an email in that state may have this reported status.
func statusFits(state, reported string) bool {
	switch state {
	case "sent":
		return reported == "sent" || reported == "too-late"
	case "cancelled":
		return reported == "cancelled"
	case "dead", "expired":
		return reported == "failed"
	case "unknown":
		return reported == "pending" || reported == "failed"
	}
	return reported == "pending" || reported == ""
}
