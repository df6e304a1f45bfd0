package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestTheLogReaderEndsAWaitOnlyByATrueProof(t *testing.T) {
	t.Parallel()
	const legal, cause, delay = "legal-transitions", "failures-have-a-cause", "retry-discipline"
	// claim gives the row the columns of a release with the dot window.
	claim := func(m *mail, dotToken string) *mail {
		m.confirmed().claimed("notifyd-1.w1").change(map[string]string{"dot_token": dotToken, "changed_at": m.pg(0)})
		return m
	}
	kill := func(m *mail, wait time.Duration) {
		m.w.process("notifyd-1", "killed")
		m.w.pass(wait)
	}
	fail := func(m *mail) { m.settled("FAILED", map[string]string{"next_attempt_at": m.pg(m.delay())}) }
	for name, c := range map[string]struct {
		before   func(m *mail)
		noReader bool
		want     []string
	}{
		"a kill":                    {before: func(m *mail) { kill(claim(m, "1"), 4*time.Second) }},
		"a broken connection":       {before: func(m *mail) { fail(claim(m, "1").try(lostBeforeStored)) }},
		"within the dot window":     {before: func(m *mail) { kill(claim(m, "1"), 2*time.Second) }, want: []string{legal}},
		"an earlier release's":      {before: func(m *mail) { kill(claim(m, "0"), 4*time.Second) }, want: []string{legal}},
		"a release without it":      {before: func(m *mail) { kill(claim(m, ""), 4*time.Second) }, want: []string{legal}},
		"no reader":                 {before: func(m *mail) { kill(claim(m, "1"), 4*time.Second) }, noReader: true, want: []string{legal}},
		"the email was stored":      {before: func(m *mail) { fail(claim(m, "1").try(lost250)) }, want: []string{legal}},
		"the worker was not gone":   {before: func(m *mail) { claim(m, "1").w.pass(4 * time.Second) }, want: []string{cause}},
		"the delay after a refusal": {before: func(m *mail) { fail(claim(m, "1").try(refuse("451 4.3.0 later"))) }, want: []string{delay}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld("at-least-once", "plain")
			if !c.noReader {
				w.meta.Params[evidence.ParamPostfixLog] = "true"
			}
			m := w.mail("b1")
			c.before(m)
			w.pass(110 * time.Millisecond) // less than the retry delay
			m.settled("PENDING", map[string]string{"unsettled": "0", "next_attempt_at": m.pg(0)})
			w.pass(20 * time.Millisecond)
			m.claimed("notifyd-2.w1").try().sent()
			var found []string
			for _, f := range w.rest().evaluate().Findings {
				if f.Invariant == legal || f.Invariant == cause || f.Invariant == delay {
					found = append(found, f.Invariant)
				}
			}
			require.Equal(t, c.want, found)
		})
	}
}
