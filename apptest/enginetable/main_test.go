package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func TestGapIsOnlyThatOfTheProcessThatTakesTheOrder(t *testing.T) {
	step := func(process, result string) reports.ApplicationCrashRow {
		name := map[string]string{"web": "INSERT orders", "worker": "UPDATE jobs"}[process]
		return reports.ApplicationCrashRow{Process: process, Name: name, Cells: []reports.ApplicationCase{{Fault: faults.KilledBeforeStep, Result: result}}}
	}
	for want, steps := range map[string][]reports.ApplicationCrashRow{
		"✓":             {step("worker", reports.CaseMissing), step("web", reports.CaseSafe)},
		"**lost**":      {step("web", reports.CaseSafe), step("worker", reports.CaseSafe), step("web", reports.CaseMissing)},
		"**undecided**": {step("web", reports.CaseUndecided)},
		unknown:         {step("web", reports.CaseSafe), step("web", reports.CaseUntried), step("worker", reports.CaseSafe)},
	} {
		require.Equal(t, want, gap([]reports.Application{{Steps: steps}}, []string{faults.KilledBeforeStep}))
	}
	require.Equal(t, unknown, gap([]reports.Application{{}}, []string{faults.KilledBeforeStep}))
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
	save("service-restarted/record.json", apptest.Record{Orders: []record.Order{{Email: "a"}, {Email: "b", Failed: "500"}}})
	result, err := read(save("summary.json", reports.Application{Faults: []reports.ApplicationFault{{
		Name: faults.ServiceRestarted, Verdict: verify.Fail, Lost: 2, OrdersFailed: 1,
		Emails: []reports.ApplicationMail{{Recipient: "a", What: reports.MailNotArrived}, {Recipient: "b", What: reports.MailNotArrived}},
	}}}))
	require.NoError(t, err)
	require.Equal(t, "**1 lost**", cell([]reports.Application{result}, []string{faults.ServiceRestarted}))

	save("service-restarted/record.json", apptest.Record{Pending: new(2)})
	result, err = read(filepath.Join(dir, "summary.json"))
	require.NoError(t, err)
	require.Equal(t, "**2 late**", cell([]reports.Application{result}, []string{faults.ServiceRestarted}))
}

func TestEachLateEmailCountsOnce(t *testing.T) {
	for want, f := range map[string]reports.ApplicationFault{
		"**8 late**": {Arrived: 20, Late: 8, Delayed: 8, DelayedSeconds: 3600}, // after within, and after a clock step
		"**3 late**": {Arrived: 20, Delayed: 3, DelayedSeconds: 3600},
		"**5 late**": {Arrived: 18, Late: 2, Delayed: 3, DelayedSeconds: 3600}, // two are still queued
		"✓":          {Arrived: 20, Delayed: 3, DelayedSeconds: 30},
	} {
		f.Name, f.Expected = faults.ServiceRestarted, 20
		data, err := json.Marshal(reports.Application{Faults: []reports.ApplicationFault{f}})
		require.NoError(t, err)
		file := filepath.Join(t.TempDir(), "summary.json")
		require.NoError(t, os.WriteFile(file, data, 0o666))
		result, err := read(file)
		require.NoError(t, err)
		require.Equal(t, want, cell([]reports.Application{result}, []string{f.Name}))
	}
}
