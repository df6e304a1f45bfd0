package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const storedRow = `{"id":1,"seq":1,"from":1,"key":"k1","recipient":"a@x","stage":"replied","stored":true,"reply_written":true,"code":250}` + "\n"

func TestAnAttemptThatStillRunsIsNoPass(t *testing.T) {
	for name, rows := range map[string]string{
		"held after the store": `{"id":2,"seq":0,"from":2,"key":"k1","recipient":"a@x","stage":"stored","stored":true}`,
		"a second copy":        storedRow + `{"id":2,"seq":0,"from":2,"key":"k1","recipient":"a@x","stage":"dot","stored":false}`,
		"not named yet":        storedRow + `{"id":2,"seq":0,"from":2,"stage":"mail","stored":false}`,
	} {
		for _, command := range []string{"compare", "compare --json"} {
			var out strings.Builder
			err := execute(t.Context(), &out, append(strings.Fields(command), "--keys", save(t, "k1\n"), "--ledger", save(t, rows))...)
			var v Verdict
			require.ErrorAs(t, err, &v, "%s: %s", command, name)
			require.Equal(t, 2, v.Code)
			require.Contains(t, v.Text, "attempt 2")
			require.Regexp(t, `\nundecided: .*attempt 2|"running": 1`, out.String())
			require.NotContains(t, out.String(), "pass")
		}
	}
}

func TestALostEmailFailsAlsoWhileAnAttemptRuns(t *testing.T) {
	rows := save(t, `{"id":1,"seq":0,"from":1,"key":"k1","stage":"stored","stored":true}`)
	err := execute(t.Context(), io.Discard, "compare", "--keys", save(t, "k1\nk2\n"), "--ledger", rows)
	require.Equal(t, Verdict{1, "compare: not every email arrived exactly once"}, err)
}

func TestCompareSkipsCommentsAndRefusesMistakes(t *testing.T) {
	keys, rows := save(t, "#k0\nk1\n"), save(t, storedRow)
	require.NoError(t, execute(t.Context(), io.Discard, "compare", "--keys", keys, "--ledger", rows))
	requireMistake(t, "line 1 and on line 2", "compare", "--keys", save(t, "k1\nk1\n"), "--ledger", rows)
	requireMistake(t, "--limit -1", "compare", "--keys", keys, "--ledger", rows, "--limit", "-1")
}
