package runner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/summary"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
	"mailproof/reports"
)

// hungProcess never becomes ready.
type hungProcess struct{ targets.Process }

func (hungProcess) Name() string               { return "notifyd-1" }
func (hungProcess) PID() int                   { return 1 }
func (hungProcess) Kill(context.Context) error { return nil }

func (hungProcess) Restart(ctx context.Context) error {
	wait := overdue.Begin(overdue.Response)
	<-ctx.Done()
	return wait.Ended(ctx, errors.New("notifyd-1 was not ready\nits log"))
}

// unvisitedServer gets no session.
type unvisitedServer struct{ faults.WatchedMailServer }

func (unvisitedServer) AddRule(script.Rule) (string, error) { return "rule", nil }
func (unvisitedServer) RemoveRule(string) bool              { return true }

func (unvisitedServer) AwaitHold(ctx context.Context, _ func(script.Hold) bool) (script.Hold, error) {
	<-ctx.Done()
	return script.Hold{}, ctx.Err()
}

func TestAStepThatTimesOutWaitingForTheSystemHasMissedATimeLimit(t *testing.T) {
	type clock = func() int64
	restart := func(_ *Env, now clock) []faults.Fault {
		return faults.Sequence(now, nil, faults.Killed(hungProcess{}))
	}
	hold := func(_ *Env, now clock) []faults.Fault {
		return faults.Sequence(now, nil, faults.KilledWhileHeld(unvisitedServer{}, hungProcess{}, []script.Stage{smtp.StageDot}, nil))
	}
	outageOf := func(server evidence.Server, err error) faults.Outage {
		return faults.Outage{Title: "down", Harm: evidence.Breaking(evidence.Down, server), Inject: func(ctx context.Context) (faults.Witness, error) {
			sleep.For(ctx, 20*time.Second)
			return faults.Witness{Text: "seen", Count: 1}, err
		}}
	}
	type steps = func(*Env, clock) []faults.Fault
	during := func(server evidence.Server, step steps) steps {
		return func(env *Env, now clock) []faults.Fault {
			return append(step(env, now), faults.Sequence(now, nil, outageOf(server, nil))...)
		}
	}
	after := func(err error) steps {
		return func(_ *Env, now clock) []faults.Fault {
			return faults.Sequence(now, nil, outageOf(evidence.Kafka, err), faults.Killed(hungProcess{}))
		}
	}
	busy := func(env *Env, now clock) []faults.Fault {
		time.AfterFunc(29*time.Second, func() {
			env.Record(evidence.Record{T: now(), Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 29, Cores: 2, Others: 29}})
		})
		return restart(env, now)
	}
	unlimited := func(_ *Env, now clock) []faults.Fault {
		return faults.Sequence(now, nil, faults.Outage{Title: "command", Inject: func(ctx context.Context) (faults.Witness, error) {
			return faults.Witness{}, hungProcess{}.Restart(ctx)
		}})
	}
	atExit := func(env *Env, _ clock) []faults.Fault {
		env.Close = hungProcess{}.Restart
		return nil
	}
	for name, c := range map[string]struct {
		steps     steps
		customers int
		want      verify.Verdict
		text      string
	}{
		"a restart":                          {restart, 20, verify.Fail, "notifyd-1 was not ready (fault killed waited 30 s)"},
		"a restart on a busy machine":        {busy, 20, verify.Invalid, "other programs used 50 %"},
		"a restart without Postgres":         {during(evidence.Postgres, restart), 20, verify.Invalid, "fault down was in place meanwhile"},
		"a restart without the mail server":  {during(evidence.MailServer, restart), 20, verify.Fail, "was not ready"},
		"a restart after an outage":          {after(nil), 20, verify.Fail, "was not ready"},
		"a restart after a failed repair":    {after(errors.New("no Kafka")), 20, verify.Invalid, "may not have repaired"},
		"no send":                            {hold, 20, verify.Fail, "no session of notifyd-1 reached stage dot within 30s (fault"},
		"no send, because the load is over":  {hold, 2, verify.Invalid, "too few customers"},
		"no send without the mail server":    {during(evidence.MailServer, hold), 20, verify.Invalid, "in place meanwhile"},
		"a wait without a limit of its own":  {unlimited, 20, verify.Fail, "(fault command waited 18"},
		"a wait after the evidence is saved": {atExit, 20, verify.Fail, "(the harness waited 120 s)"},
	} {
		t.Run(name, func(t *testing.T) {
			launcher := &fakeLauncher{settle: time.Second}
			s := small()
			s = s.With(func(s *Setup) {
				s.Load.Bookings = c.customers
				s.Faults = func(env *Env) []faults.Fault { return c.steps(env, launcher.clock) }
			})
			requireHang(t, launcher, s, c.want, c.text)
		})
	}
}

// requireHang also evaluates the saved run again.
func requireHang(t *testing.T, launcher *fakeLauncher, s Scenario, want verify.Verdict, text string) {
	t.Helper()
	sum, dir := inBubble(t, launcher, s, nil)
	require.NoError(t, reports.Write(dir, sum))
	saved, err := evaluateAgain(dir)
	require.NoError(t, err)
	for _, result := range []summary.Scenario{only(t, sum), only(t, saved)} {
		require.Equal(t, want, result.Verdict, "%v", result.Findings)
		require.Equal(t, NoHang, result.Findings[0].Invariant)
		require.Contains(t, result.Findings[0].Text, text)
		require.Empty(t, findings(result, verify.HarnessError))
	}
}

func TestASystemThatHangsAtItsFirstStartFails(t *testing.T) {
	hung := overdue.Begin(overdue.Response).Missed(errors.New("notifyd-1 was not ready"))
	requireHang(t, &fakeLauncher{failed: hung}, small(), verify.Fail, "notifyd-1 was not ready")
}

type silentBookings struct{ targets.Target }

func (silentBookings) Confirm(ctx context.Context, _, _ string) evidence.OpOutcome {
	<-ctx.Done()
	return evidence.OpUnknown
}

func TestACustomerWhoGetsNoResponseHasWaitedForTheSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := func() int64 { return time.Now().UnixNano() }
		target := silentBookings{&fakeTarget{}}
		x := &variantRun{scenario: small(), setup: small().Sample(), clock: clock, env: &Env{Target: target}, plan: Plan{DuringFaults: []Booking{{ID: "b1"}}}}
		x.clients = NewClients(target, clock, func(evidence.Record) {})
		require.NoError(t, x.injectFaults(t.Context()))
		require.Len(t, x.findings.Timeouts, 1)
		require.Contains(t, x.findings.Timeouts[0].Text, "confirm of ticket:b1 was not acknowledged")
	})
}
