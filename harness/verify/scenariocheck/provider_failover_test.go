package scenariocheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

// failoverEmail is requested and stored so many seconds into the run. It is never stored if that time is 0.
type failoverEmail struct {
	requested, stored int64
	backup            bool
}

// failoverHistory has an outage from second 10 to second 60.
func failoverHistory(fault string, emails []failoverEmail) *evidence.History {
	const second = int64(time.Second)
	outage := evidence.Span{From: 10 * second, To: 60 * second}
	h := &evidence.History{Meta: &evidence.Meta{}, Faults: []evidence.Fault{{Name: fault, Start: outage.From, Refused: []evidence.Span{outage}}}}
	for i, e := range emails {
		key, requested, stored := string(rune('a'+i)), e.requested*second, e.stored*second
		h.Ops = append(h.Ops, evidence.Op{Name: "confirm", Key: key, Intended: requested, Call: requested, Outcome: evidence.OpOK})
		if stored > 0 {
			h.Attempts = append(h.Attempts, evidence.Attempt{Key: key, From: stored, DotAt: stored, To: stored, Stored: true, Backup: e.backup})
		}
	}
	return h
}

func TestBothProvidersMustCarryEmails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		emails   []failoverEmail
		findings int
	}{
		"both do":                          {[]failoverEmail{{11, 12, true}, {61, 62, false}}, 0},
		"no failover":                      {[]failoverEmail{{11, 61, false}, {61, 62, false}}, 1},
		"no return":                        {[]failoverEmail{{11, 12, true}, {61, 62, true}}, 1},
		"only a pinned email has returned": {[]failoverEmail{{11, 12, true}, {9, 62, false}}, 1},
	} {
		require.Len(t, runChecks(failoverHistory(faults.ProviderFailsName, c.emails), nil, FailsOverAndReturns), c.findings, name)
	}
}

func TestOnlyTheFirstEmailMayWaitForASilentProvider(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault    string
		emails   []failoverEmail
		findings int
	}{
		"refused, in time":   {"mail-server-down", []failoverEmail{{11, 16, true}}, 0},
		"refused, late":      {"mail-server-down", []failoverEmail{{11, 17, true}}, 1},
		"refused, never":     {"mail-server-down", []failoverEmail{{11, 0, true}}, 1},
		"silent, in time":    {faults.ProviderSilentName, []failoverEmail{{11, 41, true}, {43, 48, true}}, 0},
		"silent, first late": {faults.ProviderSilentName, []failoverEmail{{11, 42, true}, {43, 48, true}}, 1},
		"silent, later late": {faults.ProviderSilentName, []failoverEmail{{11, 41, true}, {43, 49, true}}, 1},
	} {
		require.Len(t, runChecks(failoverHistory(c.fault, c.emails), nil, FailsOverInTime), c.findings, name)
	}
}
