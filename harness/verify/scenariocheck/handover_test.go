package scenariocheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

func TestThePeerMustTakeOverInTime(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	op := func(name string, at int64, answer string) evidence.Op {
		return evidence.Op{Name: name, Key: "a", Call: at * second, Return: at * second, Outcome: evidence.OpOK, Answer: answer}
	}
	ticket := []evidence.Op{op("confirm", 10, "")}
	reminder := []evidence.Op{op(evidence.OpNotify, 1, ""), op("cancel", 10, "")}
	for name, c := range map[string]struct {
		fault    string
		ops      []evidence.Op
		arrives  int64 // 0: never
		findings int
	}{
		"in time after a stop":  {faults.InstanceStoppedName, ticket, 20, 0},
		"late after a stop":     {faults.InstanceStoppedName, ticket, 21, 1},
		"in time in an outage":  {"instance-loses-server", ticket, 70, 0},
		"late in an outage":     {"instance-loses-server", ticket, 71, 1},
		"never":                 {"instance-loses-server", ticket, 0, 1},
		"only after the repair": {"instance-loses-server", []evidence.Op{op("confirm", 99, "")}, 101, 1},
		"reported late":         {faults.InstanceStoppedName, []evidence.Op{ticket[0], op("ask", 21, "pending")}, 11, 1},
		"reminder stopped":      {"instance-loses-server", reminder, 0, 0},
		"reminder sent":         {"instance-loses-server", reminder, 80, 1},
	} {
		fault := evidence.Fault{Name: c.fault, Start: 5 * second, End: 100 * second, Outcome: evidence.Installed, Witness: "seen"}
		h := &evidence.History{Meta: &evidence.Meta{}, Faults: []evidence.Fault{fault}, Ops: c.ops}
		if at := c.arrives * second; at > 0 {
			h.Attempts = []evidence.Attempt{{Key: "a", From: at, DotAt: at, To: at, Stored: true}}
		}
		require.Len(t, runChecks(h, nil, PeerTakesOver), c.findings, name)
	}
}
