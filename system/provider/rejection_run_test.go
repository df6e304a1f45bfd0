package provider

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// firstInferred returns the number of the first of 200 emails that is taken to be about the account, or 0.
func firstInferred(t *testing.T, domains int, reply func(n int, to string) string) int {
	t.Helper()
	var run RejectionRun
	for n := 1; n <= 200; n++ {
		to := fmt.Sprintf("%s@%s.example", "user"+strings.Repeat("x", n%50), strings.Repeat("d", 1+n%domains))
		var err error
		if said := reply(n, to); said != "250" {
			err = heard(t, StageRcpt, said, to)
		}
		got := run.Observe(to, err)
		if f, _ := FailureOf(got); f.Inferred {
			require.Equal(t, "account", label(t, got, to))
			return n
		}
		require.Equal(t, err, got)
	}
	return 0
}

func TestRejectionRun(t *testing.T) {
	t.Parallel()
	const no = "554 5.7.1 Nope"
	always := func(s string) func(int, string) string { return func(int, string) string { return s } }
	every := func(nth int, s string) func(int, string) string {
		return func(n int, _ string) string { return map[bool]string{true: s, false: no}[n%nth == 0] }
	}
	for name, c := range map[string]struct {
		domains int
		reply   func(n int, to string) string
		want    int
	}{
		"twenty for five domains":     {5, always(no), 20},
		"four domains":                {4, always(no), 0},
		"an accepted email between":   {9, every(20, "250"), 0},
		"other refusals between":      {9, every(2, "550 5.1.1 No such user"), 39},
		"temporary":                   {9, always("451 4.3.0 Nope"), 0},
		"address":                     {9, always("550 5.1.1 Nope"), 0},
		"address without a code":      {9, always("550 Unknown user"), 0},
		"address that a relay quotes": {9, always("550 host mx said: 550 no such user"), 0},
		"size":                        {9, always("554 Message too large"), 0},
		"ids and recipients differ": {9, func(n int, to string) string {
			local, domain, _ := strings.CutLast(to, "@")
			return fmt.Sprintf("554 <%s>: Nope %s at %s, id=%s (%x1.%d) - gsmtp", strings.ToUpper(to), local, domain, strings.Repeat("q", n), n*7919, n)
		}, 20},
		"words differ": {9, func(n int, _ string) string { return "554 N" + strings.Repeat("o", n) }, 0},
		"many other replies do not push a run out": {9, func(n int, _ string) string {
			return map[bool]string{true: no, false: "554 N" + strings.Repeat("o", n)}[n%10 == 0]
		}, 200},
	} {
		require.Equal(t, c.want, firstInferred(t, c.domains, c.reply), name)
	}
}

func TestRunLastsUntilAnEmailIsAccepted(t *testing.T) {
	t.Parallel()
	var run RejectionRun
	rejected := &PermanentError{Failure{Stage: StageDot, Code: 554, Err: errors.New("Nope")}}
	for n := range 30 {
		f, _ := FailureOf(run.Observe(fmt.Sprintf("a@d%d.example", n), rejected))
		require.Equal(t, n >= 19, f.Inferred)
	}
	require.NoError(t, run.Observe(bob, nil))
	require.Same(t, rejected, run.Observe(bob, rejected))
}
