package sending

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	searchFor   = flag.Duration("for", 0, "how long TestSimulate tries new schedules")
	firstSeed   = flag.Int("seed", 0, "the seed of its first schedule; 0: a new one")
	oneSchedule = flag.String("schedule", "", "a schedule as JSON, which it runs instead")
	maxFailures = flag.Int("failures", 1, "it stops after so many failures")
	shrinkFor   = flag.Duration("shrink", 20*sec, "how long it may shrink each of them")
	showGaps    = flag.Bool("show-gaps", false, "it also shrinks and describes the violations that are known gaps")
	_           = flag.Bool("allow-known-rate", false, "deprecated, and without effect: every search allows the known gaps at their recorded rate")
)

// simulation runs schedules, and counts what the properties had to decide.
type simulation struct {
	t         *testing.T
	defaults  defaults
	schedules int
	applied   map[string]int
	withGap   int            // schedules with any known gap
	byGap     map[string]int // schedules, by known gap
	defects   int            // schedules with any other violation
}

func newSimulation(t *testing.T) *simulation {
	return &simulation{t: t, defaults: loadDefaults(t), applied: map[string]int{}, byGap: map[string]int{}}
}

// judge runs a schedule. If its backup was used by failover alone, it runs again without the backup. If a broken process
// is its only trouble, it runs again without that process.
func (sim *simulation) judge(s schedule) *judgement {
	w := run(sim.t, sim.defaults, s)
	var withoutBackup *world
	if len(w.servers[backup].attempts) > 0 && len(s.Choices) == 0 {
		withoutBackup = run(sim.t, sim.defaults, s.withoutBackup())
	}
	j := judge(w, withoutBackup)
	if s.hasThroughputCheck() {
		j.checkThroughput(run(sim.t, sim.defaults, s.withoutBrokenProcess()))
	}
	return j
}

// try judges a schedule, and counts it.
func (sim *simulation) try(s schedule) *judgement {
	j := sim.judge(s)
	sim.schedules++
	if j.defect() != nil {
		sim.defects++
	}
	met := j.gapsMet()
	if len(met) > 0 {
		sim.withGap++
	}
	for _, name := range met {
		sim.byGap[name]++
	}
	for name, n := range j.applied {
		sim.applied[name] += n
	}
	return j
}

// gapsMet returns the names of the run's known gaps.
func (j *judgement) gapsMet() (names []string) {
	for _, v := range j.violations {
		if v.gap != "" && !slices.Contains(names, v.gap) {
			names = append(names, v.gap)
		}
	}
	return names
}

// report shrinks a violation, and describes it with the command that repeats it. A defect never shrinks to a known gap.
func (sim *simulation) report(seed int, j *judgement, v violation) string {
	fails := func(s schedule) bool {
		again := sim.judge(s)
		if again.violationLike(v) == nil {
			return false
		}
		j = again
		return true
	}
	small := shrink(j.schedule, *shrinkFor, fails)
	const repeats = 5
	repeated := 0
	for range repeats {
		if fails(small) {
			repeated++
		}
	}
	return fmt.Sprintf("seed %d: %s\nIt failed again in %d of %d runs. Repeat it with:\n  make simulate SCHEDULE=%s\n",
		seed, j.describe(*j.violationLike(v)), repeated, repeats, forShell(sim.t, small))
}

// forShell returns the JSON of a schedule as one word.
func forShell(t *testing.T, s schedule) string {
	text, err := json.Marshal(s)
	require.NoError(t, err)
	return "'" + strings.ReplaceAll(string(text), "'", `\u0027`) + "'"
}

func TestAPrintedScheduleSurvivesTheShell(t *testing.T) {
	want := schedule{Behaviours: []behaviour{{Reply: "452 4.2.2 The recipient's inbox is full"}}}
	text, err := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+forShell(t, want)).Output()
	require.NoError(t, err)
	var got schedule
	require.NoError(t, json.Unmarshal(text, &got))
	require.Equal(t, want, got)
}

func TestAMistakeInAScheduleIsNotTakenForADefect(t *testing.T) {
	for seed := range 20 {
		for _, s := range schedulesOf(seed) {
			require.NoError(t, s.validate())
		}
	}
	for field, change := range map[string]func(*schedule){
		"Processes": func(s *schedule) { s.Processes = 0 },
		"Policy":    func(s *schedule) { s.Policy = "" },
		"Type":      func(s *schedule) { s.Customers[0].Type = "ticket" },
		"Domains":   func(s *schedule) { s.Customers[0].Domains = 0 },
		"Server":    func(s *schedule) { s.Behaviours = []behaviour{{Server: 2, Action: blocks}} },
		"Action":    func(s *schedule) { s.Behaviours = []behaviour{{Action: "hangs", Stage: atDot}} },
		"Stage":     func(s *schedule) { s.Behaviours = []behaviour{{Action: hangs, Stage: "DOT"}} },
	} {
		s := schedulesOf(1)[0]
		change(&s)
		require.ErrorContains(t, s.validate(), field)
	}
}

func (j *judgement) describe(v violation) string {
	if v.email != nil {
		v.text = v.email.recipient + ": " + v.text
	}
	if v.gap != "" {
		v.text += fmt.Sprintf(" (the known gap %q)", v.gap)
	}
	return fmt.Sprintf("%q is violated: %s\n%s", v.property, v.text, j.timeline(v.email))
}

func (sim *simulation) statistics(took time.Duration) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%d schedules in %s, %.0f a minute\n", sim.schedules, took.Round(sec), float64(sim.schedules)/took.Minutes())
	for _, p := range properties {
		fmt.Fprintf(&out, "%9d cases were judged by %q\n", sim.applied[p], p)
	}
	for _, e := range exemptions {
		fmt.Fprintf(&out, "%9d rightly waited for %s\n", sim.applied[e.name], e.name)
	}
	for _, g := range gaps {
		fmt.Fprintf(&out, "%9d schedules met the known gap %q\n", sim.byGap[g.name], g.name)
	}
	fmt.Fprintf(&out, "%9d schedules had another violation\n", sim.defects)
	return out.String()
}

// TestSimulate is "make simulate". Without flags it runs the first fixed seeds.
func TestSimulate(t *testing.T) {
	sim := newSimulation(t)
	if *oneSchedule != "" {
		sim.runOne(*oneSchedule)
		return
	}
	sim.search(20)
}

func TestLongFixedSeedsTestEachProperty(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	sim := newSimulation(t)
	sim.search(100)
	if t.Failed() {
		return
	}
	for _, p := range properties {
		require.Positive(t, sim.applied[p], "%q had nothing to decide", p)
	}
}

// search tries the schedules of the first seeds, or with -for those of new ones.
func (sim *simulation) search(fixedSeeds int) {
	seed := 1
	more := func() bool { return seed <= fixedSeeds }
	began := time.Now()
	if *searchFor > 0 {
		seed = *firstSeed
		if seed == 0 {
			seed = int(began.Unix()%1e6) * 1000
		}
		more = func() bool { return time.Since(began) < *searchFor }
		fmt.Printf("simulating for %s from seed %d\n", *searchFor, seed)
	}
	for ; more() && sim.defects < *maxFailures; seed++ {
		for _, s := range schedulesOf(seed) {
			sim.announce(seed, sim.try(s))
		}
	}
	fmt.Print(sim.statistics(time.Since(began)))
	sim.checkRate()
}

// announce prints the known gaps of a run, and fails for any other violation.
func (sim *simulation) announce(seed int, j *judgement) {
	for _, v := range j.violations {
		switch {
		case v.gap == "":
		case *showGaps:
			fmt.Println(sim.report(seed, j, v))
		default:
			fmt.Printf("seed %d: the known gap %q: %s\n", seed, v.gap, v.text)
		}
	}
	if v := j.defect(); v != nil {
		fmt.Println(sim.report(seed, j, *v))
		sim.t.Fail()
	}
}

func (sim *simulation) runOne(text string) {
	var s schedule
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	require.NoError(sim.t, decoder.Decode(&s), "the schedule must be the JSON that a failure has printed")
	require.NoError(sim.t, s.validate())
	j := sim.judge(s)
	if len(j.violations) == 0 {
		fmt.Print(j.timeline(nil))
	}
	for _, v := range j.violations {
		fmt.Println(j.describe(v))
	}
	if j.defect() != nil {
		sim.t.Fail()
	}
}
