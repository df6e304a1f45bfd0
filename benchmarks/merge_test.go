package benchmarks

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeptSectionsNameTheirCommit(t *testing.T) {
	t.Parallel()
	earlier := resultOf(15, 13, 1000, 1)
	earlier.Run.Revision, earlier.Recovery = "second", []RecoveryGap{{}}
	earlier.Sections = []SectionOutcome{{Name: "hops"}, {Name: "limits"}, {Name: recovery}, {Name: "scale", Later: &Later{Revision: "first"}}}
	now := Result{
		Run: RunInfo{Revision: "third"}, Limited: &Limited{},
		Sections: []SectionOutcome{{Name: "hops", Error: "no broker"}, {Name: "limits"}, {Name: recovery}},
	}
	all := now.completed(earlier)
	require.Same(t, now.Limited, all.Limited)
	require.Nil(t, all.origin("limits"))
	require.Equal(t, earlier.Recovery, all.Recovery, "a run without evidence keeps it")
	text, err := markdown(all, detailsPage, "")
	require.NoError(t, err)
	require.Regexp(t, `hop by hop\n\n\*From another run: .*second`, text)
	require.Regexp(t, `as large\n\n\*From another run: .*first`, text)
	require.Contains(t, text, "with third.")
	require.Contains(t, string(picture(all)), "bare clients *")
}

func TestMergeAfterARequiredRunReachesBothPages(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		only          []string
		failing, want string
	}{
		"a section of the second page": {only: []string{"hops"}, want: `\*\*p50 7.2 s.*with commit-b`},
		"a required section":           {only: []string{"dead"}, want: `\(other run\) \| \*\*p50 7.3 s.*commit-c.*with commit-b`},
		"all sections":                 {want: `queue \| \*\*p50 7.3 s.*with commit-c`},
		"all but a required section":   {failing: "dead", want: `queue \| \*\*p50 7.2 s.*commit-c.*with commit-b`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := filepath.Join(t.TempDir(), "doc.md")
			sameMachine := requiredRun
			sameMachine.cores = wholeRun.cores
			require.NoError(t, wholeRun.into(t, out))
			require.NoError(t, sameMachine.into(t, out))
			merge := replay{cfg: Config{Merge: true, Only: c.only}, revision: "commit-c", cores: 2, deadMillis: 7300, failing: c.failing}
			require.Equal(t, c.failing != "", merge.into(t, out) != nil)
			first, second := bothPages(t, out)
			require.Regexp(t, "(?s)"+c.want, first)
			require.Contains(t, second, "commit-c")
			require.NotContains(t, second, "commit-b")
		})
	}
}

func TestMergeRefusesToChangeAPageOfAnotherMachine(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "doc.md")
	require.NoError(t, wholeRun.into(t, out))
	require.NoError(t, requiredRun.into(t, out))
	merge := func(section string, cores int) error {
		return replay{cfg: Config{Merge: true, Only: []string{section}}, cores: cores}.into(t, out)
	}
	require.ErrorContains(t, merge("dead", 2), "measured on 8 cores")
	require.ErrorContains(t, merge("hops", 8), "measured on 2 cores")
	require.NoError(t, merge("hops", 2))
}

// Results of earlier releases have two ratios whose sides are in different sections.
func TestNoRatioMixesTwoRuns(t *testing.T) {
	t.Parallel()
	r := resultOf(15, 13, 1000, 1)
	r.Drains = nil
	r.TicketQueue = []QueueRate{{Prefetch: 10, System: 500}}
	r.Backlog = &Comparison{Flood: 50_000, Layouts: []Layout{layoutOf(shippedLayout, 20)}}
	r.Latency = []Comparison{{Flood: 50_000, Layouts: []Layout{layoutOf(onePoolLayout, 60)}}}
	finding := func() string {
		e := r.splitExperiment()
		return e.Finding(e.Before[0])
	}
	require.Equal(t, "0.25", r.drainRatio().String())
	require.Equal(t, "3 × as long", finding())

	later := &Later{Revision: "later"}
	r.Sections = []SectionOutcome{{Name: "queues", Later: later}, {Name: "backlog", Later: later}}
	require.Equal(t, "–", r.drainRatio().String())
	require.Empty(t, finding())
}
