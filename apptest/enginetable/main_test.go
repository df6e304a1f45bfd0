package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func TestGapIsOnlyThatOfTheProcessThatTakesTheOrder(t *testing.T) {
	step := func(process, res string) result.CrashRow {
		name := map[string]string{"web": "INSERT orders", "worker": "UPDATE jobs"}[process]
		return result.CrashRow{Process: process, Name: name, Cells: []result.Case{{Fault: faults.KilledBeforeStep, Result: res}}}
	}
	for want, steps := range map[string][]result.CrashRow{
		"✓":             {step("worker", result.CaseMissing), step("web", result.CaseSafe)},
		"**lost**":      {step("web", result.CaseSafe), step("worker", result.CaseSafe), step("web", result.CaseMissing)},
		"**undecided**": {step("web", result.CaseUndecided)},
		unknown:         {step("web", result.CaseSafe), step("web", result.CaseUntried), step("worker", result.CaseSafe)},
	} {
		require.Equal(t, want, gap([]result.Application{{Steps: steps}}, []string{faults.KilledBeforeStep}))
	}
	require.Equal(t, unknown, gap([]result.Application{{}}, []string{faults.KilledBeforeStep}))
}

func TestQueueIsNotBlamedForAnOrderThatFailed(t *testing.T) {
	dir := t.TempDir()
	save := func(name string, v any) string {
		data, err := json.Marshal(v)
		require.NoError(t, err)
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o777))
		require.NoError(t, os.WriteFile(file, data, 0o666))
		return file
	}
	save("service-restarted/record.json", record.Record{Orders: []record.Order{{Email: "a"}, {Email: "b", Failed: "500"}}})
	res, err := read(save("summary.json", result.Application{Faults: []result.Fault{{
		Name: faults.ServiceRestarted, Verdict: verify.Fail, Lost: 2, OrdersFailed: 1,
		Emails: []result.Mail{{Recipient: "a", What: result.MailNotArrived}, {Recipient: "b", What: result.MailNotArrived}},
	}}}))
	require.NoError(t, err)
	require.Equal(t, "**1 lost**", cell([]result.Application{res}, []string{faults.ServiceRestarted}))

	save("service-restarted/record.json", record.Record{Pending: new(2)})
	res, err = read(filepath.Join(dir, "summary.json"))
	require.NoError(t, err)
	require.Equal(t, "**2 late**", cell([]result.Application{res}, []string{faults.ServiceRestarted}))
}

func TestEachLateEmailCountsOnce(t *testing.T) {
	for want, f := range map[string]result.Fault{
		"**8 late**": {Arrived: 20, Late: 8, Delayed: 8, DelayedSeconds: 3600}, // after within, and after a clock step
		"**3 late**": {Arrived: 20, Delayed: 3, DelayedSeconds: 3600},
		"**5 late**": {Arrived: 18, Late: 2, Delayed: 3, DelayedSeconds: 3600}, // two are still queued
		"✓":          {Arrived: 20, Delayed: 3, DelayedSeconds: 30},
	} {
		f.Name, f.Expected = faults.ServiceRestarted, 20
		data, err := json.Marshal(result.Application{Faults: []result.Fault{f}})
		require.NoError(t, err)
		file := filepath.Join(t.TempDir(), "summary.json")
		require.NoError(t, os.WriteFile(file, data, 0o666))
		res, err := read(file)
		require.NoError(t, err)
		require.Equal(t, want, cell([]result.Application{res}, []string{f.Name}))
	}
}
