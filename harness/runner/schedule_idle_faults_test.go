package runner

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// sentTicket returns the records of a ticket that is confirmed at a time, and whose attempt takes so long.
func sentTicket(id string, at, took time.Duration) []evidence.Record {
	key := "ticket:" + id
	from, to := int64(at), int64(at+took)
	return []evidence.Record{
		{T: from, Kind: evidence.KindOp, Op: &evidence.Op{
			Name: "confirm", Booking: id, Key: key, Intended: from, Call: from, Return: from, Outcome: evidence.OpOK,
		}},
		{T: to, Kind: evidence.KindAttempt, Attempt: &evidence.Attempt{Key: key, Transport: "smtp", From: from, DotAt: from, To: to, Stored: true}},
	}
}

func TestAFaultAfterTheLastEmailGetsAWarning(t *testing.T) {
	t.Parallel()
	late := []string{"the fault mail-service-killed met no email in progress: the fault began at 10.0 s, and the last email had ended at 3.0 s"}
	for name, c := range map[string]struct {
		booked, took time.Duration // of the second ticket
		state        string
		want         []string
	}{
		"all have ended":                   {2 * time.Second, time.Second, "sent", late},
		"one waits for its retry":          {2 * time.Second, 20 * time.Second, "sent", nil},
		"one is booked later":              {20 * time.Second, time.Second, "sent", nil},
		"one never ends":                   {2 * time.Second, time.Second, "failed", nil},
		"one is booked for the log reader": {2 * time.Minute, time.Second, "sent", late},
	} {
		h := evidence.FromRecords(slices.Concat([]evidence.Record{
			{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Policy: "at-most-once", Server: "plain"}},
			{T: int64(time.Second), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: "faults"}},
			{T: int64(time.Minute), Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: evidence.PhaseReconcile}},
		}, sentTicket("1", 3*time.Second, time.Second), sentTicket("2", c.booked, c.took)))
		h.Faults = []evidence.Fault{{Name: "mail-service-killed", Start: int64(11 * time.Second)}}
		h.Final = &evidence.Final{Rows: []evidence.MailState{{Key: "ticket:1", State: "sent"}, {Key: "ticket:2", State: c.state}}}
		require.Equal(t, c.want, lateFaultWarnings(verify.NewEvidence(h, verify.DefaultColumns())), name)
	}
}

func TestAStateThatNeverComesIsInTheWitnessAndInTheSavedResult(t *testing.T) {
	t.Parallel()
	launcher := &fakeLauncher{settle: 100 * time.Millisecond}
	s := small(&fakeFault{name: "mail-service-killed"})
	s.Name = ownSchedule
	s = s.With(func(s *Setup) {
		s.Faults = func(env *Env) []faults.Fault {
			kill := env.States.atState(instantKill(), 1, Scheduled{Name: "mail-service-killed", When: "FAILED"})
			return faults.Sequence(launcher.clock, nil, kill)
		}
	})
	sum, _ := inBubble(t, launcher, s, nil)
	result := only(t, sum)
	require.Equal(t, verify.Pass, result.Verdict, "%v", result.Findings)
	require.Contains(t, result.Warnings, "fault 1 (mail-service-killed): no email became FAILED within 8 s, so the fault began without one")
	require.Len(t, result.Warnings, 2, "by then the last email had ended too")
	require.Equal(t, "killed; no email became FAILED within 8 s", result.Faults[0].Witness)
}

func TestAStateThatComesGetsNoWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s states
		time.AfterFunc(time.Second, func() {
			s.saw(&evidence.Record{Change: &evidence.Change{Table: "public.notifications", New: map[string]string{"status": "FAILED"}}})
		})
		o := s.atState(instantKill(), 1, Scheduled{When: "FAILED"})
		require.NoError(t, o.Prepare(t.Context()))
		witness, err := o.Inject(t.Context())
		require.NoError(t, err)
		require.Equal(t, "killed", witness.Text)
		require.Empty(t, s.warnings())
	})
}

func instantKill() faults.Outage {
	return faults.Outage{Title: "mail-service-killed", Target: "notifyd-1", Prepare: faults.For(0), Inject: func(context.Context) (faults.Witness, error) {
		return faults.Witness{Text: "killed", Count: 1}, nil
	}}
}
