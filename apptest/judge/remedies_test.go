package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

func TestALossAtAPublishHasARemedyOnlyIfItsCauseIsProved(t *testing.T) {
	produce := faults.Step{Process: "app", Service: "kafka", Name: "Kafka Produce mail", Former: "Kafka Produce"}
	commit := faults.Step{Process: "app", Service: "postgres", Name: "COMMIT orders"}
	forget := faults.Step{Process: "app", Service: "postgres", Name: "DELETE outbox"}
	ofWeb := faults.Step{Process: "web", Service: "postgres", Name: "COMMIT orders"}
	for name, c := range map[string]struct {
		steps []faults.Step
		id    defect
		usual []string
	}{
		"the order's only write was seen": {[]faults.Step{commit, produce}, dualWrite, nil},
		"no write was seen":               {[]faults.Step{produce}, dualWrite, missingBeforeQueue.usual},
		"a relay in the same process":     {[]faults.Step{commit, produce, forget}, dualWrite, missingBeforeQueue.usual},
		"a relay in its own process":      {[]faults.Step{ofWeb, produce, forget}, jobLost, missingAfterPublish.usual},
	} {
		for fault, trigger := range map[string]string{faults.KilledBeforeStep: "app was killed", faults.StepFails: "the broker refused"} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				found := Judge(tell(1, Settings{}, instead(func(s *story) {
					broken := faults.Case{Label: produce.Label(), Customers: []string{customer(3)}, Rejected: fault == faults.StepFails, From: s.pass(1)}
					if c.steps[0].InDatabase() {
						broken.Committed = broken.Customers
					}
					s.Fault = fault
					s.Breaks = &record.Breaks{Steps: c.steps, Cases: []faults.Case{broken}}
				}))).Causes
				require.Len(t, found, 1)
				require.EqualValues(t, c.id, found[0].ID)
				require.Contains(t, found[0].Finding, trigger)
				require.Equal(t, c.usual, found[0].UsualCauses)
			})
		}
	}
}

func TestACopyAfterARestartHasARemedyOnlyIfTheSenderAbandonedItsEmail(t *testing.T) {
	for name, c := range map[string]struct {
		id     defect
		proved bool
		before func(*story)
	}{
		"abandoned at SIGTERM": {noGracefulStop, true, func(s *story) {
			s.confirm(3).PeerGone = true
			s.event("worker", application.Terminated)
		}},
		"finished before SIGTERM": {noGracefulStop, false, func(s *story) {
			s.confirm(3)
			s.event("worker", application.Terminated)
		}},
		"finished after SIGTERM": {noGracefulStop, false, func(s *story) {
			a := s.confirm(3)
			s.event("worker", application.Terminated)
			a.To = s.pass(1)
		}},
		"killed in a later email": {batchRepeated, false, func(s *story) {
			s.confirm(3)
			s.killInAttempt(4)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			found := Judge(tell(1, Settings{}, instead(func(s *story) { c.before(s); s.confirm(3) }))).Causes
			require.Len(t, found, 1)
			require.EqualValues(t, c.id, found[0].ID)
			if c.proved {
				require.Equal(t, []string{finishFirst}, found[0].Advice)
				require.Empty(t, found[0].UsualCauses)
				return
			}
			require.Equal(t, found[0].UsualCauses, found[0].Advice)
			require.Contains(t, found[0].UsualCauses, resumesEarly)
		})
	}
}
