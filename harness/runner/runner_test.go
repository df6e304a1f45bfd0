package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
	"mailproof/reports"
)

// fakeLauncher opens environments in memory: a target that settles each email after a
// while, beside a server that is a slice of attempts.
type fakeLauncher struct {
	clock  func() int64
	settle time.Duration     // from the confirmation to the copy; 0: never
	adjust func(*fakeTarget) // before it is used
	mu     sync.Mutex
	opened []*fakeTarget            // one per variant
	failed error                    // of Open
	unrest func() map[string]string // between the parts
	seen   *beginnings              // may be nil
}

func (l *fakeLauncher) Versions() infra.Versions {
	return infra.Versions{Postgres: "15.0", RabbitMQ: "3.10", Kafka: "4.3"}
}

func (l *fakeLauncher) Open(_ context.Context, spec EnvSpec) (*Env, error) {
	if l.failed != nil {
		return nil, l.failed
	}
	t := &fakeTarget{clock: l.clock, settle: l.settle, mails: map[string]*fakeMail{}}
	if l.adjust != nil {
		l.adjust(t)
	}
	l.mu.Lock()
	l.opened = append(l.opened, t)
	l.mu.Unlock()
	env := &Env{
		EnvSpec: spec, Target: t, Attempts: t.kept, Stored: t.kept,
		Evidence: func(context.Context) ([]evidence.Record, error) { return t.ledger(), nil },
		Close:    func(context.Context) error { t.closed = true; l.seen.end(spec.Scenario); return nil },
	}
	l.seen.begin(spec.Scenario)
	if l.unrest != nil {
		env.InTransit = func(context.Context) (map[string]string, error) { return l.unrest(), nil }
	}
	return env, nil
}

type fakeMail struct {
	booking, recipient string
	at                 int64
}

type fakeTarget struct {
	clock  func() int64
	settle time.Duration
	// unsure makes the first answer for each booking unknown.
	unsure bool
	// slow is how long each answer takes.
	slow time.Duration
	// twice makes the mail server keep a second copy of the first email.
	twice bool
	// reason of an email that waits; it may change with each call.
	reason func(booking string) string
	closed bool

	mu    sync.Mutex
	mails map[string]*fakeMail
	order []string
}

func (*fakeTarget) Name() string                  { return "fake" }
func (*fakeTarget) Processes() []targets.Process  { return nil }
func (*fakeTarget) Databases() []targets.Database { return nil }
func (*fakeTarget) Stop(context.Context) error    { return nil }

func (*fakeTarget) Cancel(context.Context, string) evidence.OpOutcome { return evidence.OpFail }

func (*fakeTarget) Key(booking string, _ int) string { return "ticket:" + booking }

func (t *fakeTarget) Confirm(ctx context.Context, booking, recipient string) evidence.OpOutcome {
	sleep.For(ctx, t.slow)
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, again := t.mails[booking]; again {
		return evidence.OpOK
	}
	t.mails[booking] = &fakeMail{booking: booking, recipient: recipient, at: t.clock()}
	t.order = append(t.order, booking)
	if t.unsure {
		return evidence.OpUnknown
	}
	return evidence.OpOK
}

func (t *fakeTarget) settled(m *fakeMail) bool {
	return t.settle > 0 && t.clock() >= m.at+int64(t.settle)
}

func (t *fakeTarget) Pending(context.Context) (map[string]string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	waiting := map[string]string{}
	for _, m := range t.mails {
		if t.settled(m) {
			continue
		}
		waiting[t.Key(m.booking, 1)] = t.why(m.booking)
	}
	return waiting, nil
}

func (t *fakeTarget) why(booking string) string {
	if t.reason != nil {
		return t.reason(booking)
	}
	return "PENDING, no message of it is anywhere"
}

func (t *fakeTarget) kept() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for _, m := range t.mails {
		if t.settled(m) {
			n++
		}
	}
	return n
}

func (t *fakeTarget) ledger() []evidence.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	var records []evidence.Record
	for i, booking := range t.order {
		m := t.mails[booking]
		if !t.settled(m) {
			continue
		}
		at := m.at + int64(t.settle)
		records = append(records, evidence.Record{T: at, Kind: evidence.KindAttempt, Attempt: &evidence.Attempt{
			ID: int64(len(records) + 1), Transport: "smtp", Subject: "about " + booking, Client: "fake", Key: t.Key(booking, 1), MessageID: "<" + booking + "@x>",
			Recipient: m.recipient, From: at - 1, DotAt: at, To: at, Stage: "replied", Stored: true, ReplyWritten: true, Reply: "250 ok",
		}})
		if t.twice && i == 0 {
			second := *records[0].Attempt
			second.ID, second.From, second.DotAt, second.To = 2, at+1, at+2, at+2
			records = append(records, evidence.Record{T: at + 2, Kind: evidence.KindAttempt, Attempt: &second})
		}
	}
	return records
}

func (t *fakeTarget) Final(context.Context) (evidence.Final, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var f evidence.Final
	for _, m := range t.mails {
		state := "sent"
		if !t.settled(m) {
			state = "pending"
		}
		if !t.settled(m) {
			if f.Pending == nil {
				f.Pending = map[string]string{}
			}
			f.Pending[t.Key(m.booking, 1)] = t.why(m.booking)
		}
		f.Rows = append(f.Rows, evidence.MailState{Key: t.Key(m.booking, 1), Booking: m.booking, Recipient: m.recipient, State: state})
	}
	return f, nil
}

// fakeFault records its life in a log that several may share.
type fakeFault struct {
	name  string
	log   *callLog
	panic string // "inject", "heal", "witness"
	away  error  // of Available
	n     int
}

type callLog struct {
	mu    sync.Mutex
	calls []string
}

func (l *callLog) add(call string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(l.calls, call)
}

func (f *fakeFault) Name() string     { return f.name }
func (f *fakeFault) Target() string   { return "fake part" }
func (f *fakeFault) Available() error { return f.away }

func (f *fakeFault) call(what string) {
	f.log.add(what + " " + f.name)
	if f.panic == what {
		panic("planted in " + what)
	}
}

func (f *fakeFault) Inject(context.Context) error { f.call("inject"); f.n++; return nil }
func (f *fakeFault) Remove(context.Context) error { f.call("heal"); return nil }

func (f *fakeFault) Witness(context.Context) (faults.Witness, error) {
	f.call("witness")
	if f.n == 0 {
		return faults.Witness{}, nil
	}
	return faults.Witness{Text: "seen from the mail server", Count: f.n}, nil
}

type quietWatcher struct{}

func (quietWatcher) Begin(int, int, Scenario, Variant) {}
func (quietWatcher) Status(Status)                     {}
func (quietWatcher) Done(summary.Scenario)             {}

// small is a scenario that takes seconds of the fake clock.
func small(fs ...faults.Fault) Scenario {
	return scenarioOf(Setup{
		Minimums: evidence.Minimums{Confirmed: 20, Faults: len(fs)},
		Checks:   []string{"nothing-lost", "duplicates-explained", "quiesced"},
		System:   FastSystem(),
		Load:     Load{Baseline: 5, Bookings: 20, PerSecond: 50},
		Faults:   func(*Env) []faults.Fault { return fs },
	})
}

func scenarioOf(setup Setup) Scenario {
	return Scenario{Name: "test", Title: "a test", Variants: []Variant{AtLeastOnce()}, Setup: func(Variant, uint64) Setup { return setup }}
}

// inBubble runs the scenario on a fake clock. change may alter the runner.
func inBubble(t *testing.T, launcher *fakeLauncher, s Scenario, change func(*Runner)) (sum summary.Run, dir string) {
	t.Helper()
	dir = t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		clock := func() int64 { return int64(time.Since(began)) + 1_000_000 }
		launcher.clock = clock
		r := Runner{
			Launcher: launcher, Dir: dir, Seed: 7, Clock: clock, Watch: quietWatcher{},
			Again: func(cells ...string) string { return fmt.Sprintf("mailproof chaos --scenario %v --seed 7", cells) },
		}
		if change != nil {
			change(&r)
		}
		sum, _ = r.Run(t.Context(), []Scenario{s})
	})
	return sum, dir
}

// evaluateAgain evaluates a saved run from its evidence.
func evaluateAgain(dir string) (summary.Run, error) {
	sum, err := summary.Read(dir)
	if err != nil {
		return sum, err
	}
	err = Evaluator{}.EvaluateRun(dir, &sum)
	return sum, err
}

func loadVariant(t *testing.T, dir string) *evidence.History {
	t.Helper()
	h, err := evidence.Load(filepath.Join(dir, "test-at-least-once", evidence.FileName))
	require.NoError(t, err)
	return h
}

func only(t *testing.T, sum summary.Run) summary.Scenario {
	t.Helper()
	require.Len(t, sum.Scenarios, 1)
	return sum.Scenarios[0]
}

func findings(sc summary.Scenario, v verify.Verdict) []string {
	var all []string
	for _, f := range sc.Findings {
		if f.Verdict == v {
			all = append(all, f.Invariant+" "+f.Key+": "+f.Text)
		}
	}
	return all
}

func TestGreenRunGoesThroughEveryPhaseInOrder(t *testing.T) {
	log := &callLog{}
	launcher := &fakeLauncher{settle: 100 * time.Millisecond}
	sum, dir := inBubble(t, launcher, small(&fakeFault{name: "a", log: log}, &fakeFault{name: "b", log: log}), nil)

	sc := only(t, sum)
	require.Equal(t, verify.Pass, sum.Verdict, "%v", sc.Findings)
	require.Equal(t, 25, sc.Counts.Confirmed)
	require.Equal(t, 25, sc.Counts.Delivered)
	require.Equal(t, []string{"inject a", "inject b", "heal b", "heal a", "witness a", "witness b"}, log.calls)
	h := loadVariant(t, dir)
	var phases []string
	for _, p := range h.Phases {
		phases = append(phases, p.Name)
	}
	require.Equal(t, []string{"start", "baseline", "faults", "heal", "quiesce", "evaluate"}, phases)
	require.Len(t, h.Faults, 2)
	require.True(t, launcher.opened[0].closed)
	require.Contains(t, sc.Command, "--seed 7")
	require.Contains(t, sc.Command, "test/at-least-once")
}

// A generator that ran out of clients measured itself.
func TestArrivalsThatWereNotMadeMakeTheRunInvalid(t *testing.T) {
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, adjust: func(f *fakeTarget) { f.slow = 4 * time.Second }}
	s := small()
	s = s.With(func(s *Setup) {
		s.Load = Load{Bookings: 600, PerSecond: 2000}
	})
	sum, _ := inBubble(t, launcher, s, nil)
	sc := only(t, sum)
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.Equal(t, 512, sc.Counts.Confirmed)
	require.Contains(t, strings.Join(findings(sc, verify.Invalid), "\n"),
		"arrivals : the load generator fell behind; 88 of 600 customers were skipped: all 512 clients were busy")
}

func TestUnknownOutcomeIsRepeatedWithTheSameBooking(t *testing.T) {
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, adjust: func(f *fakeTarget) { f.unsure = true }}
	sum, dir := inBubble(t, launcher, small(), nil)
	require.Equal(t, 25, only(t, sum).Counts.Confirmed)
	h := loadVariant(t, dir)
	require.Len(t, h.Ops, 50)
	attempts := map[string][]evidence.OpOutcome{}
	intended := map[string]int64{}
	for _, op := range h.Ops {
		if first, seen := intended[op.Booking]; seen {
			require.Equal(t, first, op.Intended, "a repeated operation keeps its intended time")
		}
		intended[op.Booking] = op.Intended
		attempts[op.Booking] = append(attempts[op.Booking], op.Outcome)
	}
	for booking, outcomes := range attempts {
		require.Equal(t, []evidence.OpOutcome{evidence.OpUnknown, evidence.OpOK}, outcomes, booking)
	}
}

func TestDisabledFaultMakesTheRunInvalid(t *testing.T) {
	log := &callLog{}
	sum, _ := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond}, small(&fakeFault{name: "a", log: log}),
		func(r *Runner) { r.DisabledFaults = []string{"a"} })
	sc := only(t, sum)
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.NotEmpty(t, findings(sc, verify.Invalid))
	require.Equal(t, []string{"witness a"}, log.calls, "an disabledFault fault is only asked for its witness")
	require.Equal(t, 25, sc.Counts.Delivered, "the system itself worked")
}

func TestNoTrafficIsInvalid(t *testing.T) {
	sum, dir := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond}, small(&fakeFault{name: "a", log: &callLog{}}),
		func(r *Runner) { r.NoTraffic = true })
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.Empty(t, loadVariant(t, dir).Ops)
}

func TestFaultThatIsNotAvailableIsSkippedAndMissesTheMinimum(t *testing.T) {
	log := &callLog{}
	sum, dir := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond},
		small(&fakeFault{name: "a", log: log, away: errors.New("no such part here")}), nil)
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.Empty(t, log.calls)
	f := loadVariant(t, dir).Faults[0]
	require.Equal(t, evidence.Skipped, f.Outcome)
	require.Equal(t, "no such part here", f.Reason)
}

// The canary: a defect that a harness must never miss.
func TestCanaryDuplicateIsRed(t *testing.T) {
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, adjust: func(f *fakeTarget) { f.twice = true }}
	sum, _ := inBubble(t, launcher, small(), nil)
	require.Equal(t, verify.Fail, sum.Verdict)
	all := findings(only(t, sum), verify.Fail)
	require.NotEmpty(t, all)
	require.Contains(t, all[0], "duplicates-explained ticket:")
	require.NotEmpty(t, only(t, sum).Findings[0].Timeline, "a finding tells the email's timeline")
}

func TestStalledSystemFailsWithTheReasonOfEachMail(t *testing.T) {
	sum, dir := inBubble(t, &fakeLauncher{settle: 0}, small(), nil)
	sc := only(t, sum)
	require.Equal(t, verify.Fail, sum.Verdict)
	all := findings(sc, verify.Fail)
	require.NotEmpty(t, all)
	require.Contains(t, all[0], "PENDING, no message of it is anywhere")
	h := loadVariant(t, dir)
	require.Len(t, h.Final.Pending, 25)
	for _, m := range h.Ops {
		require.NotEmpty(t, h.Final.Pending[m.Key])
	}
}

func TestQueueThatNeverEmptiesFails(t *testing.T) {
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, unrest: func() map[string]string {
		return map[string]string{"queue q.notify.retry.1s": "1 message, 0 ready, 0 unacked"}
	}}
	sum, _ := inBubble(t, launcher, small(), nil)
	require.Equal(t, verify.Fail, sum.Verdict)
	require.Contains(t, findings(only(t, sum), verify.Fail)[0], "queue q.notify.retry.1s: 1 message")
}

func TestSystemStillMovingAtTheBoundIsUnknown(t *testing.T) {
	n := 0
	states := []string{"SENDING", "FAILED, due soon"}
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, unrest: func() map[string]string {
		n++
		return map[string]string{"queue q": states[n%2]}
	}}
	sum, _ := inBubble(t, launcher, small(), nil)
	require.Equal(t, verify.Undecided, sum.Verdict)
	require.Contains(t, findings(only(t, sum), verify.Undecided)[0], "still working")
}

func TestCountdownIsNoSignOfLife(t *testing.T) {
	n := 0
	launcher := &fakeLauncher{settle: 100 * time.Millisecond, unrest: func() map[string]string {
		n++
		return map[string]string{"queue q": fmt.Sprintf("1 message for %d s", n)}
	}}
	sum, _ := inBubble(t, launcher, small(), nil)
	require.Equal(t, verify.Fail, sum.Verdict)
}

func TestPanicInAFaultIsTheHarnessesFault(t *testing.T) {
	for _, where := range []string{"inject", "heal", "witness"} {
		t.Run(where, func(t *testing.T) {
			log := &callLog{}
			other := &fakeFault{name: "other", log: log}
			sum, dir := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond},
				small(other, &fakeFault{name: "bad", log: log, panic: where}), nil)
			require.Equal(t, verify.HarnessError, sum.Verdict)
			require.Contains(t, findings(only(t, sum), verify.HarnessError)[0], "planted in "+where)
			require.Equal(t, 1, count(log.calls, "heal other"), "the other fault is healed, once: %v", log.calls)
			require.Equal(t, 1, count(log.calls, "heal bad"), "a fault that broke is healed, once: %v", log.calls)
			require.NotNil(t, loadVariant(t, dir).Final, "the evidence is saved all the same")
		})
	}
}

func count(list []string, s string) int {
	n := 0
	for _, l := range list {
		if l == s {
			n++
		}
	}
	return n
}

func TestServersThatDoNotStartAreAHarnessError(t *testing.T) {
	sum, _ := inBubble(t, &fakeLauncher{failed: errors.New("no database")}, small(), nil)
	require.Equal(t, verify.HarnessError, sum.Verdict)
	require.Contains(t, findings(only(t, sum), verify.HarnessError)[0], "no database")
}

func TestEvidenceIsOnDiskBeforeItIsEvaluated(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		clock := func() int64 { return int64(time.Since(began)) + 1_000_000 }
		launcher := &fakeLauncher{settle: 100 * time.Millisecond, clock: clock}
		x := &variantRun{
			runner:   &Runner{Launcher: launcher, Dir: dir, Seed: 7, Clock: clock, Watch: quietWatcher{}, Again: func(...string) string { return "" }},
			scenario: small(), setup: small().Sample(), variant: AtLeastOnce(), clock: clock, dir: filepath.Join(dir, "variant"), plan: mustPlan(t, 7, "test", small().Sample().Load),
		}
		require.NoError(t, x.open(t.Context()))
		require.NoError(t, x.phases(t.Context()))
		require.NoError(t, x.save(t.Context()))
		require.NoError(t, x.findings.save(x.dir))
		// Nothing is evaluated yet: the evaluation finds all it needs in the folder.
		require.NoError(t, os.Chmod(x.dir, 0o500))
		result, err := Evaluator{}.evaluate(x.dir)
		require.NoError(t, err)
		require.Equal(t, verify.Pass, result.Verdict, "%v", result.Findings)
		require.NoError(t, os.Chmod(x.dir, 0o700))
	})
}

func TestJudgingAgainGivesTheSameVerdict(t *testing.T) {
	for name, launcher := range map[string]*fakeLauncher{
		"green":   {settle: 100 * time.Millisecond},
		"stalled": {settle: 0},
	} {
		t.Run(name, func(t *testing.T) {
			sum, dir := inBubble(t, launcher, small(&fakeFault{name: "a", log: &callLog{}}), nil)
			require.NoError(t, reports.Write(dir, sum))
			again, err := evaluateAgain(dir)
			require.NoError(t, err)
			require.Equal(t, sum.Verdict, again.Verdict)
			require.Equal(t, sum.Scenarios[0].Findings, again.Scenarios[0].Findings)
			require.Equal(t, sum.Scenarios[0].Counts, again.Scenarios[0].Counts)
			require.Equal(t, sum.Scenarios[0].Command, again.Scenarios[0].Command)
		})
	}
}

// editSummary changes the summary of the run that a history belongs to.
func editSummary(change func(*summary.Run)) func(t *testing.T, history string) {
	return func(t *testing.T, history string) {
		dir := filepath.Dir(filepath.Dir(history))
		sum, err := summary.Read(dir)
		require.NoError(t, err)
		change(&sum)
		require.NoError(t, reports.Write(dir, sum))
	}
}

// Each of these was green once: the verdict of the first evaluation was kept, or
// what is left of the history does not contradict itself.
func TestJudgingAgainIsNotGreenOnOtherEvidence(t *testing.T) {
	dropFirst := func(kind string) func(t *testing.T, path string) {
		return func(t *testing.T, path string) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			lines := strings.SplitAfter(string(text), "\n")
			i := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, `"kind":"`+kind+`"`) })
			require.NotEqual(t, -1, i)
			require.NoError(t, os.WriteFile(path, []byte(strings.Join(slices.Delete(lines, i, i+1), "")), 0o600))
		}
	}
	for name, damage := range map[string]func(t *testing.T, path string){
		"history gone":  func(t *testing.T, path string) { require.NoError(t, os.Remove(path)) },
		"folder gone":   func(t *testing.T, path string) { require.NoError(t, os.RemoveAll(filepath.Dir(path))) },
		"a phase gone":  dropFirst("phase"),
		"history empty": func(t *testing.T, path string) { require.NoError(t, os.Truncate(path, 0)) },
		"runner's findings taken out": func(t *testing.T, path string) {
			require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "runner.json"), []byte("{}\n"), 0o600))
		},
		"summary without its checksums":         editSummary(func(s *summary.Run) { s.Scenarios[0].Evidence, s.Scenarios[0].Runner = "", "" }),
		"summary without the runner's checksum": editSummary(func(s *summary.Run) { s.Scenarios[0].Runner = "" }),
		"variant taken out of the summary":      editSummary(func(s *summary.Run) { s.Scenarios = nil }),
		"variant called skipped": func(t *testing.T, path string) {
			editSummary(func(s *summary.Run) { s.Scenarios[0].Verdict = verify.SkippedRun })(t, path)
			require.NoError(t, os.RemoveAll(filepath.Dir(path)))
		},
		"runner's findings gone": func(t *testing.T, path string) { // as an interrupted run leaves it
			require.NoError(t, os.Remove(filepath.Join(filepath.Dir(path), "runner.json")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			sum, dir := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond}, small(&fakeFault{name: "a", log: &callLog{}}), nil)
			require.Equal(t, verify.Pass, sum.Verdict)
			require.NoError(t, reports.Write(dir, sum))
			damage(t, filepath.Join(dir, sum.Scenarios[0].Dir, evidence.FileName))
			for range 2 { // the first evaluation must not whitewash the second
				again, err := evaluateAgain(dir)
				require.NoError(t, err)
				require.Equal(t, verify.HarnessError, again.Verdict)
				require.NotEmpty(t, findings(only(t, again), verify.HarnessError))
				require.Len(t, slices.Compact(findings(only(t, again), verify.HarnessError)), len(findings(only(t, again), verify.HarnessError)), "told once")
				require.NoError(t, reports.Write(dir, again))
			}
		})
	}
}

// beginnings notes which variants have their servers at the same time.
type beginnings struct {
	mu      sync.Mutex
	running []string
	beside  map[string][]string // name → all that ran while it did
	all     []string            // in the order in which they began
}

func (b *beginnings) begin(name string) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, other := range b.running {
		b.beside[name] = append(b.beside[name], other)
		b.beside[other] = append(b.beside[other], name)
	}
	b.running, b.all = append(b.running, name), append(b.all, name)
}

func (b *beginnings) end(name string) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = slices.DeleteFunc(b.running, func(other string) bool { return other == name })
}

// runAll runs the scenarios on a fake clock, two side by side.
func runAll(t *testing.T, dir string, change func(*Runner), chosen ...Scenario) (sum summary.Run, seen *beginnings) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		clock := func() int64 { return int64(time.Since(began)) + 1_000_000 }
		seen = &beginnings{beside: map[string][]string{}}
		r := Runner{
			Launcher: &fakeLauncher{settle: 100 * time.Millisecond, clock: clock, seen: seen}, Dir: dir, Seed: 7, Clock: clock, Watch: quietWatcher{},
			Again: func(...string) string { return "" }, Queue: queue.New(queue.Capacity{Jobs: 2}),
		}
		if change != nil {
			change(&r)
		}
		var err error
		sum, err = r.Run(t.Context(), chosen)
		require.NoError(t, err)
	})
	return sum, seen
}

// named is a scenario that takes about as long as its bookings do, 50 a second.
func named(name string, bookings int) Scenario {
	s := small()
	s.Name = name
	s = s.With(func(s *Setup) {
		s.Load.Bookings, s.Minimums.Confirmed = bookings, bookings
	})
	s.Expect = time.Duration(bookings) * 20 * time.Millisecond
	return s
}

func TestVariantsRunInParallelAsFarAsThatChangesNoVerdict(t *testing.T) {
	waits, measures, breaks, breaksToo := named("waits", 2000), named("measures", 20), named("breaks", 20), named("breaks too", 20)
	waits.Waits, measures.Alone = true, true
	breaks.Exclusive, breaksToo.Exclusive = true, true
	chosen := []Scenario{breaks, measures, named("first", 20), waits, named("second", 40), named("third", 200), breaksToo}
	sum, seen := runAll(t, t.TempDir(), nil, chosen...)
	require.Equal(t, verify.Pass, sum.Verdict, "%v", sum.Scenarios)
	for i, s := range chosen {
		require.Equal(t, s.Name, sum.Scenarios[i].Name, "listed in its place")
	}
	require.Equal(t, []string{"waits"}, seen.beside["measures"])
	require.Empty(t, seen.beside["breaks"])
	require.Empty(t, seen.beside["breaks too"])
	require.ElementsMatch(t, []string{"waits", "first", "second"}, seen.beside["third"], "the longest begins, the others run beside it in turn")
	require.ElementsMatch(t, []string{"waits", "third"}, seen.beside["first"], "two at a time")
}

func TestABusyMachineRunsOneVariantAfterTheOther(t *testing.T) {
	busy := func(ctx context.Context) bool { return !sleep.For(ctx, time.Second) }
	sum, seen := runAll(t, t.TempDir(), func(r *Runner) { r.Queue = queue.New(queue.Capacity{Jobs: 2, HasRoom: busy}) }, named("first", 20), named("second", 40), named("third", 200))
	require.Equal(t, verify.Pass, sum.Verdict, "%v", sum.Scenarios)
	require.Empty(t, seen.beside)
}

func TestAResumedRunKeepsWhatWasFinishedAndRunsTheRest(t *testing.T) {
	dir := t.TempDir()
	chosen := []Scenario{named("first", 20), named("second", 20), named("third", 20)}
	// The run is killed when its first variant has ended: what was saved last counts.
	var saved []summary.Run
	whole, _ := runAll(t, dir, func(r *Runner) {
		r.Queue = nil
		r.Save = func(s summary.Run) { saved = append(saved, s) }
	}, chosen...)
	require.Equal(t, []int{3, 2, 1, 0}, []int{saved[0].Left, saved[1].Left, saved[2].Left, saved[3].Left})
	require.Equal(t, verify.Undecided, saved[1].Verdict)
	require.NoError(t, reports.Write(dir, saved[1]))

	earlier, err := Evaluator{}.Resume(dir, chosen)
	require.NoError(t, err)
	require.NoDirExists(t, filepath.Join(dir, "second-resend"), "what was not finished is run anew")
	resumed, seen := runAll(t, dir, func(r *Runner) { r.Earlier = earlier }, chosen...)
	require.Equal(t, verify.Pass, resumed.Verdict)
	require.Zero(t, resumed.Left)
	require.Len(t, resumed.Scenarios, 3)
	require.ElementsMatch(t, []string{"second", "third"}, seen.all)
	require.Equal(t, whole.Scenarios[0].Evidence, resumed.Scenarios[0].Evidence)
	require.Greater(t, resumed.Seconds, saved[1].Seconds, "its time is that of all its parts")
}

func TestAResumedRunDoesNotKeepAVerdictWithoutItsEvidence(t *testing.T) {
	dir := t.TempDir()
	chosen := []Scenario{named("first", 20), named("second", 20)}
	var saved []summary.Run
	runAll(t, dir, func(r *Runner) { r.Save = func(s summary.Run) { saved = append(saved, s) } }, chosen...)
	require.NoError(t, reports.Write(dir, saved[1]))
	require.NoError(t, os.Remove(filepath.Join(dir, saved[1].Scenarios[0].Dir, evidence.FileName)))
	earlier, err := Evaluator{}.Resume(dir, chosen)
	require.NoError(t, err)
	resumed, _ := runAll(t, dir, func(r *Runner) { r.Earlier = earlier }, chosen...)
	require.Equal(t, verify.HarnessError, resumed.Verdict)
}

func TestAnInterruptEndsAllVariantsThatRun(t *testing.T) {
	dir, log := t.TempDir(), &callLog{}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		clock := func() int64 { return int64(time.Since(began)) + 1_000_000 }
		launcher := &fakeLauncher{settle: 100 * time.Millisecond, clock: clock}
		ctx, cancel := context.WithCancelCause(t.Context())
		stop := errors.New("Ctrl-C")
		time.AfterFunc(5*time.Second, func() { cancel(stop) }) // in the faults phase
		long, first, never := small(&fakeFault{name: "a", log: log}), small(), small()
		long.Name, first.Name, never.Name = "long", "first", "never"
		long = long.With(func(s *Setup) { s.Load.PerSecond = 1 })
		first = first.With(func(s *Setup) { s.Load.PerSecond = 1 })
		r := Runner{
			Launcher: launcher, Dir: dir, Seed: 7, Clock: clock, Watch: quietWatcher{},
			Again: func(...string) string { return "" }, Queue: queue.New(queue.Capacity{Jobs: 2}),
		}
		sum, err := r.Run(ctx, []Scenario{long, first, never})
		require.ErrorIs(t, err, stop)
		require.Equal(t, verify.Undecided, sum.Verdict)
		require.Len(t, sum.Scenarios, 2, "no further variant is begun")
		require.Equal(t, 3, sum.Left, "each of them is left to be run")
		for _, bench := range launcher.opened {
			require.True(t, bench.closed)
		}
		require.Equal(t, []string{"inject a", "heal a"}, log.calls)
	})
}

// Over HTTP one limit covers the whole request, so the reply has none of its own.
func TestHistorySaysHowLongTheSenderWaitsForAReply(t *testing.T) {
	t.Parallel()
	for want, v := range map[string]Variant{"2s": {}, "0s": {HTTP: true}} {
		x := &variantRun{runner: &Runner{}, setup: Setup{System: FastSystem()}, variant: v}
		require.Equal(t, want, x.meta().Params[evidence.ParamReplyDeadline])
	}
}
