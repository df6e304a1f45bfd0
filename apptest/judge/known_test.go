package judge

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/apptest/testreport"
	"mailproof/harness/verify"
)

func TestABaselineAcceptsOnlyWhatItLists(t *testing.T) {
	s := fixture.ReadCase(t, savedRecords+"dual-write.json.gz")
	l, first := s.Learned, s.Records[0]
	l.Baseline = Baseline(l, s.Records[:1])
	require.Equal(t, "known", Judge(l, first).Outcome())
	require.Equal(t, verify.Fail, Judge(l, s.Records[1]).Verdict, "another fault")
	l.Baseline[0].Place = "worker"
	require.Equal(t, verify.Fail, Judge(l, first).Verdict, "another place")

	l.Baseline = Baseline(l, s.Records)
	require.Len(t, l.Baseline, 1)
	l.Baseline[0].Finding = "in other words"
	res, dir := Conclude(l, s.Records), t.TempDir()
	require.Equal(t, verify.Pass, res.Verdict)
	require.Contains(t, res.Headline(), res.Known()[0].Text)
	require.NoError(t, testreport.Write(dir, res))
	junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
	require.NoError(t, err)
	require.Equal(t, len(s.Records), strings.Count(string(junit), `<skipped message="known`))

	second := fixture.ReadCase(t, savedRecords+"dual-write.ack-first.json.gz")
	second.Learned.Baseline = l.Baseline
	require.Equal(t, verify.Fail, Conclude(second.Learned, second.Records).Verdict, "another defect under a listed fault")
}

func TestAKnownFindingMayComeAtRandom(t *testing.T) {
	l, r := tell(1, Settings{}, stories["a job that never moves"].plot)
	l.Baseline = Baseline(l, []Record{r})
	r.Fault = atRandom
	require.Equal(t, verify.Pass, Judge(l, r).Verdict)

	_, r = tell(1, Settings{}, stories["a kill that met no attempt"].plot)
	r.Fault = atRandom
	require.Equal(t, verify.Pass, Judge(l, r).Verdict, "earlier releases gave it the entry's id")
}

func TestABaselineNeverAcceptsAnInvalidRun(t *testing.T) {
	l, r := tell(1, Settings{}, instead(func(*story) {}))
	known := Baseline(l, []Record{r})
	r.Unanswered = []string{"The application asked for /other."}
	require.Empty(t, Baseline(l, []Record{r}))
	l.Baseline = known
	require.Equal(t, verify.Invalid, Judge(l, r).Verdict)
	require.Equal(t, known, Baseline(l, []Record{r}))
}

func TestAnEntryGoesOnlyIfItsFaultsRan(t *testing.T) {
	s, fixed := fixture.ReadCase(t, savedRecords+"dual-write.json.gz"), fixture.ReadCase(t, savedRecords+"dual-write.fixed.json.gz")
	l := fixed.Learned
	l.Baseline = Baseline(s.Learned, s.Records)
	l.Baseline[0].Reason = "an outbox is planned"
	require.Empty(t, Baseline(l, fixed.Records))
	require.Contains(t, fmt.Sprint(Conclude(l, fixed.Records).Notes), dualWrite)

	require.NotContains(t, fmt.Sprint(Conclude(l, fixed.Records[:1]).Notes), dualWrite)
	left := Baseline(l, fixed.Records[:1])[0]
	require.Len(t, left.Faults, 3)
	require.Equal(t, l.Baseline[0].Reason, left.Reason)
	l.OnlyStep = "relay: DELETE outbox"
	require.Equal(t, l.Baseline, Baseline(l, fixed.Records))
}

func TestEachIDIsInTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/test/findings.md")
	require.NoError(t, err)
	for _, id := range IDs() {
		require.Contains(t, string(manual), "`"+id+"`")
	}
}

func TestABaselineDoesNotAcceptASecondGapInOneProcess(t *testing.T) {
	s := fixture.ReadCase(t, "testdata/two-gaps.json.gz")
	l := s.Learned
	l.Baseline = Baseline(l, s.Records)
	both := []string{"Redis LPUSH", "Redis RPUSH"}
	require.Equal(t, both, l.Baseline[0].Steps)
	require.Equal(t, verify.Pass, Conclude(l, s.Records).Verdict)
	for _, step := range both {
		l.Baseline[0].Steps = []string{step, "gone"}
		res := Conclude(l, s.Records)
		require.Equal(t, verify.Fail, res.Verdict)
		require.Contains(t, res.Headline(), "at another step")
		require.NotContains(t, res.Distinct()[0].Example.Command, step)
		require.Equal(t, both, Baseline(l, s.Records)[0].Steps)
	}
	// Without a harmless step between them, they are one gap.
	for i, c := range s.Records[0].Breaks.Cases {
		if !strings.HasSuffix(c.Label, "PUSH") {
			s.Records[0].Breaks.Cases[i].Untried = "it did not come"
		}
	}
	require.Equal(t, verify.Pass, Conclude(l, s.Records).Verdict)
}

func TestARepeatCannotTakeBackALoss(t *testing.T) {
	s := fixture.ReadCase(t, savedRecords+"dual-write.json.gz")
	m, lost, clean := facts.ModelOf(s.Learned), facts.Record(s.Records[0]), facts.Record(s.Learned.Runs[0])
	require.True(t, Counting(m, &lost, &clean) == &lost)
	require.Equal(t, lost.Fault, Counting(m, &clean, &lost).Fault)
}

func TestAnEntryWithAFormerIDStillAcceptsItsDefect(t *testing.T) {
	for former, plot := range map[defect]func(*story){
		notRetried:       stories["a retry in another language"].plot,
		lostUnexplained:  stories["a slow COMMIT loses the email"].plot,
		lostWithoutFault: queued,
	} {
		l, r := tell(1, Settings{}, plot)
		records := []Record{r}
		if former == lostWithoutFault {
			records = nil
		}
		now := Baseline(l, records)
		require.NotEqual(t, string(former), now[0].ID)
		l.Baseline = []record.Known{{ID: string(former), Faults: now[0].Faults, Reason: "planned"}}
		res := Conclude(l, records)
		require.Equal(t, verify.Pass, res.Verdict, former)
		require.NotContains(t, fmt.Sprint(res.Notes), "no longer occurs")
		now[0].Reason = "planned"
		require.Contains(t, Baseline(l, records), now[0])

		l.Baseline[0].ID = string(twoSenders)
		require.Equal(t, verify.Fail, Conclude(l, records).Verdict, "another symptom")
	}
}

func TestAnEntryAcceptsItsSymptomOnlyUnderItsOwnFaultsPlaceAndSteps(t *testing.T) {
	l, twice := tell(1, Settings{}, after(func(s *story) { s.confirm(3) }))
	_, lost := tell(1, Settings{}, instead(func(*story) {}))
	guessed := record.Known{ID: string(twoSenders), Faults: []string{twice.Fault}, Reason: "planned"}
	l.Baseline = []record.Known{guessed}
	res := Conclude(l, []Record{twice})
	require.Equal(t, verify.Pass, res.Verdict)
	require.NotContains(t, fmt.Sprint(res.Notes), "no longer occurs")
	require.Equal(t, verify.Fail, Judge(l, lost).Verdict, "another symptom")
	updated := Baseline(l, []Record{twice})
	require.Len(t, updated, 1)
	require.Equal(t, []string{string(repeated), guessed.Reason}, []string{updated[0].ID, updated[0].Reason})
	for _, twice.Fault = range []string{"another", atRandom} {
		require.Equal(t, verify.Fail, Judge(l, twice).Verdict, twice.Fault)
	}

	s := fixture.ReadCase(t, "testdata/two-gaps.json.gz")
	l = s.Learned
	l.Baseline = Baseline(l, s.Records)
	entry := &l.Baseline[0]
	entry.ID = string(jobLost)
	require.Equal(t, verify.Pass, Conclude(l, s.Records).Verdict)
	entry.Steps = entry.Steps[:1]
	require.Equal(t, verify.Fail, Conclude(l, s.Records).Verdict, "another step")
	entry.Steps, entry.Place = nil, "elsewhere"
	require.Equal(t, verify.Fail, Conclude(l, s.Records).Verdict, "another place")
}

func TestAReleasedBaselineAcceptsStepsUnderTheirNewNames(t *testing.T) {
	s := fixture.ReadCase(t, "testdata/two-gaps.json.gz")
	l, breaks := s.Learned, s.Records[0].Breaks
	l.Baseline = Baseline(l, s.Records)
	for i, step := range breaks.Steps {
		renamed := &breaks.Steps[i]
		renamed.Name, renamed.Former = fmt.Sprint("renamed ", i), step.Name
		for j, c := range breaks.Cases {
			if c.Label == step.Label() {
				breaks.Cases[j].Label = renamed.Label()
			}
		}
	}
	require.Equal(t, verify.Pass, Conclude(l, s.Records).Verdict)
	require.Contains(t, Baseline(l, s.Records)[0].Steps[0], "renamed")
}

func TestAnEntryMatchesUnderAnyOfTheEqualProcesses(t *testing.T) {
	s := fixture.ReadCase(t, savedRecords+"dual-write.json.gz")
	l := s.Learned
	current := Baseline(l, s.Records)
	current[0].Reason = "an outbox is planned"
	l.Baseline = slices.Clone(current)
	l.Baseline[0].Place = "web-2"
	require.Equal(t, verify.Fail, Conclude(l, s.Records).Verdict)

	l.Equal = faults.Equal{"web-2": "web"}
	res := Conclude(l, s.Records)
	require.Equal(t, verify.Pass, res.Verdict)
	require.NotContains(t, fmt.Sprint(res.Notes), "no longer occurs")
	require.Contains(t, fmt.Sprint(res.Notes), "The steps of web include those of web-2")
	require.Equal(t, current, Baseline(l, s.Records))
}
