package sending

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	searchFor      = flag.Duration("for", 0, "how long TestSimulate tries new schedules")
	firstSeed      = flag.Int("seed", 0, "the seed of its first schedule; 0: a new one")
	oneSchedule    = flag.String("schedule", "", "a schedule as JSON, which it runs instead")
	maxFailures    = flag.Int("failures", 1, "it stops after so many failures")
	allowKnownRate = flag.Bool("allow-known-rate", false, "it goes on, and fails only for safety or above the recorded rate of failures")
	shrinkFor      = flag.Duration("shrink", 20*sec, "how long it may shrink each of them")
)

// simulation runs schedules, and counts what the properties had to decide.
type simulation struct {
	t         *testing.T
	defaults  defaults
	schedules int
	failures  int // schedules with a violation
	applied   map[string]int
	violated  map[string]int // schedules, by property
}

func newSimulation(t *testing.T) *simulation {
	return &simulation{t: t, defaults: loadDefaults(t), applied: map[string]int{}, violated: map[string]int{}}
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
	if s.hasBrokenProcess() && s.withoutBrokenProcess().isUntroubled() {
		j.checkThroughput(run(sim.t, sim.defaults, s.withoutBrokenProcess()))
	}
	return j
}

// try judges a schedule, and counts it.
func (sim *simulation) try(s schedule) *judgement {
	j := sim.judge(s)
	sim.schedules++
	if len(j.violations) > 0 {
		sim.failures++
	}
	for _, v := range j.violations {
		sim.violated[v.property]++
	}
	for name, n := range j.applied {
		sim.applied[name] += n
	}
	return j
}

// report shrinks a failure, and describes it with the command that repeats it.
func (sim *simulation) report(seed int, j *judgement) string {
	property := cmp.Or(j.violationOf(safety), &j.violations[0]).property
	fails := func(s schedule) bool {
		again := sim.judge(s)
		if again.violationOf(property) == nil {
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
		seed, j.describe(*j.violationOf(property)), repeated, repeats, forShell(sim.t, small))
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

func (j *judgement) describe(v violation) string {
	if v.email != nil {
		v.text = v.email.recipient + ": " + v.text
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
	for reported := 0; more() && reported < *maxFailures; seed++ {
		for _, s := range schedulesOf(seed) {
			switch j := sim.try(s); {
			case len(j.violations) == 0:
			case *allowKnownRate && j.violationOf(safety) == nil:
				fmt.Printf("seed %d: %q is violated: %s\n", seed, j.violations[0].property, j.violations[0].text)
			default:
				reported++
				fmt.Println(sim.report(seed, j))
				sim.t.Fail()
			}
		}
	}
	fmt.Print(sim.statistics(time.Since(began)))
	if *allowKnownRate {
		sim.checkRate()
	}
}

func (sim *simulation) runOne(text string) {
	var s schedule
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	require.NoError(sim.t, decoder.Decode(&s), "the schedule must be the JSON that a failure has printed")
	j := sim.judge(s)
	if len(j.violations) == 0 {
		fmt.Print(j.timeline(nil))
	}
	for _, v := range j.violations {
		fmt.Println(j.describe(v))
		sim.t.Fail()
	}
}
