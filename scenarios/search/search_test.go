package search

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	catalogue "mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios"
)

func TestSameSeedAndCoverageGiveTheSameSchedules(t *testing.T) {
	t.Parallel()
	draw := func(seed uint64) (all []string) {
		plan := Plan{Seed: seed, Planned: Coverage{"reply-lost": {"SENDING": 5}}}
		for range 30 {
			s := plan.Next()
			_, err := s.Scenario("schedule")
			require.NoError(t, err)
			body, err := json.Marshal(s)
			require.NoError(t, err)
			all = append(all, string(body))
		}
		return all
	}
	require.Equal(t, draw(7), draw(7))
	require.NotEqual(t, draw(7), draw(8))
}

// full returns a coverage in which every field was visited often.
func full() Coverage {
	visited := Coverage{}
	for _, f := range fields(false) {
		for range 100 {
			visited.visit(f.fault, f.state)
		}
	}
	return visited
}

func TestMomentsThatNobodyVisitedComeFirst(t *testing.T) {
	t.Parallel()
	plan := Plan{Planned: full()}
	plan.Next()
	for _, f := range plan.Next().Faults {
		k := kind(f.Name)
		require.True(t, len(k.Excuses) == 0 && !k.Breaks(evidence.MailServer) && k.Interrupts == 0, "in the second schedule %s excuses nothing for a ticket", f.Name)
	}
	for range groups[2:] {
		plan.Next()
	}
	plan.drawn = 63 // the next schedule is then aimed at one fault in one state of an email
	delete(plan.Planned["mail-service-killed"], "FAILED")
	s := plan.Next()
	require.Equal(t, []string{"rejected-451", "mail-service-killed"}, []string{s.Faults[0].Name, s.Faults[1].Name})
	require.Zero(t, s.Marketing)
}

func TestOwnMessagesComeWithTheirGroups(t *testing.T) {
	t.Parallel()
	plan, names := Plan{Seed: 3, Planned: Coverage{}}, []string{}
	for _, n := range groupOrder(plan.Seed) {
		s := plan.Next()
		if n >= 4 {
			continue
		}
		require.Equal(t, n == 0 || n == 3, s.HasOwnMessages(), "group %d", n+1)
		for _, f := range s.Faults {
			names = append(names, f.Name)
		}
	}
	require.Subset(t, names, []string{"sms-provider-down", "sms-fails", "readers-unsubscribe", "urgent-behind-backlog"})
}

func TestLongDrawnTimesAreSpread(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	plan := Plan{Planned: full()}
	var early, faults, pastLease, pauses, floods int
	for n := range 1250 {
		s := plan.Next()
		if n < len(groups) || n%5 == 4 || n%5 == 1 {
			continue
		}
		last := s.Customers[len(s.Customers)-1].At.D()
		if s.Marketing == fullFlood {
			floods++
			require.Greater(t, last, floodLasts/2)
			continue
		}
		require.Less(t, last, max(floodLasts/2, 2*turnsLast(s)))
		for _, f := range s.Faults {
			if f.When == "" || f.Share == 0.2 {
				continue // it leads to another
			}
			if faults++; f.After.D() < faultsWithin/2 {
				early++
			}
		}
	}
	for r := rand.New(rand.NewPCG(1, 1)); pauses < 1000; pauses++ {
		if drawFaults(r, field{"mail-service-paused", "PENDING"}, faultsWithin)[0].Lasts.D() > 9*time.Second {
			pastLease++
		}
	}
	require.InDelta(t, 0.45, float64(early)/float64(faults), 0.05)
	require.InDelta(t, 0.37, float64(pastLease)/float64(pauses), 0.05)
	require.InDelta(t, 65, floods, 30)
}

func TestFaultsThatHideEachOtherComeInTurnWhileCustomersBook(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		plan := Plan{Seed: seed, Planned: Coverage{}, drawn: slices.IndexFunc(groups, func(g group) bool { return g.faults == catalogue.GroupInTurn })}
		s := plan.Next()
		s.Faults = slices.DeleteFunc(s.Faults, func(f runner.Scheduled) bool { return f.While != "" })
		require.Greater(t, len(s.Faults), 1)
		for i, f := range s.Faults[1:] {
			require.Greater(t, f.After, s.Faults[i].After+s.Faults[i].Lasts)
		}
		require.Greater(t, s.Customers[len(s.Customers)-1].At, s.Faults[len(s.Faults)-1].After)
	}
}

func TestTheSearchGivesAFailingProviderABackup(t *testing.T) {
	t.Parallel()
	plan := Plan{Planned: Coverage{}, drawn: slices.IndexFunc(groups, func(g group) bool { return g.faults == catalogue.GroupFailover })}
	scenario, err := plan.Next().Scenario("schedule")
	require.NoError(t, err)
	require.Contains(t, scenario.Sample().FaultNames, "provider-fails")
	require.True(t, scenario.Sample().System.Backup)
}

func TestMonolithdUsesRabbitMQOnlyWhereThatRuns(t *testing.T) {
	t.Parallel()
	for _, runs := range []bool{false, true} {
		plan, uses := Plan{Monolith: true, RabbitMQ: runs, Planned: Coverage{}}, false
		for range groups {
			scenario, err := plan.Next().Scenario("schedule")
			require.NoError(t, err)
			uses = uses || !scenarios.NeedPostgresOnly([]runner.Scenario{scenario})
		}
		require.Equal(t, runs, uses)
	}
}

func TestTheFirstSchedulesHaveEachFaultThatStopsNoServer(t *testing.T) {
	t.Parallel()
	for _, monolith := range []bool{false, true} {
		for seed := range uint64(10) {
			plan := Plan{Seed: seed, Monolith: monolith, Planned: Coverage{}}
			for range groups {
				plan.Next()
			}
			for _, name := range runner.SearchedFaults(monolith) {
				if kind(name).Needs&catalogue.NeedsServers == 0 {
					require.NotEmpty(t, plan.Planned[name], "%s is in no group with seed %d", name, seed)
				}
			}
		}
	}
}

func TestLongEachFaultComesSoonAndEveryScheduleCanBeRun(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	for _, monolith := range []bool{false, true} {
		plan, faults := Plan{Monolith: monolith, Planned: Coverage{}}, len(runner.SearchedFaults(monolith))
		for n := range 3 * len(fields(monolith)) {
			_, err := plan.Next().Scenario("schedule")
			require.NoError(t, err)
			if n == faults {
				require.Len(t, plan.Planned, faults)
			}
		}
		require.Empty(t, plan.Planned.empty(monolith))
		visited, of := plan.Planned.Pairs(monolith)
		require.Equal(t, of, visited)
	}
}

// The email is lost only if the fault meets it, which a smaller schedule must not leave to chance.
func TestShrinkingAimsTheFaultAtOneCustomer(t *testing.T) {
	t.Parallel()
	lost := found(verify.Fail, "nothing-lost")
	lost.Findings[0].Key = "ticket:b2"
	s := Search{Dir: t.TempDir(), execute: func(_ context.Context, s runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		if len(s.Faults) == 1 && s.Faults[0].Share == 0 && s.Faults[0].When == "" && s.Faults[0].After < s.Customers[0].At {
			return lost, nil
		}
		return summary.Scenario{Verdict: verify.Pass}, nil
	}}
	const second = runner.Duration(time.Second)
	last, err := s.Shrink(t.Context(), &Found{Result: lost, Schedule: runner.Schedule{
		Variant:   "at-least-once",
		Customers: []runner.Booking{{ID: "b1", At: 4 * second}, {ID: "b2", At: 5 * second}},
		Faults:    []runner.Scheduled{{Name: "reply-lost", After: 3 * second, When: "SENDING", Share: 0.3}},
	}}, time.Minute, func(string) {})
	require.NoError(t, err)
	require.Equal(t, []runner.Booking{{ID: "b2", At: soonest}}, last.Schedule.Customers)
	require.Equal(t, repeats, last.Failed)
}

func TestCoverageOfARun(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	change := func(row, from, to string, at int64) evidence.Change {
		return evidence.Change{Database: "notify", Table: "public.notifications", Row: row, At: at * second, Old: map[string]string{"status": from}, New: map[string]string{"status": to}}
	}
	marketing := change("d", "", "PENDING", 2)
	marketing.New["campaign_id"] = "sale"
	c := Coverage{}
	c.add(&evidence.History{
		Changes: []evidence.Change{
			change("a", "", "PENDING", 1), change("b", "", "PENDING", 2), change("b", "PENDING", "SENDING", 3), change("c", "SENDING", "SENT", 4),
			change("a", "PENDING", "SENDING", 20), marketing,
		},
		Faults: []evidence.Fault{
			{Name: "reply-lost", Start: 10 * second, Outcome: evidence.Installed, Witness: "seen"},
			{Name: "answer-lost-claim", Start: 2 * second, End: 10 * second, Outcome: evidence.Installed, Witness: "seen"},
			{Name: "kafka-connections-cut", Start: 10 * second, Outcome: evidence.Installed},
		},
	})
	met := map[string]int{"PENDING": 1, "SENDING": 1}
	require.Equal(t, Coverage{"reply-lost": met, "answer-lost-claim": met}, c, "c was SENT long before, d is marketing, and nobody saw the third fault")
}

// The system loses the email of one customer whenever its process is killed.
func TestSearchFindsAScheduleAndMakesItSmaller(t *testing.T) {
	t.Parallel()
	var victim string
	s := Search{
		Dir: t.TempDir(), CoverageFile: t.TempDir() + "/coverage.json", Seed: 1, Parallel: 3, Coverage: Coverage{},
		execute: func(_ context.Context, schedule runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
			killed := slices.ContainsFunc(schedule.Faults, func(f runner.Scheduled) bool { return f.Name == "mail-service-killed" })
			if killed && victim == "" {
				victim = schedule.Customers[len(schedule.Customers)/2].ID
			}
			if !killed || !slices.ContainsFunc(schedule.Customers, func(b runner.Booking) bool { return b.ID == victim }) {
				return summary.Scenario{Verdict: verify.Pass}, nil
			}
			return summary.Scenario{Verdict: verify.Fail, Findings: []verify.Finding{{Invariant: "nothing-lost", Verdict: verify.Fail, Key: "ticket:" + victim}}}, nil
		},
	}
	s.Parallel = 1 // execute has one victim
	found, err := s.Run(t.Context(), time.Minute)
	require.NoError(t, err)
	require.NotNil(t, found)
	s.Parallel = 3
	found, err = s.Shrink(t.Context(), found, time.Minute, func(string) {})
	require.NoError(t, err)
	require.Len(t, found.Schedule.Customers, 1)
	require.Equal(t, victim, found.Schedule.Customers[0].ID)
	require.Len(t, found.Schedule.Faults, 1)
	require.Equal(t, []int{repeats, repeats}, []int{found.Failed, found.Runs})
}

func found(verdict verify.Verdict, invariant string, faults ...summary.FaultResult) summary.Scenario {
	return summary.Scenario{Verdict: verdict, Findings: []verify.Finding{{Invariant: invariant, Verdict: verdict}}, Faults: faults}
}

func TestWhatIsUndecidedRunsAgainAlone(t *testing.T) {
	t.Parallel()
	unmet, unclean := summary.FaultResult{Name: "reply-lost"}, summary.FaultResult{Name: "mail-service-stopped"}
	for name, c := range map[string]struct {
		first, again summary.Scenario
		found        bool
		runs         int
	}{
		"an endless loop":             {found(verify.Undecided, "comes-to-rest"), found(verify.Undecided, "comes-to-rest"), true, 2},
		"an unclean end":              {found(verify.Invalid, assurance, unclean), found(verify.Invalid, assurance, unclean), true, 2},
		"slow beside others":          {found(verify.Undecided, "comes-to-rest"), summary.Scenario{Verdict: verify.Pass}, false, 2},
		"late while others were busy": {found(verify.Invalid, "on-time"), found(verify.Invalid, "on-time"), false, 2},
		"a fault that met no email":   {found(verify.Invalid, assurance, unmet), summary.Scenario{}, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				runs := 0
				s := Search{
					Dir: t.TempDir(), CoverageFile: t.TempDir() + "/coverage.json", Coverage: Coverage{},
					execute: func(context.Context, runner.Schedule, string, func()) (summary.Scenario, error) {
						time.Sleep(time.Minute)
						if runs++; runs == 1 {
							return c.first, nil
						}
						return c.again, nil
					},
				}
				result, err := s.Run(t.Context(), time.Second)
				require.NoError(t, err)
				require.Equal(t, c.found, result != nil)
				require.Equal(t, c.runs, runs)
			})
		})
	}
}

// Without faults the check fails in one of three runs.
func TestOnlyAMachineThatCanDecideFailsASystemThatIsStillBusy(t *testing.T) {
	t.Parallel()
	for machine, want := range map[string]bool{"": true, "the run could use only one core": false} {
		result := found(verify.Undecided, "quiesced")
		result.Machine = machine
		result, fails := asFailure(result, strict)
		require.Equal(t, want, fails)
		require.Equal(t, want, (&Search{Parallel: 3}).atOnce(&Found{Result: result}, runner.Schedule{}) == 1, "it is made smaller by runs alone")
	}
}

func TestTheReportSaysWhatWasTriedAndWhatRanTwice(t *testing.T) {
	t.Parallel()
	s := Search{Dir: t.TempDir(), Coverage: Coverage{}}
	s.CoverageFile = filepath.Join(s.Dir, "coverage.json")
	s.execute = func(_ context.Context, _ runner.Schedule, dir string, _ func()) (summary.Scenario, error) {
		if time.Sleep(time.Minute); filepath.Base(dir) == "0002" {
			return found(verify.Invalid, "on-time"), nil
		}
		return summary.Scenario{
			Verdict: verify.Pass, Faults: []summary.FaultResult{{Name: "reply-lost", Witness: "seen"}, {Name: "reply-late"}},
			Outcomes: verify.Outcomes{Confirmed: 1, Delivered: 1}, Marketing: verify.Outcomes{Confirmed: 2, Cancelled: 2},
		}, nil
	}
	synctest.Test(t, func(t *testing.T) {
		_, err := s.Run(t.Context(), 90*time.Second)
		require.NoError(t, err)
	})
	r := s.Report()
	require.Equal(t, verify.Pass, r.Verdict)
	passed := r.Schedules - 1
	require.Equal(t, verify.Outcomes{Confirmed: 3 * passed, Delivered: passed, Cancelled: 2 * passed}, r.Outcomes)
	require.Equal(t, []string{"reply-lost"}, r.Tried)
	require.Len(t, r.NotTried, len(runner.SearchedFaults(false))-1)
	require.Equal(t, []summary.Repeated{{Schedule: "0002", First: found(verify.Invalid, "on-time").Findings[0], Alone: verify.Pass}}, r.Repeated)
}

func TestTheReportOfAFailedSearchHasItsChecksAndItsEvidence(t *testing.T) {
	t.Parallel()
	s := Search{Dir: t.TempDir(), Coverage: Coverage{}}
	s.CoverageFile = filepath.Join(s.Dir, "coverage.json")
	s.execute = func(context.Context, runner.Schedule, string, func()) (summary.Scenario, error) {
		result := found(verify.Fail, verify.NoCrash)
		result.Dir = "variant"
		return result, nil
	}
	_, err := s.Run(t.Context(), time.Hour)
	require.NoError(t, err)
	r := s.Report()
	require.Equal(t, "0001/variant", r.Evidence)
	require.Len(t, r.Failed, 1)
	require.True(t, r.Failed[0].IsCrash())
}

func TestAFlakyScheduleIsNotAccepted(t *testing.T) {
	t.Parallel()
	flaky := 0
	s := Search{Dir: t.TempDir(), execute: func(_ context.Context, schedule runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		if len(schedule.Faults) == 0 {
			if flaky++; flaky%3 != 0 {
				return summary.Scenario{Verdict: verify.Pass}, nil
			}
		}
		return found(verify.Fail, "nothing-lost"), nil
	}}
	first := &Found{Schedule: runner.Schedule{Variant: "at-least-once", Faults: []runner.Scheduled{{Name: "reply-lost"}}}, Result: found(verify.Fail, "nothing-lost")}
	last, err := s.Shrink(t.Context(), first, time.Minute, func(string) {})
	require.NoError(t, err)
	require.Len(t, last.Schedule.Faults, 1)
	require.Equal(t, 2, flaky, "two runs decide")
	require.Equal(t, []int{repeats, repeats}, []int{last.Failed, last.Runs})
}

func TestASearchWhoseFaultsProvedNothingDoesNotPass(t *testing.T) {
	t.Parallel()
	for want, result := range map[verify.Verdict]summary.Scenario{
		verify.Pass:         {Verdict: verify.Pass},
		verify.Undecided:    found(verify.Invalid, assurance, summary.FaultResult{Name: "reply-lost"}),
		verify.Invalid:      found(verify.Invalid, assurance, summary.FaultResult{Name: "kafka-killed", Outcome: evidence.Indeterminate}),
		verify.HarnessError: found(verify.HarnessError, "harness"),
	} {
		synctest.Test(t, func(t *testing.T) {
			s := Search{
				Dir: t.TempDir(), Coverage: Coverage{},
				execute: func(_ context.Context, s runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
					if time.Sleep(time.Minute); len(s.Faults) == 0 {
						return summary.Scenario{Verdict: verify.Pass}, nil
					}
					return result, nil
				},
			}
			_, err := s.Run(t.Context(), 5*time.Minute)
			require.Equal(t, want == verify.HarnessError, err != nil)
			require.Equal(t, want, s.progress.Verdict())
		})
	}
}

func TestASearchOpensWithKillsAndTheSeedOrdersTheOtherGroups(t *testing.T) {
	t.Parallel()
	third := map[int]bool{}
	for seed := range uint64(10) {
		plan := Plan{Seed: seed, Planned: Coverage{}}
		first := plan.Next()
		scenario, err := first.Scenario("schedule")
		require.NoError(t, err)
		require.Subset(t, scenario.Sample().FaultNames, []string{"mail-service-killed", "killed-after-storing", "reply-lost"})
		require.Equal(t, "at-most-once", first.Variant)
		require.Positive(t, first.Marketing)
		require.True(t, slices.ContainsFunc(first.Customers, func(b runner.Booking) bool { return b.Overtaken }))
		require.True(t, has(plan.Next(), catalogue.GroupBesideTickets))
		require.ElementsMatch(t, rand.Perm(len(groups)), plan.order, "a long search tries each group")
		third[plan.index()] = true
	}
	require.Greater(t, len(third), 4)
}

// The smaller schedule fails twice by chance, and then never again.
func TestTheScheduleThatFailsMostReliablyIsReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		originalFails        bool
		faults, failed, runs int
	}{
		"the original always fails": {originalFails: true, faults: 1, failed: repeats, runs: repeats},
		"neither fails again":       {faults: 0, failed: 2, runs: 4},
	} {
		smallerRuns := 0
		s := Search{Dir: t.TempDir(), execute: func(_ context.Context, schedule runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
			fails := c.originalFails
			if len(schedule.Faults) == 0 {
				smallerRuns++
				fails = smallerRuns <= 2
			}
			if fails {
				return found(verify.Fail, "on-time"), nil
			}
			return summary.Scenario{Verdict: verify.Pass}, nil
		}}
		original := runner.Schedule{Variant: "at-least-once", Faults: []runner.Scheduled{{Name: "reply-lost"}}}
		got, err := s.Shrink(t.Context(), &Found{Schedule: original, Result: found(verify.Fail, "on-time"), Failed: 1, Runs: 1}, time.Hour, func(string) {})
		require.NoError(t, err)
		require.Equal(t, []int{c.faults, c.failed, c.runs}, []int{len(got.Schedule.Faults), got.Failed, got.Runs}, name)
	}
}

func TestALostEmailIsReportedBeforeAMissedTimeLimit(t *testing.T) {
	t.Parallel()
	result := summary.Scenario{Findings: []verify.Finding{
		{Invariant: "on-time", Verdict: verify.Fail, Limit: true}, {Invariant: "nothing-lost", Verdict: verify.Fail},
	}}
	failed, fails := asFailure(result, lenient)
	require.True(t, fails)
	require.Equal(t, "nothing-lost", failed.Findings[0].Invariant)
	require.Equal(t, "on-time", result.Findings[0].Invariant, "the given result is unchanged")
}
