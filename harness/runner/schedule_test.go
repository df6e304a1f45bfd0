package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

func TestAFaultWaitsForAState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s states
		enter := func(status string) {
			s.saw(&evidence.Record{Change: &evidence.Change{Table: "public.notifications", New: map[string]string{"status": status}}})
		}
		began := time.Now()
		go func() {
			time.Sleep(time.Second)
			enter("SENT")
			for _, row := range []map[string]string{{"status": "PENDING", "campaign_id": "sale"}, {"status": "FAILED"}} {
				s.saw(&evidence.Record{Change: &evidence.Change{Table: "public.notifications", Row: "marketing", New: row}})
			}
			time.Sleep(time.Second)
			enter("FAILED")
		}()
		require.True(t, s.await(t.Context(), "FAILED"))
		require.Equal(t, 2*time.Second, time.Since(began))
		require.False(t, s.await(t.Context(), "DEAD"))
		require.Equal(t, 2*time.Second+whenBound, time.Since(began), "no email is DEAD")
	})
}

func TestAScheduleThatCannotBeRun(t *testing.T) {
	t.Parallel()
	for text, s := range map[string]Schedule{
		`no variant is called "exactly-once"`:       {Variant: "exactly-once"},
		`no fault is called "earthquake"`:           {Variant: "at-least-once", Faults: []Scheduled{{Name: "earthquake"}}},
		`did you mean "row-rejected"`:               {Variant: "at-least-once", Faults: []Scheduled{{Name: "row-rejcted"}}},
		`kafka-killed needs the pipeline`:           {Variant: "at-least-once", Monolith: true, Faults: []Scheduled{{Name: "kafka-killed"}}},
		`sent-again cannot run with no_sweeper`:     {Variant: "at-least-once", NoSweeper: true, Faults: []Scheduled{{Name: "sent-again"}}},
		`customer "b1": monolithd has no`:           {Variant: "at-least-once", Monolith: true, Customers: []Booking{{ID: "b1", Then: []Step{{Do: Reopen}}}}},
		`backup needs an SMTP variant`:              {Variant: "idempotent-http", Backup: true},
		`wake_ups needs "monolith"`:                 {Variant: "at-least-once", WakeUps: true},
		`needs "reconcile": "list"`:                 {Variant: "at-most-once-http", Reconcile: ByLog, Faults: []Scheduled{{Name: "api-list-fails"}}},
		`did you mean "q.notify.retry.1s"`:          {Variant: "at-least-once", Faults: []Scheduled{{Name: faultQueueStopped, Queue: "q.notify.retry.10s"}}},
		`has no queue "q.notify.urgent"`:            {Variant: "at-least-once", Faults: []Scheduled{{Name: faultQueueStopped, Queue: "q.notify.urgent"}}},
		`only rabbitmq-queue-stopped takes a queue`: {Variant: "at-least-once", Faults: []Scheduled{{Name: "reply-lost", Queue: "q.notify.dlq"}}},
		`no email is ever "LOST"`:                   {Variant: "at-least-once", Faults: []Scheduled{{Name: "reply-lost", When: "LOST"}}},
	} {
		_, err := s.Scenario("schedule")
		require.ErrorContains(t, err, text)
	}
}

func TestAFaultThatNoScheduleHasIsRefusedWithItsOwner(t *testing.T) {
	t.Parallel()
	for _, k := range faults.Kinds(faults.BuiltIn) {
		if scheduledKind(k.Name).Name == "" {
			require.ErrorContains(t, Schedule{}.faultProblem(Scheduled{Name: k.Name}), "a schedule cannot use the fault "+k.Name)
		}
	}
}

func TestWorkByHandKeepsItsSweeperUnderAPlantedDefect(t *testing.T) {
	t.Parallel()
	launcher := newLauncher(InfraConfig{Env: []string{"NOTIFYD_SWEEPER=off"}})
	for fault, want := range map[string]string{"sent-again": "", "reply-lost": "off"} {
		s, err := Schedule{Variant: "at-least-once", Faults: []Scheduled{{Name: fault}}}.Scenario("schedule")
		require.NoError(t, err)
		require.Equal(t, want, launcher.envOf(s.Sample().System)["NOTIFYD_SWEEPER"], fault)
	}
}
