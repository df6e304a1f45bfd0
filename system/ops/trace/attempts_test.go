package trace

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

func atSecond(seconds int) time.Time { return time.Unix(int64(1_800_000_000+seconds), 0) }

func TestStepsTellEachAttempt(t *testing.T) {
	t.Parallel()
	failed := func(position, number, seconds int, outcome string, counted bool) Attempt {
		return Attempt{
			Position: position, Number: number, Token: int64(position), EndedAt: atSecond(seconds), Provider: "primary", Stage: "rcpt",
			Outcome: outcome, Counted: counted,
		}
	}
	sent := func(attempts int, token int64, provider string) delivery.Row {
		return delivery.Row{Status: delivery.Sent, Attempts: attempts, Token: token, Provider: provider, SentAt: new(atSecond(70))}
	}
	for name, c := range map[string]struct {
		row      delivery.Row
		attempts []Attempt
		want     string
	}{
		"at once": {sent(1, 1, ""), nil, `^Attempt 1 was accepted by the primary provider.$`},
		"the delays show": {
			sent(3, 3, ""),
			[]Attempt{failed(1, 1, 0, refused, true), failed(2, 2, 10, unconfirmed, true)},
			`^Attempt 1 failed.*\n.*10 seconds later, attempt 2 .*may have arrived.\n.*1 minute later, attempt 3 was accepted.*$`,
		},
		"a failover": {
			sent(1, 1, "backup"),
			[]Attempt{failed(1, 1, 70, refused, false)},
			`^The primary .*does not count.*\n.*other provider at once. Attempt 1 was accepted by the backup provider.$`,
		},
		"a failover with a claim of its own": {
			sent(1, 2, "backup"),
			[]Attempt{failed(1, 1, 70, refused, false)},
			`other provider at once. Attempt 1 was accepted by the backup provider.$`,
		},
		"the primary is avoided":     {sent(1, 1, "backup"), nil, `The primary was not asked`},
		"a row of an older release":  {sent(3, 3, ""), nil, `^Not recorded: 2 attempts.*\nAttempt 3 was accepted.*$`},
		"an older process took part": {sent(3, 3, ""), []Attempt{failed(1, 2, 0, interrupted, true)}, `^Not recorded: 1 attempt .*\nAttempt 2 .*killed.*\n.*attempt 3.*$`},
		"a long outage": {
			sent(4, 100, ""),
			[]Attempt{failed(1, 1, 0, refused, false), failed(99, 3, 9, refused, true)},
			`^.*\nNot kept: 97 more failed attempts.\nAttempt 3 failed.*\n.*attempt 4.*$`,
		},
		"reconciled": {sent(1, 1, ""), []Attempt{failed(1, 1, 0, unconfirmed, true)}, `^Attempt 1 .*\n.*accepted after all.$`},
	} {
		var lines []string
		for _, step := range (Facts{Row: c.row, Attempts: c.attempts}).Steps() {
			lines = append(lines, step.Text)
		}
		require.Regexp(t, c.want, strings.Join(lines, "\n"), name)
	}
}

func TestASecondCopyDependsOnThePolicy(t *testing.T) {
	t.Parallel()
	r := delivery.Row{Status: delivery.Sent, Attempts: 2, Unresolved: 2}
	require.Contains(t, copiesNote(r, delivery.AtLeastOnce), "more than once")
	require.Contains(t, copiesNote(r, delivery.Idempotent), "only once")
	r.Unresolved = 1
	require.Empty(t, copiesNote(r, delivery.AtLeastOnce))
}
