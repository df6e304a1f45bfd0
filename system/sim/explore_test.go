package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// The flags of "make simulate-crashes".
var (
	exploreFor  = flag.Duration("for", 0, "explore random schedules for so long")
	exploreSeed = flag.Uint64("seed", 1, "the seed of those schedules")
	replayed    = flag.String("schedule", "", "run only this schedule, as a failure prints it")
	summaryFile = flag.String("summary", "", "also write the summary to this file")
)

var kinds = []kind{goesOn, refused, pauses, panics, sessionCut, loses, rejected, notAllowed, slow, outage, failsOn, dies, replyLost}

var anySchedule = rapid.Custom(func(t *rapid.T) schedule {
	s := schedule{
		Policy:    rapid.SampledFrom(policies).Draw(t, "policy"),
		Customers: rapid.SliceOfN(rapid.StringOfN(rapid.SampledFrom([]rune("cxcqrzy")), 1, 4, -1), 1, 3).Draw(t, "customers"),
		Together:  rapid.SampledFrom([]int{0, 0, 1, 3}).Draw(t, "together"),
	}
	s.Faults = rapid.SliceOfN(anyFault(len(s.Customers)), 0, 8).Draw(t, "faults")
	return s
})

// Half of the faults are kills or lost replies. Half come early, because an email without trouble has only six steps.
var (
	anyKind = rapid.OneOf(rapid.SampledFrom([]kind{dies, replyLost}), rapid.SampledFrom(kinds))
	anyStep = rapid.OneOf(rapid.IntRange(0, 6), rapid.IntRange(0, 20))
	anyone  = rapid.SampledFrom([]string{"0", "bridge", "0", "1", "2", "announcer", "sweeper"})
)

func anyFault(customers int) *rapid.Generator[fault] {
	return rapid.Custom(func(t *rapid.T) fault {
		who := anyone.Draw(t, "who")
		if customer, err := strconv.Atoi(who); err == nil {
			who = strconv.Itoa(customer % customers)
		}
		return fault{Who: who, Step: anyStep.Draw(t, "step"), Kind: anyKind.Draw(t, "kind")}
	})
}

// exploration counts the schedules that have passed, and keeps the last that has failed: rapid ends with the smallest.
type exploration struct {
	schedules, kills, lostReplies, overtakings int

	failed schedule
	result result
}

func (e *exploration) property(t *testing.T) func(*rapid.T) {
	return func(rt *rapid.T) {
		s := anySchedule.Draw(rt, "schedule")
		res := simulate(t, s)
		if res.wrong != "" {
			e.failed, e.result = s, res
			rt.Log(report(s, res, wholeTimeline))
			kind, _, _ := strings.Cut(res.wrong, ":") // rapid keeps to one text while it shrinks
			rt.Fatal(kind)
		}
		if isShrinking := e.result.wrong != ""; !isShrinking {
			e.count(res.reached)
		}
	}
}

func (e *exploration) count(r reached) {
	e.schedules++
	if r.kill {
		e.kills++
	}
	if r.lostReply {
		e.lostReplies++
	}
	if r.overtaking {
		e.overtakings++
	}
}

// TestSeveralCustomers is also "make simulate-crashes".
func TestSeveralCustomers(t *testing.T) {
	switch {
	case *replayed != "":
		replay(t, *replayed)
	case *exploreFor > 0:
		explore(t)
	default:
		rapid.Check(t, new(exploration).property(t))
	}
}

func explore(t *testing.T) {
	fmt.Printf("simulating crashes for %s with seed %d: the real bridge and workers, with simulated servers and time\n", *exploreFor, *exploreSeed)
	for name, value := range map[string]string{"rapid.checks": "200", "rapid.shrinktime": "10s", "rapid.nofailfile": "true"} {
		require.NoError(t, flag.Set(name, value))
	}
	var e exploration
	checker := &silent{T: t}
	seeds := rand.New(rand.NewPCG(*exploreSeed, 0))
	for began := time.Now(); !checker.Failed() && (e.schedules == 0 || time.Since(began) < *exploreFor); {
		require.NoError(t, flag.Set("rapid.seed", strconv.FormatUint(seeds.Uint64(), 10)))
		var checking sync.WaitGroup
		checking.Go(func() { rapid.Check(checker, e.property(t)) })
		checking.Wait()
	}
	if e.result.wrong != "" {
		fmt.Printf("schedule %d fails; this is the smallest form of it that was found\n%s\n", e.schedules+1, report(e.failed, e.result, shortTimeline))
		t.FailNow()
	}
	require.Empty(t, checker.failure)
	summary := fmt.Sprintf("With simulated servers, %d schedules passed.\nA kill took effect in %d of them, a lost reply in %d, and an overtaking cancellation in %d.\n",
		e.schedules, e.kills, e.lostReplies, e.overtakings)
	require.Positive(t, min(e.kills, e.lostReplies, e.overtakings), summary)
	fmt.Print(summary)
	if *summaryFile != "" {
		require.NoError(t, os.WriteFile(*summaryFile, []byte(summary), 0o644))
	}
}

// silent keeps rapid's own report, which lists each drawn value, from the screen.
type silent struct {
	*testing.T
	failure string
}

func (*silent) Log(...any)                          {}
func (*silent) Logf(string, ...any)                 {}
func (s *silent) Errorf(format string, args ...any) { s.failure = fmt.Sprintf(format, args...) }
func (s *silent) Failed() bool                      { return s.failure != "" }
func (*silent) FailNow()                            { runtime.Goexit() }

// replayRuns is more than one, because the Go scheduler can give a schedule a second order of steps.
const replayRuns = 20

func replay(t *testing.T, text string) {
	s, err := parseSchedule(text)
	if err != nil {
		t.Fatalf("SCHEDULE must be the JSON text that a failure prints: %v", err)
	}
	var res result
	for range replayRuns {
		res = simulate(t, s)
		if res.wrong != "" {
			fmt.Println(report(s, res, wholeTimeline))
			t.FailNow()
		}
	}
	fmt.Printf("%s\nthe schedule passed %d times\n", strings.Join(res.log, "\n"), replayRuns)
}

func parseSchedule(text string) (s schedule, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return s, err
	}
	isInvalid := func(events string) bool { return events == "" || strings.Trim(events, "cxryqz") != "" }
	switch {
	case !slices.Contains(policies, s.Policy):
		return s, fmt.Errorf("its Policy must be one of %q", policies)
	case len(s.Customers) == 0 || len(s.Customers) > 10 || slices.ContainsFunc(s.Customers, isInvalid):
		return s, fmt.Errorf("it needs 1 to 10 Customers, each with letters of %q", "cxryqz")
	case s.Together < 0:
		return s, fmt.Errorf("its Together is %d, and must not be negative", s.Together)
	case slices.ContainsFunc(s.Faults, func(f fault) bool { return !slices.Contains(kinds, f.Kind) }):
		return s, fmt.Errorf("the Kind of a fault must be one of %q", kinds)
	}
	return s, nil
}

// The lines of a timeline. With the short one, all that "make chaos" prints fits into 30 lines.
const (
	shortTimeline = 19
	wholeTimeline = math.MaxInt
)

func report(s schedule, res result, maxLines int) string {
	encoded, _ := json.Marshal(s)
	return fmt.Sprintf("%s\nunder %s, %s\nthe same again, with all steps: make simulate-crashes SCHEDULE='%s'",
		strings.Join(shorten(res.log, maxLines), "\n"), s.Policy, res.wrong, encoded)
}

// shorten keeps the first steps, the faults and the last steps.
func shorten(timeline []string, maxLines int) []string {
	if len(timeline) <= maxLines {
		return timeline
	}
	head := maxLines / 3
	surplus := len(timeline) - maxLines + 1
	short := append(timeline[:head:head], fmt.Sprintf("%7s  (the next %d steps without a fault are left out)", "", surplus))
	for _, line := range timeline[head:] {
		hasFault := slices.ContainsFunc(kinds, func(k kind) bool { return strings.HasSuffix(line, string(k)) })
		if surplus > 0 && !hasFault {
			surplus--
			continue
		}
		short = append(short, line)
	}
	return short
}

func TestOnlyWhatTakesEffectIsCounted(t *testing.T) {
	for want, s := range map[reached]schedule{
		{}:                 {Customers: []string{"cxc", "z"}, Faults: []fault{{"0", 50, dies}, {"2", 0, replyLost}}},
		{kill: true}:       {Customers: []string{"c"}, Faults: []fault{{"0", 2, dies}}},
		{lostReply: true}:  {Customers: []string{"q"}, Faults: []fault{{"bridge", 0, replyLost}}},
		{overtaking: true}: {Customers: []string{"zq"}},
	} {
		s.Policy = "at-least-once"
		require.Equal(t, want, simulate(t, s).reached, "%+v", s)
	}
}

func TestAReportIsShortAndRepeatsItsSchedule(t *testing.T) {
	s := schedule{Policy: "at-least-once", Customers: []string{"cq", "cr", "c"}, Together: 1, Faults: []fault{{"0", 1, dies}}}
	res := simulate(t, s)
	require.Greater(t, len(res.log), shortTimeline)
	lines := strings.Split(report(s, res, shortTimeline), "\n")
	require.Len(t, lines, shortTimeline+2)
	require.Contains(t, strings.Join(lines[:shortTimeline], "\n"), dies)
	again, err := parseSchedule(strings.Split(lines[shortTimeline+1], "'")[1])
	require.NoError(t, err)
	require.Equal(t, s, again)
}
