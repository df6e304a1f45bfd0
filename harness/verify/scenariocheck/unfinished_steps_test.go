package scenariocheck

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/verify"
)

func TestScenarioChecksBlameTheSystemOnlyAfterTheirStepHasFinished(t *testing.T) {
	t.Parallel()
	step := func(name string, finished bool) evidence.Fault {
		return evidence.Fault{Name: name, End: sec, Outcome: evidence.Installed, Witness: "seen", Count: 1, Unfinished: !finished}
	}
	campaignWithoutRows := func(finished bool) *evidence.History {
		o := evidence.Op{Name: "campaign", Outcome: evidence.OpUnknown, Campaign: &evidence.Campaign{
			ID: CampaignAfterBounces, Recipients: []string{"ann@customers.test"}, Keys: []string{"campaign:ann"},
		}}
		if finished {
			o.Outcome = evidence.OpOK
		}
		return &evidence.History{Ops: []evidence.Op{o}, Final: &evidence.Final{}}
	}
	// One email is accepted at its first attempt, and should have been rejected.
	accepted := func(finished bool) *evidence.History {
		h := down(0, 0, 1)
		h.Ops[0].Recipient = responses.PhoneNumber(responses.FailsAlwaysNumber, 1)
		h.Attempts[0].Stored = true
		h.Attempts[0].To = 2 * sec
		h.Phases = []evidence.Phase{{Name: "heal", At: sec}}
		if finished {
			h.Phases[0].At = 3 * sec
		}
		return h
	}
	for check, history := range map[string]func(finished bool) *evidence.History{
		EveryReader:      campaignWithoutRows,
		BouncesSuppress:  campaignWithoutRows,
		"exact-attempts": accepted,
		StillTried:       accepted,
		"parked-and-alerted": func(finished bool) *evidence.History {
			return &evidence.History{Faults: []evidence.Fault{step("malformed-events", finished)}, Final: &evidence.Final{}}
		},
		QuotaReturns: func(finished bool) *evidence.History {
			steps := []evidence.Fault{step(faults.ProviderQuota, true), step(faults.FloodName, finished)}
			return &evidence.History{Faults: steps, Final: &evidence.Final{Alerts: make([]evidence.Alert, 1)}}
		},
		"recovers-without-restart": func(finished bool) *evidence.History {
			h := infraRun()
			h.Attempts = slices.DeleteFunc(h.Attempts, func(a evidence.Attempt) bool { return a.DotAt > 20*sec })
			if !finished {
				h.Ops = slices.DeleteFunc(h.Ops, func(o evidence.Op) bool { return o.Intended > 20*sec })
			}
			return h
		},
	} {
		t.Run(check, func(t *testing.T) {
			verdict := func(finished bool) verify.Verdict {
				worst := verify.Pass
				for _, f := range runChecks(history(finished), nil, check) {
					worst = verify.Worse(worst, f.Verdict)
				}
				return worst
			}
			require.Equal(t, verify.Fail, verdict(true))
			require.Equal(t, verify.Invalid, verdict(false))
		})
	}
}
