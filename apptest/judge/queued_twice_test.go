package judge

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/verify"
)

// pipeline are the steps of an order that a relay passes to a worker.
var pipeline = []faults.Step{
	{Process: "relay", Service: application.Redis, Name: "Redis LPUSH jobs"},
	{Process: "worker", Service: application.Postgres, Name: "INSERT mails"},
	{Process: "worker", Service: application.RabbitMQ, Name: "RabbitMQ publish"},
	{Process: "worker", Service: faults.TheMailServer, Name: "final dot"},
	{Process: "relay", Service: application.Postgres, Name: "DELETE outbox"},
	{Process: "worker", Service: application.Postgres, Name: "UPDATE mails"},
	{Process: "recorder", Service: application.Postgres, Name: "INSERT receipts"},
}

// breakStep breaks a step of the pipeline for a customer.
func (s *story) breakStep(fault, name string, n int) {
	step := pipeline[slices.IndexFunc(pipeline, func(s faults.Step) bool { return s.Name == name })]
	if s.Breaks == nil {
		s.Breaks = &record.Breaks{Steps: pipeline}
	}
	s.Fault = fault
	s.Breaks.Cases = append(s.Breaks.Cases, faults.Case{
		Label: step.Label(), Customers: []string{customer(n)}, From: s.pass(1), To: s.pass(1), Sends: step.Process == "worker",
	})
}

func twiceAfter(fault, step string) func(*story) {
	return instead(func(s *story) { s.breakStep(fault, step, 3); s.confirm(3); s.confirm(3) })
}

func twiceAround(fault, step string) func(*story) {
	return instead(func(s *story) { s.confirm(3); s.breakStep(fault, step, 3); s.confirm(3) })
}

// killedForNext kills the worker for the next customer, between the copies of an email that was queued twice.
func killedForNext(recorded bool) func(*story) {
	return instead(func(s *story) {
		s.breakStep(faults.KilledAfterStep, "INSERT mails", 3)
		s.confirm(3)
		if recorded {
			s.Breaks.Cases[0].Recorded = s.pass(1)
		}
		s.breakStep(faults.KilledAfterStep, "UPDATE mails", 4)
		s.confirm(3)
	})
}

func TestAnEmailThatWasQueuedTwiceIsAvoidable(t *testing.T) {
	const queued, tolerated = "fail avoidable=1", "pass unavoidable=1"
	plots{
		"the relay publishes again":               {queued, twiceAfter(faults.KilledAfterStep, "Redis LPUSH jobs")},
		"the worker is quicker than its relay":    {queued, twiceAround(faults.KilledBeforeStep, "DELETE outbox")},
		"the sender is killed at an earlier step": {queued, twiceAfter(faults.KilledAfterStep, "INSERT mails")},
		"the sender repeats an earlier step":      {queued, twiceAfter(faults.StepReplyLost, "INSERT mails")},
		"a later kill meets a recorded send":      {queued, killedForNext(true)},
		"a later kill may have lost the record":   {tolerated, killedForNext(false)},
		"the sender is killed before its record":  {tolerated, twiceAround(faults.KilledBeforeStep, "UPDATE mails")},
		"the record fails":                        {tolerated, twiceAround(faults.StepFails, "UPDATE mails")},
		"another process keeps the record":        {tolerated, twiceAround(faults.StepFails, "INSERT receipts")},
		"the connection for the ack is closed":    {tolerated, twiceAfter(faults.StepFails, "RabbitMQ publish")},
		"the sender is kept waiting":              {tolerated, twiceAfter(faults.StepSlow, "INSERT mails")},
		"a reply is lost too": {tolerated, instead(func(s *story) {
			s.breakStep(faults.KilledAfterStep, "Redis LPUSH jobs", 3)
			s.confirm(3)
			s.loseReply()
			s.confirm(3)
		})},
		"a service is away during the send": {tolerated, instead(func(s *story) { s.confirm(3); s.outage(customer(3)); s.confirm(3) })},
		"both copies come long after that": {queued, instead(func(s *story) {
			s.outage(customer(3))
			s.pass(10 * time.Second)
			s.confirm(3)
			s.confirm(3)
		})},
	}.judge(t, Settings{LimitsQueuedTwice: true})
}

func TestWhatAcceptsAnEmailThatWasQueuedTwice(t *testing.T) {
	known := func(id defect) []record.Known {
		return []record.Known{{ID: string(id), Faults: []string{faults.KilledAfterStep}}}
	}
	for name, c := range map[string]struct {
		change func(*Learned)
		want   verify.Verdict
	}{
		"its own key":                      {func(l *Learned) { l.Settings.Allow.QueuedTwice = 1 }, verify.Pass},
		"not the key of other duplicates":  {func(l *Learned) { l.Settings.Allow.Avoidable = application.Any }, verify.Fail},
		"its own entry":                    {func(l *Learned) { l.Baseline = known(enqueuedTwice) }, verify.Pass},
		"the entry of an earlier release":  {func(l *Learned) { l.Baseline = known(manyUnavoidable) }, verify.Pass},
		"the record of an earlier release": {func(l *Learned) { l.Settings.LimitsQueuedTwice = false }, verify.Pass},
	} {
		l, r := tell(1, Settings{LimitsQueuedTwice: true}, twiceAfter(faults.KilledAfterStep, "Redis LPUSH jobs"))
		c.change(&l)
		require.Equal(t, c.want, Judge(l, r).Verdict, name)
	}
}
