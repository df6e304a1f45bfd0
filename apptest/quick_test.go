package apptest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/experiment"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
	"mailproof/fakes/ledger"
)

func TestAQuickTestRunsTheFurtherFaultsThatFit(t *testing.T) {
	names := []string{"reply-lost", "refused", "long-outage", "rejected-after-dot", "idle-closed", "silent-connection"}
	known := []record.Known{{Faults: []string{"idle-closed"}}}
	for name, c := range map[string]struct { // each run takes a minute
		jobs     int
		limit    time.Duration
		baseline []record.Known
		leftOut  []string
	}{
		"no time, so only the quick ones":    {jobs: 6, leftOut: names[2:]},
		"all fit":                            {jobs: 6, limit: 2 * time.Minute},
		"a long one gives way":               {jobs: 6, limit: 70 * time.Second, leftOut: []string{"long-outage"}},
		"a known finding costs its wait":     {jobs: 6, limit: 70 * time.Second, baseline: known, leftOut: []string{"long-outage", "idle-closed"}},
		"a silent connection is cut off":     {jobs: 6, limit: 50 * time.Second, leftOut: []string{"long-outage", "silent-connection"}},
		"one at a time, as long as they fit": {jobs: 1, limit: 270 * time.Second, leftOut: []string{"idle-closed", "silent-connection"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := pretended{takesEffect: true}
				s := p.scheduler(t, quietMachine)
				s.budget = &budget{end: time.Now().Add(c.limit), faultFree: 10 * time.Second, within: time.Minute, baseline: c.baseline}
				faults, err := choose(names)
				require.NoError(t, err)
				require.NoError(t, s.runFaults(t.Context(), faults, c.jobs))
				require.ElementsMatch(t, c.leftOut, s.leftOut)
				require.Len(t, s.records, len(names)-len(c.leftOut))
				require.Empty(t, s.conclude(faults).Unfinished)
				require.Equal(t, p.started.Load(), p.closed.Load())
			})
		})
	}
}

func TestAQuickTestWithEveryFaultIsAWholeOne(t *testing.T) {
	s := new(pretended).scheduler(t, quietMachine)
	for _, f := range FaultsOf(s.File) {
		require.NotContains(t, s.quickNote(), "whole test")
		s.records[f.Name] = record.Record{}
	}
	require.Contains(t, s.quickNote(), "whole test")
	s.records[faults.StepSlow] = record.Record{Breaks: &record.Breaks{Cases: []faults.Case{{Untried: faults.NotInQuickTest}}}}
	require.NotContains(t, s.quickNote(), "whole test")
}

func TestAQuickTestAlwaysHoldsTheCommitOfAnOrder(t *testing.T) {
	slow := trial.Fault{Name: faults.StepSlow}
	require.True(t, (&budget{}).allows(slow, 1, false))
	require.False(t, (&budget{workload: true}).allows(slow, 1, false))
}

func TestAQuickTestChoosesByWhatWasSeen(t *testing.T) {
	for name, c := range map[string]struct {
		sent       ledger.Attempt
		has, lacks []string
	}{
		"SMTP":          {ledger.Attempt{Transport: "smtp"}, []string{"deferred-address"}, []string{"batch-partly-failed", "error-after-storing"}},
		"single emails": {ledger.Attempt{Transport: "postmark"}, []string{"error-after-storing"}, []string{"batch-partly-failed", "partly-rejected", "deferred-address"}},
		"batches":       {ledger.Attempt{Transport: "postmark", Batch: true}, []string{"batch-partly-failed"}, []string{"partly-rejected", "step-fails"}},
	} {
		l := record.Learned{Runs: []record.Record{{Rows: []ledger.Attempt{c.sent}}}}
		kept, whyNot := Config{}.applicable(Faults(), l)
		require.Subset(t, faultNames(kept), c.has, name)
		for _, fault := range c.lacks {
			require.NotContains(t, faultNames(kept), fault, name)
			require.NotEmpty(t, whyNot[fault], name)
		}
		l.Inapplicable = whyNot
		require.Contains(t, judge.Conclude(l, nil).Untested(), "the gap between an order and its email ("+experiment.NoServices, name)
		require.Regexp(t, c.lacks[0]+".*cannot be injected here", judge.Conclude(l, nil).Untested(), name)
	}
	require.True(t, (&budget{}).allows(trial.Fault{Name: "batch-partly-failed"}, 1, false), "however little time is left")
}

func TestAQuickTestWithoutAnApplicableFaultKeepsThemAll(t *testing.T) {
	chosen, err := choose([]string{"partly-rejected"})
	require.NoError(t, err)
	kept, _ := Config{}.applicable(chosen, record.Learned{})
	require.Len(t, kept, 1, "or it would pass without a fault")
}
