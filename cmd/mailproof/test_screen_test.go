//go:build linux

package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/application"
	"mailproof/apptest/fixture"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func TestTheLastScreenForOneDefectFitsFortyLines(t *testing.T) {
	s := fixture.ReadCase(t, "../../apptest/judge/testdata/records/dual-write.json.gz")
	res := judge.Conclude(s.Learned, s.Records)
	res.Steps = slices.Repeat(res.Steps, 10)
	var out strings.Builder
	show := newTestScreen(&out)
	for _, f := range res.Faults {
		show.done(f)
	}
	require.Equal(t, 1, strings.Count(out.String(), "\n  "), "the note on failed orders is printed once")
	out.Reset()
	show.end(res, "report")
	require.LessOrEqual(t, strings.Count(out.String(), "\n"), 40)
}

func TestTheLastLineFitsATerminalAndWhatWasNotTestedStandsAbove(t *testing.T) {
	paths, err := filepath.Glob("../../apptest/judge/testdata/records/[d-k]*.json.gz")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		s := fixture.ReadCase(t, path)
		res := judge.Conclude(s.Learned, s.Records)
		res.NotTested = []string{strings.Repeat("long ", 100), "another"}
		var out strings.Builder
		newTestScreen(&out).end(res, "report")
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		last := lines[len(lines)-1]
		require.LessOrEqual(t, utf8.RuneCountInString(last), 80, last)
		require.True(t, strings.HasPrefix(last, strings.ToUpper(string(res.Verdict))+"  "), last)
		require.Contains(t, lines, "  another")
		require.Contains(t, out.String(), res.Summary)
		if found := res.Distinct(); len(found) > 0 {
			require.Contains(t, last, found[0].Text[:30])
		}
	}
}

func TestTheScreenShowsAnExampleOfEachSymptomAndWhatHappenedNext(t *testing.T) {
	for name, want := range map[string]string{
		"example-hides-other-cause": `(?s)In refused, .*18 emails: .*Usual causes:\n   - An error of the connection is not retried.*Another example.*7 emails: .*This reply is not retried`,
		"record-blocks-retry":       `then: INSERT notifications failed.*duplicate key.*INSERT INTO notifications.*\n.*then: .*worker\.log.*duplicate key`,
		"attempts-spent-at-once":    `(?s)then: .*cron\.log.*attempts are used up`,
	} {
		s := fixture.ReadCase(t, "../../apptest/judge/testdata/records/"+name+".json.gz")
		var out strings.Builder
		newTestScreen(&out).end(judge.Conclude(s.Learned, s.Records), "report")
		require.Regexp(t, want, out.String())
	}
}

func TestAnAbridgedTimelineKeepsTheFirstCopyAndWhatFollowedIt(t *testing.T) {
	for timeline, want := range map[string]string{
		"a b c D e f G":         "a b c D e f G",
		"a b c d e f g h i":     "a b c d … h i",
		"a B c d e f g h I":     "a B c d … h I",
		"a b c d E f g h I":     "… E f g h I",
		"a b c d E f g h i j K": "… E f g … j K",
	} {
		mail := result.Mail{Detail: "why", Next: []string{"nothing"}}
		for _, name := range strings.Fields(timeline) { // a capital is a copy
			moment := result.Moment{Kind: result.MomentEvent, Text: name}
			if name == strings.ToUpper(name) {
				moment.Kind = result.MomentStored
			}
			mail.Moments = append(mail.Moments, moment)
		}
		lines := abridge(result.MailGroup{Mail: mail})
		shown := strings.ReplaceAll(strings.Join(lines[2:], " "), "+0.00 s", "")
		require.Equal(t, want+" then: nothing", strings.Join(strings.Fields(shown), " "))
	}
}

func TestSkipIsTheOppositeOfOnly(t *testing.T) {
	file, f := application.File{Order: "x"}, testFlags{network: "none", skip: []string{"paused", "flood"}}
	require.NoError(t, f.check(file))
	require.Len(t, f.chosen(file), len(testFlags{}.chosen(file))-1)
	require.NotContains(t, f.chosen(file), "paused")
	f.only = []string{"paused"}
	require.ErrorContains(t, f.check(file), "no fault")
	f.skip = []string{"pause"}
	require.ErrorContains(t, f.check(file), `--skip: fault "pause" does not exist; did you mean "paused"?`)
}

func TestAQuickTestKeepsTheBaselineOfTheOtherFaults(t *testing.T) {
	const records = "../../apptest/judge/testdata/records/"
	broken, fixed := fixture.ReadCase(t, records+"dual-write.json.gz"), fixture.ReadCase(t, records+"dual-write.fixed.json.gz")
	quick := func(s fixture.Saved) []record.Record {
		return slices.DeleteFunc(slices.Clone(s.Records), func(r record.Record) bool { return !apptest.IsQuick(r.Fault) })
	}
	whole := judge.Baseline(broken.Learned, broken.Records)
	broken.Learned.Baseline, fixed.Learned.Baseline = whole, whole
	require.Equal(t, verify.Pass, judge.Conclude(broken.Learned, quick(broken)).Verdict)
	require.Equal(t, whole, judge.Baseline(broken.Learned, quick(broken)))

	require.NotEmpty(t, quick(fixed))
	require.NotContains(t, strings.Join(judge.Conclude(fixed.Learned, quick(fixed)).Notes, " "), "no longer occurs")
	updated := judge.Baseline(fixed.Learned, quick(fixed))
	require.Len(t, updated, 1)
	require.Subset(t, updated[0].Faults, slices.DeleteFunc(slices.Clone(whole[0].Faults), apptest.IsQuick))
	require.Equal(t, whole[0].Steps, updated[0].Steps)
}

func TestALogSaysOnceThatTheFaultsBegin(t *testing.T) {
	var out strings.Builder
	show := newTestScreen(&out)
	show.plan = "faults"
	for _, name := range []string{"no fault", "paused", "refused"} {
		show.begin(name, "learning")
	}
	require.Equal(t, "learning\nfaults\n", out.String())
}
