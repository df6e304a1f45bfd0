package result_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func TestEqualTimelinesAreOneGroup(t *testing.T) {
	f := result.Fault{Emails: []result.Mail{fixture.RejectedMail(1, 500, 451), fixture.RejectedMail(2, 1, 550), fixture.RejectedMail(30, 7, 451)}}
	groups := f.Groups()
	require.Len(t, groups, 2, "another reply code is another timeline; other times, ids and numbers of attempts are not")
	require.Equal(t, f.Emails[2:], groups[0].Like)
	require.Len(t, groups[0].Steps(), 1)
	require.Equal(t, 499, groups[0].Steps()[0].Repeats)
}

func TestThePlaceOfAnEventDoesNotSplitAGroup(t *testing.T) {
	order, attempt := result.Moment{Kind: result.MomentEvent, Text: "the order succeeded"}, result.Moment{Kind: result.MomentNotStored, Text: "rejected"}
	f := result.Fault{Emails: []result.Mail{
		{Moments: []result.Moment{order, attempt}}, {Moments: []result.Moment{attempt, order, attempt}}, {Moments: []result.Moment{attempt}},
	}}
	require.Len(t, f.Groups(), 2)
}

func TestEachStoredCopyIsAStep(t *testing.T) {
	m := result.Mail{Moments: []result.Moment{{Seconds: 0, Kind: result.MomentStored, Text: "attempt 1: stored"}, {Seconds: 1, Kind: result.MomentStored, Text: "attempt 2: stored"}}}
	require.Len(t, m.Steps(), 2)
}

func TestEachFindingIsListedOnceAndFailuresFirst(t *testing.T) {
	a := result.Application{Faults: []result.Fault{
		{Name: "a", Verdict: verify.Undecided, Reason: "not known"},
		{Name: "b", Verdict: verify.Fail, Findings: []string{"lost", "twice"}},
		{Name: "c", Verdict: verify.Pass, Findings: []string{"allowed"}},
		{Name: "d", Verdict: verify.Fail, Findings: []string{"lost"}},
		{Name: "e", Verdict: verify.SkippedRun},
	}}
	var got []string
	for _, found := range a.Distinct() {
		got = append(got, fmt.Sprintf("%s in %d, as in %s", found.Text, len(found.Faults), found.Example.Name))
	}
	require.Equal(t, []string{"lost in 2, as in d", "twice in 1, as in b", "Not known in 1, as in a"}, got)
}

func TestUntestedNamesEachSkippedFaultOnce(t *testing.T) {
	a := result.Application{Faults: []result.Fault{{Name: "refused", Verdict: verify.Pass}}}
	require.Empty(t, a.Untested())
	a.NotTested = []string{"stopped (web has kill: no)"}
	for _, name := range []string{"stopped", "paused", "killed-child"} {
		a.Faults = append(a.Faults, result.Fault{Name: name, Verdict: verify.SkippedRun, NotApplicable: name == "killed-child"})
	}
	for name, times := range map[string]int{"stopped": 1, "paused": 1, "killed-child": 1, "refused": 0} {
		require.Equal(t, times, strings.Count(a.Untested(), name), name)
	}
}
