package scenarios

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// tabled is a history with one cell of the table.
func tabled(edit func(*evidence.Fault)) *evidence.History {
	p := CrashPoints()[0]
	f := evidence.Fault{
		Name: faultOf(p, actKill), Target: "bookingd", Start: 1, End: 2, Outcome: evidence.Installed,
		Witness: "process 7 took \"kill\"", Count: 1, Keys: []string{"k1", "k2"},
	}
	if edit != nil {
		edit(&f)
	}
	return &evidence.History{
		Meta: &evidence.Meta{Policy: "at-least-once"}, Final: &evidence.Final{Rows: []evidence.MailState{{Key: "k1", State: "sent"}, {Key: "k2", State: "dead"}}},
		Faults:   []evidence.Fault{f, {Name: "lose-250"}},
		Attempts: []evidence.Attempt{{Key: "k1", Stored: true}, {Key: "k1", Stored: true}, {Key: "k2"}, {Key: "k3", Stored: true}},
	}
}

func cellOfTable(t *testing.T, h *evidence.History, findings ...verify.Finding) (CrashCell, CrashTable) {
	t.Helper()
	var table CrashTable
	table.add(h, summary.Scenario{Name: "crash-booking", Policy: "at-least-once", Seed: 5, Findings: findings})
	require.Len(t, table.Cells(), 1)
	return table.Cells()[0], table
}

func TestACellTellsWhatBecameOfItsMails(t *testing.T) {
	t.Parallel()
	c, table := cellOfTable(t, tabled(nil))
	require.Equal(t, verify.Pass, c.Verdict)
	require.Equal(t, []int{1, 2, 1}, []int{c.Hits, c.Mails, c.Extra})
	require.Contains(t, table.Markdown(), "| kill under at-least-once: 1 duplicate; pause under at-least-once: *not run*;")
	require.Contains(t, table.Markdown(), "| at-least-once | 1 DEAD, 1 SENT |\n| at-most-once | no emails |")
	require.True(t, table.Has("at-least-once", c.Point, actKill))
	require.False(t, table.Has("at-least-once", c.Point, actPause))
	require.Equal(t, verify.Invalid, table.Verdict(), "cells that were not run are not green")
	require.Contains(t, table.Markdown(), "*not run*")
}

// A cell whose process was not seen at the crash point proves nothing.
func TestACellWithoutAWitnessIsInvalid(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*evidence.Fault){
		"no witness": func(f *evidence.Fault) {
			f.Witness, f.Reason = "", "10 batches of 6 led no chosen process past the point"
		},
		"no hit":  func(f *evidence.Fault) { f.Count = 0 },
		"unknown": func(f *evidence.Fault) { f.Outcome = evidence.Indeterminate },
	} {
		c, table := cellOfTable(t, tabled(edit))
		require.Equal(t, verify.Invalid, c.Verdict, name)
		require.False(t, table.Has("at-least-once", c.Point, actKill), name)
	}
}

func TestFindingFailsTheCellOfItsEmail(t *testing.T) {
	t.Parallel()
	lost := verify.Finding{Invariant: "nothing-lost", Verdict: verify.Fail, Key: "k2", Text: "gone"}
	c, table := cellOfTable(t, tabled(nil), lost)
	require.Equal(t, verify.Fail, c.Verdict)
	require.Empty(t, table.Loose)
	require.Equal(t, verify.Fail, table.Verdict())
	require.Contains(t, table.Markdown(), "fail nothing-lost k2: gone")

	of := verify.Finding{Invariant: "assurance", Verdict: verify.Invalid, Text: "fault " + c.Point.faultName() + " on bookingd was injected, and nothing shows that it took effect"}
	c, table = cellOfTable(t, tabled(nil), of)
	require.Equal(t, verify.Invalid, c.Verdict)
	require.Empty(t, table.Loose)

	nobodys := verify.Finding{Invariant: "queue-conservation", Verdict: verify.Fail, Text: "a queue is not empty"}
	c, table = cellOfTable(t, tabled(nil), nobodys)
	require.Equal(t, verify.Pass, c.Verdict)
	require.Len(t, table.Loose, 1)
	require.Equal(t, verify.Fail, table.Verdict())
	require.Equal(t, 1, strings.Count(table.Markdown(), "a queue is not empty"))
}

// Evidence that is not whole makes no cell green, and a later run of the scenario
// takes the place of what an earlier one found of no cell.
func TestBrokenEvidenceMakesNoCellGreen(t *testing.T) {
	t.Parallel()
	refused := verify.Finding{Invariant: "well-formed-history", Verdict: verify.HarnessError, Text: "a record was refused"}
	c, table := cellOfTable(t, tabled(nil), refused)
	require.Equal(t, verify.HarnessError, c.Verdict)
	require.Len(t, table.Loose, 1)
	table.add(tabled(nil), summary.Scenario{Name: "crash-booking", Policy: "at-least-once", Seed: 6})
	require.Empty(t, table.Loose)
	require.Equal(t, verify.Pass, table.Cells()[0].Verdict)
}

func (p CrashPoint) faultName() string { return faultOf(p, actKill) }

func TestPointsAreChosenByTheBeginningOfTheirNames(t *testing.T) {
	t.Parallel()
	chosen := func(filter string) (ids []string) {
		for _, p := range CrashPoints() {
			if p.Fits(filter) {
				ids = append(ids, p.ID())
			}
		}
		return ids
	}
	require.Equal(t, []string{"outbox.before-mark@bookingd", "outbox.before-mark@notifyd"}, chosen("outbox.before-mark"))
	require.Equal(t, []string{"outbox.before-mark@notifyd"}, chosen("outbox.before-mark@notifyd"))
	require.Len(t, chosen("smtp"), 7)
	require.Len(t, chosen("smtp."), 7)
	require.Empty(t, chosen("outbox.before"), "half a word is nobody's")
	require.Equal(t, []string{"worker.after-settle"}, chosen("worker.after-settle"), "the name of one is not the beginning of others")
	require.Equal(t, []string{"worker.after-settle+later"}, chosen("worker.after-settle+later"))
}

func TestCrashTableLeavesOutOnlyCellsThatPassedWithoutADuplicate(t *testing.T) {
	t.Parallel()
	point := CrashPoints()[0]
	table := CrashTable{cells: map[string]CrashCell{}}
	add := func(c CrashCell) {
		c.Point = point
		table.cells[c.key()] = c
	}
	row := point.Between + " | at-least-once, at-most-once | "
	require.Contains(t, table.Markdown(), row+"*not run* |\n")

	for _, policy := range []string{"at-least-once", "at-most-once"} {
		add(CrashCell{Policy: policy, Act: actKill, Verdict: verify.Pass})
		add(CrashCell{Policy: policy, Act: actPause, Verdict: verify.Pass})
	}
	require.Contains(t, table.Markdown(), row+" |\n")

	add(CrashCell{Policy: "at-least-once", Act: actPause, Verdict: verify.Invalid})
	add(CrashCell{Policy: "at-most-once", Act: actKill, Verdict: verify.Fail, Extra: 2})
	require.Contains(t, table.Markdown(), row+"pause under at-least-once: **invalid**; kill under at-most-once: **fail**, 2 duplicates |\n")
}

func TestCrashTableNamesTheDateOfEachRun(t *testing.T) {
	t.Parallel()
	table := CrashTable{Runs: []summary.Run{{RunID: "20261229-180102-1", Seconds: 982, Program: "mailproof 3af59985"}}}
	require.Contains(t, table.Markdown(), "- run of 982 s on 2026-12-29 by mailproof 3af59985")
}
