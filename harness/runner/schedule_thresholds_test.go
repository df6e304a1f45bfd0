package runner

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets/settings"
	"mailproof/internal/docgen"
)

func oneCustomer() Schedule {
	return Schedule{Variant: "at-least-once", Customers: []Booking{{ID: "b1", Recipient: "anna@customers.test"}}}
}

func TestASavedScheduleGivesTheServicesItsThresholds(t *testing.T) {
	t.Parallel()
	s := oneCustomer()
	s.Timers = map[string]Duration{"relay.delivery-timeout": Duration(time.Second), "handover.after": Duration(2500 * time.Millisecond)}
	s.BatchSizes = map[string]int{"relay.batch": 7, "kafka.batch": 5}
	body, err := json.Marshal(s)
	require.NoError(t, err)
	s, err = ParseSchedule("saved.json", body)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	scenario, err := s.Scenario("schedule")
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"BOOKINGD_RELAY_DELIVERY_TIMEOUT": "1s", "BOOKINGD_RELAY_PRODUCE_TIMEOUT": "500ms", "BOOKINGD_RELAY_BATCH": "7",
		"FAILPOINTS": "handover.after=set:2.5s;kafka.batch=set:5",
	}, scenario.Sample().System.Env)
	require.Contains(t, settings.Changed(scenario.Sample().System.Env), evidence.Setting{Name: "FAILPOINTS", Value: scenario.Sample().System.Env["FAILPOINTS"]})
	run := variantRun{setup: scenario.Sample(), runner: &Runner{}}
	require.Equal(t, "true", run.meta().Params[evidence.ParamShortTimers])
	require.Equal(t, "5", run.meta().Params[evidence.ParamKafkaBatch])
}

func TestAFaultLowersItsConstantsWhateverTheScheduleSays(t *testing.T) {
	t.Parallel()
	s := oneCustomer()
	s.Backup = true
	s.Timers = map[string]Duration{"failover.probe-interval": Duration(time.Minute), "handover.after": Duration(2 * time.Second)}
	s.Faults = []Scheduled{{Name: faults.BackupRejectsLogin}}
	scenario, err := s.Scenario("schedule")
	require.NoError(t, err)
	want := "failover.probe-interval=set:1s;failover.rejected-probe-interval=set:4s;handover.after=set:2s"
	require.Equal(t, want, scenario.Sample().System.Env["FAILPOINTS"])
}

func TestAThresholdOutsideItsRangeIsRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Schedule){
		`timers: handover.after is 1s, and must be from 2s to 30s`:     func(s *Schedule) { s.Timers = map[string]Duration{"handover.after": Duration(time.Second)} },
		`batch_sizes: campaign.batch is 251, and must be from 16 to 2`: func(s *Schedule) { s.BatchSizes = map[string]int{"campaign.batch": 251} },
		`batch_sizes has no "kafka.bach"`:                              func(s *Schedule) { s.BatchSizes = map[string]int{"kafka.bach": 5} },
		`timers has no "lease"`:                                        func(s *Schedule) { s.Timers = map[string]Duration{"lease": Duration(time.Second)} },
		`quota-renews needs marketing`:                                 func(s *Schedule) { s.Faults = []Scheduled{{Name: faults.QuotaRenews}} },
		`needs "login": true`:                                          func(s *Schedule) { s.Backup, s.Faults = true, []Scheduled{{Name: faults.PrimaryLoginsFail}} },
		`a fault that lowers a threshold`: func(s *Schedule) {
			s.InTurn = true
			s.Minimums.Confirmed = 1
			s.Customers = nil
			s.Generated = &GeneratedCustomers{PerSecond: 10}
			s.Faults = []Scheduled{{Name: faults.InstanceCutOff}, {Name: faults.ClockWrongName}}
		},
		`monolithd has no timers`: func(s *Schedule) { s.Monolith, s.BatchSizes = true, map[string]int{"kafka.batch": 5} },
	} {
		s := oneCustomer()
		change(&s)
		_, err := s.Scenario("schedule")
		require.ErrorContains(t, err, want)
	}
}

func TestDrawnThresholdsAreSmallAndSomeBatchesStayLarge(t *testing.T) {
	t.Parallel()
	const schedules = 200
	small := map[string]int{}
	for seed := range uint64(schedules) {
		s := oneCustomer()
		s.DrawThresholds(rand.New(rand.NewPCG(seed, 0)))
		require.NoError(t, s.thresholdsProblem(s.Monolith))
		require.Len(t, s.Timers, len(timers()))
		for name, value := range s.Timers {
			require.LessOrEqual(t, value.D(), 4*time.Second, name)
		}
		for name, size := range s.BatchSizes {
			require.LessOrEqual(t, size, 40, name)
			small[name]++
		}
	}
	for _, b := range batchSizes() {
		if slices.Contains(alwaysLowered, b.name) {
			require.Equal(t, schedules, small[b.name], b.name)
			continue
		}
		require.InDelta(t, 0.75*schedules, small[b.name], 0.15*schedules, b.name)
	}
}

// A constant that the services no longer read would leave its recovery code untested, and nothing would fail.
func TestTheServicesReadEachThreshold(t *testing.T) {
	t.Parallel()
	value := regexp.MustCompile(`failpoint\.Value\("([^"]+)"`)
	read, listed := map[string]bool{}, map[string]bool{}
	system := os.DirFS("../../system")
	require.NoError(t, fs.WalkDir(system, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(system, path)
		for _, match := range value.FindAllSubmatch(source, -1) {
			read[string(match[1])] = true
		}
		return err
	}))
	note := func(name, variable string, shipped any) {
		if variable == "" {
			listed[name] = true
			return
		}
		require.Empty(t, settings.Changed(map[string]string{variable: fmt.Sprint(shipped)}), "%s ships with another value", variable)
	}
	for _, timer := range timers() {
		note(timer.name, timer.variable, timer.shipped)
	}
	for _, b := range batchSizes() {
		note(b.name, b.variable, b.shipped)
	}
	for _, k := range faults.Catalogue() {
		for name := range k.Constants {
			listed[name] = true
			require.NotZero(t, k.Needs&faults.NeedsPipeline, "%s: monolithd has no build with crash points", k.Name)
		}
	}
	require.Equal(t, listed, read)
}

func TestDocsListTheThresholds(t *testing.T) {
	t.Parallel()
	const page = "../../docs/harness/write-a-scenario.md"
	docgen.Block(t, page, "timers", thresholdTable("after this time", timers()))
	docgen.Block(t, page, "batch-sizes", thresholdTable("what it counts", batchSizes()))
}

func thresholdTable[T int | time.Duration](meaning string, all []threshold[T]) string {
	table := docgen.Header("name", meaning, "drawn", "shipped", "setting")
	for _, t := range all {
		setting := ""
		if t.variable != "" {
			setting = docgen.Code(t.variable)
		}
		table += docgen.Row(docgen.Code(t.name), t.text, fmt.Sprintf("%v to %v", t.least, t.small), fmt.Sprint(t.shipped), setting)
	}
	return table
}
