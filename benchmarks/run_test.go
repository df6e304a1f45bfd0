package benchmarks

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// runSections runs sections that need no infrastructure and returns what was saved.
func runSections(t *testing.T, ctx context.Context, size size, sections ...section) (*Result, error) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "doc.md")
	r := &runner{cfg: Config{Out: out, Say: func(string) {}}, size: size, result: &Result{}}
	err := r.run(ctx, sections)
	require.FileExists(t, out)
	saved, readErr := Read(filepath.Join(filepath.Dir(out), "doc.json"))
	require.NoError(t, readErr)
	return saved, err
}

func succeed(r *runner, _ context.Context) error {
	r.result.Dead = &Dead{Emails: 7}
	return nil
}

func hang(_ *runner, ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

func TestFailedSectionLosesNothing(t *testing.T) {
	t.Parallel()
	saved, err := runSections(t, t.Context(), size{sectionBound: 50 * time.Millisecond, runBound: time.Minute},
		section{"error", func(*runner, context.Context) error { return errors.New("no broker answered") }},
		section{"hang", hang},
		section{"good", succeed},
	)
	require.ErrorContains(t, err, "no broker answered")
	require.Len(t, saved.Sections, 3)
	require.Equal(t, "no broker answered", saved.Sections[0].Error)
	require.Contains(t, saved.Sections[1].Error, "not done within")
	require.Empty(t, saved.Sections[2].Error)
	require.Equal(t, 7, saved.Dead.Emails)
}

func TestInterruptKeepsWhatWasMeasured(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancelCause(t.Context())
	cause := errors.New("interrupted by the user")
	saved, err := runSections(t, ctx, size{sectionBound: time.Minute, runBound: time.Minute},
		section{"good", succeed},
		section{"cut", func(r *runner, ctx context.Context) error { interrupt(cause); return hang(r, ctx) }},
		section{"next", func(*runner, context.Context) error { t.Error("started after the interrupt"); return nil }},
	)
	require.ErrorIs(t, err, cause)
	require.Len(t, saved.Sections, 2)
	require.Equal(t, cause.Error(), saved.Sections[1].Error)
	require.Equal(t, 7, saved.Dead.Emails)
}

func TestRunIsBounded(t *testing.T) {
	t.Parallel()
	saved, err := runSections(t, t.Context(), size{sectionBound: time.Minute, runBound: -time.Second}, section{"late", succeed})
	require.ErrorContains(t, err, "the run took longer")
	require.Nil(t, saved.Dead)
}

func TestAnInterruptAfterTheWarningKeepsTheOtherSections(t *testing.T) {
	t.Parallel()
	cfg := Config{Out: filepath.Join(t.TempDir(), "doc.md"), Only: []string{"hops"}, Say: func(string) {}}
	r := &runner{cfg: cfg, size: quickSize, result: &Result{}}
	earlier := &Result{Sections: []SectionOutcome{{Name: "dead"}}, Dead: &Dead{Emails: 7}}
	require.NoError(t, earlier.Save(r.resultPath()))

	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	require.ErrorIs(t, r.run(ctx, []section{{"hops", hang}}), context.Canceled)
	saved, err := Read(r.resultPath())
	require.NoError(t, err)
	require.Equal(t, earlier, saved)
}
