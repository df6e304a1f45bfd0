package verify

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestAPanicIsReportedOnceWithItsMessageAndLine(t *testing.T) {
	t.Parallel()
	const (
		recovery = "mailproof/system/platform/retry.Safely.func1()\n\tmailproof/system/platform/retry/panic.go:26 +0x3d\npanic({0x1})\n\truntime/panic.go:860 +0x13a\n"
		cause    = "strings.Repeat()\n\tstrings/strings.go:9 +0x1\nworker.render()\n\tmailproof/system/sending/worker/render.go:42 +0x8a6\n" +
			"worker.send()\n\tmailproof/system/sending/worker/attempt.go:158 +0x425\n"
	)
	logged := func(field string) string {
		line, err := json.Marshal(map[string]any{"attempts": 1, "kind": "task-panicked", field: "panic: no seat\ngoroutine 3 [running]:\n" + recovery + cause})
		require.NoError(t, err)
		return string(line)
	}
	var r Report
	findPanics(evidence.Log{
		Process: "notifyd-1", PanicEntries: 110,
		Panics: []string{
			logged("error"), logged("detail"), "attempt 2 of 6: panic: no seat\ngoroutine 3 [running]:\n" + recovery + cause,
			"fatal error: concurrent map writes\n\ngoroutine 7 [running]:\n" + cause,
		},
	}, &r)
	const rest = ", at system/sending/worker/render.go:42; 110 entries of its log mention a panic"
	require.Len(t, r.out.Findings, 2)
	require.Equal(t, "notifyd-1 logged a panic: no seat"+rest, r.out.Findings[0].Text)
	require.Equal(t, "notifyd-1 logged a panic: fatal error: concurrent map writes"+rest, r.out.Findings[1].Text)
}

func TestTheListedFindingsOfACheckIncludeItsWorst(t *testing.T) {
	t.Parallel()
	check := Check{Name: "many", Run: func(_ *Evidence, r *Report) {
		for range MaxFindings {
			r.out.Findings = append(r.out.Findings, Finding{Verdict: Invalid})
		}
		r.Breach("", "the last one fails")
	}}
	var res Result
	evaluateOne(&Evidence{History: &evidence.History{Final: &evidence.Final{}}}, check, &res)
	require.Len(t, res.Findings, MaxFindings)
	require.Equal(t, Fail, res.Findings[0].Verdict)
	require.Equal(t, MaxFindings+1, res.Checked[0].Findings)
}
