package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"mailproof/harness/evidence"
)

func TestAMistakeMayGet503OnlyWhilePostgresIsBroken(t *testing.T) {
	t.Parallel()
	const unavailable = `seats "[ " got 503 Service Unavailable: no database, which does not name seats`
	for name, c := range map[string]struct {
		reply    string
		broken   evidence.Server
		later    bool
		findings int
	}{
		"Postgres is broken":       {reply: unavailable, broken: evidence.Postgres},
		"Postgres breaks later":    {reply: unavailable, broken: evidence.Postgres, later: true, findings: 1},
		"Kafka is broken":          {reply: unavailable, broken: evidence.Kafka, findings: 1},
		"the mistake was accepted": {reply: "seats was accepted", broken: evidence.Postgres, findings: 1},
	} {
		w := twoOfEach()
		m := w.mail("b1")
		call := m.op("refusal", evidence.OpFail)
		call.Err = c.reply
		if fault := w.pass(time.Second).breaks(evidence.Stalled, c.broken, time.Second); !c.later {
			fault.Start = call.Call
		}
		m.delivered()
		assert.Len(t, w.rest().findingsOf(t, "mistakes-are-refused"), c.findings, name)
	}
}
