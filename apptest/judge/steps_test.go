package judge

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
)

func TestTheCrashTableMarksTheGap(t *testing.T) {
	t.Parallel()
	s := fixture.ReadCase(t, savedRecords+"dual-write.json.gz")
	res := Conclude(s.Learned, s.Records)
	table := res.CrashTables()[0].String()
	require.Regexp(t, `web: COMMIT +ok +MISSING +- +ok +- +INSERT orders\n`, table)
	require.Regexp(t, `web: Redis LPUSH +MISSING +ok +- +MISSING`, table)
	found := res.Distinct()[0]
	require.Len(t, found.Faults, 4, "all faults that show one gap are one finding")
	require.Contains(t, found.Example.Command, "--only killed-before-step --step 'web: Redis LPUSH'")
	require.Regexp(t, `--within \d+m --step 'web: Redis LPUSH'$`, found.Example.LongerCommand)
	require.Equal(t, "After web was killed between COMMIT and Redis LPUSH, 1 email did not arrive.", found.Text)
	require.Contains(t, found.Example.Advice[0], useOutbox)
	require.Empty(t, found.Example.UsualCauses, "the step proves the cause")

	dir := t.TempDir()
	res.Steps[0].Detail = "<script>"
	require.NoError(t, testreport.Write(dir, res))
	page, err := os.ReadFile(filepath.Join(dir, "index.html"))
	require.NoError(t, err)
	require.Regexp(t, `(?s)>COMMIT<small>&lt;script&gt;.*class="gap fail"[^>]*>web is killed between COMMIT and Redis LPUSH.*>Redis LPUSH<`, string(page))
}

func TestRunsThatLearnedDifferentStepsShareOneTable(t *testing.T) {
	t.Parallel()
	step := func(name, detail string) faults.Step { return faults.Step{Process: "shop", Name: name, Detail: detail} }
	order, claim := step("COMMIT", "INSERT orders"), step("COMMIT #2", "UPDATE emails")
	run := func(fault string, steps ...faults.Step) Record {
		return Record{Fault: fault, Orders: []record.Order{{}}, Breaks: &record.Breaks{Steps: steps}}
	}
	res := result.Application{Faults: []result.Fault{
		{Name: faults.StepSlow, Cases: []result.Case{{Label: "shop: COMMIT", Result: result.CaseMissing}}},
	}}
	untested := addStepRows(&res, []Record{
		run(faults.KilledBeforeStep, order, claim, step("INSERT metrics", "")), run(faults.StepFails, order, claim), run(faults.StepSlow, step("COMMIT", "UPDATE emails")),
	})
	require.Len(t, res.Steps, 2, "the timer's write is left out")
	require.Equal(t, result.CaseUntried, res.Steps[0].Cells[4].Result)
	require.Equal(t, result.CaseMissing, res.Steps[1].Cells[4].Result, "that run's COMMIT is the claim")
	require.Equal(t, []string{"step-slow at shop: COMMIT (that run did not see this step)"}, untested)
}

func TestStepsThatWereNotTriedAreSaidOnce(t *testing.T) {
	t.Parallel()
	var (
		breaks record.Breaks
		cases  []result.Case
	)
	for _, name := range []string{"A", "B", "C", "D", "E"} {
		breaks.Steps = append(breaks.Steps, faults.Step{Process: "worker", Name: name})
		cases = append(cases, result.Case{Label: "worker: " + name, Result: result.CaseUntried, Why: faults.NoCustomerLeft})
	}
	res := result.Application{Faults: []result.Fault{{Name: faults.StepFails, Cases: cases}, {Name: faults.StepSlow, Cases: cases}}}
	orders := make([]record.Order, 12)
	require.Equal(t, []string{
		"step-fails, step-slow at worker: A, worker: B, worker: C, and 2 more (the file sets orders: 12)",
		"cancelled-at-step at worker: E (the order did not reach this step)",
	}, addStepRows(&res, []Record{
		{Fault: faults.StepFails, Orders: orders, Breaks: &breaks},
		{Fault: faults.StepSlow, Orders: orders, Breaks: &breaks, NoMoreOrders: "the file sets orders: 12"},
		{Fault: faults.CancelledAtStep, Orders: orders, Breaks: &record.Breaks{Uncancelled: []string{"worker: E: the order did not reach this step"}}},
	}))
}

func TestTheRemedyWhenOneProcessTakesOrdersAndSends(t *testing.T) {
	t.Parallel()
	steps := []faults.Step{{Service: "mysql"}, {Service: "redis", Name: "RPUSH"}, {Service: "redis", Name: "LPOP"}, {Service: faults.TheMailServer, Name: "final dot"}}
	at := func(fault string, i int) defect {
		r := facts.Record{Fault: fault, Breaks: &record.Breaks{Steps: steps, Cases: []faults.Case{{Label: steps[i].Label(), Sends: true}}}}
		c, _ := whyMissingAt(r.AllCases()[0], false, false)
		return c.id
	}
	require.Equal(t, dualWrite, at(faults.KilledAfterStep, 0))
	require.Equal(t, dualWrite, at(faults.StepFails, 1))
	require.Equal(t, jobLost, at(faults.KilledAfterStep, 2))
}

// In this run of pretix, four failed acks filled the worker's prefetch before it could take earlier jobs again.
func TestJobsThatWaitForAStoppedWorkerAreNoSecondFinding(t *testing.T) {
	t.Parallel()
	s := fixture.ReadCase(t, "testdata/worker-stops.json.gz")
	found := Conclude(s.Learned, s.Records).Distinct()
	require.Len(t, found, 2)
	require.Equal(t, []string{"sending-stops", "dual-write"}, []string{found[0].ID, found[1].ID})
	require.NotContains(t, found[0].Example.Command, "--step", "no single step has stopped it")
}

func TestSwallowedErrorIsNoDualWriteUnlessSomethingWasCommitted(t *testing.T) {
	t.Parallel()
	commit, insert := faults.Step{Service: "postgres", Name: "COMMIT"}, faults.Step{Service: "postgres", Name: "INSERT jobs"}
	at := func(s faults.Step, committed ...string) string {
		r := facts.Record{Fault: faults.StepFails, Breaks: &record.Breaks{
			Steps: []faults.Step{commit}, Statements: []faults.Step{insert}, Cases: []faults.Case{{Label: s.Label(), Committed: committed}},
		}}
		c, _ := whyMissingAt(r.AllCases()[0], false, false)
		return string(c.id)
	}
	require.Equal(t, "error-swallowed", at(insert))
	require.Equal(t, "error-swallowed", at(commit))
	require.Equal(t, "dual-write", at(insert, "ann@example.test"))
}

func TestOnlyExpectShowsThatAnOrderExists(t *testing.T) {
	insert := faults.Step{Process: "web", Service: "postgres", Name: "INSERT orders"}
	push := faults.Step{Process: "web", Service: "redis", Name: "LPUSH"}
	for want, expect := range map[string]func(*story){
		"dual-write: the order exists":                                      func(s *story) { s.expect() },
		"dual-write: the order succeeded":                                   func(*story) {},
		"order-forgotten: its order succeeded, but expect does not list it": func(s *story) { s.expect(map[bool]int{true: 3}[s.broken()]) },
	} {
		found := Judge(tell(1, Settings{}, func(s *story) {
			expect(s)
			instead(func(s *story) {
				third := []string{customer(3)}
				s.Fault = faults.KilledBeforeStep
				s.Breaks = &record.Breaks{Steps: []faults.Step{insert, push}, Cases: []faults.Case{{Label: push.Label(), Customers: third, Committed: third}}}
			})(s)
		})).Causes[0]
		_, order, _ := strings.Cut(found.Emails[0].Detail, ": ")
		require.Contains(t, found.ID+": "+order, want)
	}
}
