package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/textproto"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/internal/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func server(t *testing.T, mode smtp.Mode) *smtp.Server {
	t.Helper()
	s, err := smtp.Start(smtp.Options{Mode: mode, Seed: 1})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// handOver hands one email over and returns what the client saw. beforeDot, if set, is called
// when only the final dot is missing.
func handOver(conn net.Conn, client, to, key string, beforeDot func() error) error {
	defer conn.Close()
	c := textproto.NewConn(conn)
	if _, _, err := c.ReadResponse(220); err != nil {
		return err
	}
	for _, step := range []struct {
		line string
		code int
	}{{"EHLO " + client, 250}, {"MAIL FROM:<shop@x.test>", 250}, {"RCPT TO:<" + to + ">", 250}, {"DATA", 354}} {
		if err := c.PrintfLine("%s", step.line); err != nil {
			return err
		}
		if _, _, err := c.ReadResponse(step.code); err != nil {
			return err
		}
	}
	if beforeDot != nil {
		if err := beforeDot(); err != nil {
			return err
		}
	}
	if err := c.PrintfLine("X-Dedupe-Key: %s\r\n\r\nyour ticket\r\n.", key); err != nil {
		return err
	}
	_, _, err := c.ReadResponse(250)
	return err
}

// send hands one email over. The end of ctx closes its connection.
func send(ctx context.Context, s *smtp.Server, to, key string) error {
	conn, err := net.Dial("tcp", s.Addr())
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	return handOver(conn, "victim.w1", to, key, nil)
}

func clock() int64 { return evidence.Now() }

func TestLose250WitnessesNothingThatItDidNotDo(t *testing.T) {
	s := server(t, smtp.Plain)
	f := NewLose250(s, "smtp server", []Loss{{Recipient: "a@x.test", How: []script.Kind{script.Drop}}})
	run := NewRun(Disable(f), clock)
	require.NoError(t, run.Inject(t.Context()))
	require.NoError(t, send(t.Context(), s, "a@x.test", "a"))
	require.NoError(t, run.Remove(t.Context()))
	require.NoError(t, run.Witness(t.Context()))
	require.Equal(t, evidence.Installed, run.Record().Outcome)
	require.Empty(t, run.Record().Witness)
	require.Equal(t, "smtp server", run.Record().Target)
}

func TestDrawLossesMixesTheKinds(t *testing.T) {
	var who []string
	for i := range 500 {
		who = append(who, fmt.Sprintf("c%d@x.test", i))
	}
	losses := DrawLosses(rand.New(rand.NewPCG(1, 2)), who, 0.2, OverSMTP())
	require.Len(t, losses, 100)
	kinds := map[script.Kind]int{}
	twice := 0
	for _, l := range losses {
		kinds[l.How[0]]++
		if len(l.How) > 1 {
			twice++
		}
	}
	require.InDelta(t, 33, kinds[script.Drop], 1)
	require.InDelta(t, 33, kinds[script.Reset], 1)
	require.InDelta(t, 33, kinds[script.Hang], 1)
	require.InDelta(t, 33, twice, 20)
}

// victim is a process that sends emails until it is killed.
type victim struct {
	server *smtp.Server
	pid    atomic.Int64
	kills  atomic.Int64
	cancel context.CancelFunc
	done   chan struct{}
}

func startVictim(t *testing.T, s *smtp.Server) *victim {
	v := &victim{server: s}
	require.NoError(t, v.Restart(t.Context()))
	t.Cleanup(func() { v.cancel(); <-v.done })
	return v
}

func (*victim) Name() string { return "victim" }
func (v *victim) PID() int   { return int(v.pid.Load()) }

func (v *victim) Kill(context.Context) error {
	v.kills.Add(1)
	v.cancel() // it ends its send; nobody waits for that
	return nil
}

func (v *victim) Restart(context.Context) error {
	ctx, cancel := context.WithCancel(context.Background())
	v.pid.Add(1)
	v.cancel, v.done = cancel, make(chan struct{})
	go func(done chan struct{}) {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("k%d-%d", v.pid.Load(), i)
			_ = send(ctx, v.server, key+"@x.test", key)
		}
	}(v.done)
	return nil
}

func asFault(o Outage) Background { return Sequence(clock, nil, o)[0].(Background) }

func TestKillWhileHeldKillsOnceAtEachStageAndNamesWhatItHeld(t *testing.T) {
	s := server(t, smtp.Plain)
	v := startVictim(t, s)
	stages := append([]script.Stage{smtp.StageDot}, KillStages()...)
	run := NewRun(asFault(KilledWhileHeld(s, v, stages, noGap)), clock)
	require.NoError(t, run.Inject(t.Context()))
	require.NoError(t, run.Wait(t.Context()))
	require.NoError(t, run.Remove(t.Context()))
	require.NoError(t, run.Witness(t.Context()))
	record := run.Record()
	require.Equal(t, evidence.Installed, record.Outcome, record.Reason)
	require.Equal(t, len(stages), record.Count)
	require.EqualValues(t, len(stages), v.kills.Load())
	require.Contains(t, record.Witness, "body 1, connect 1, data 1, dot 2, dot-discarded 1, ehlo 1, mail 1, rcpt 1, replied 1, stored 1")
	require.NotEmpty(t, record.Keys)
	require.NotEmpty(t, record.Held, "a session before the body has no key")
	require.Empty(t, s.Rules())
}

func TestKillWhileHeldThatIsCutShortIsNoWitness(t *testing.T) {
	s := server(t, smtp.Plain)
	v := startVictim(t, s)
	long := func() time.Duration { return time.Hour }
	f := asFault(KilledWhileHeld(s, v, []script.Stage{smtp.StageMail, smtp.StageMail}, long))
	run := NewRun(f, clock)
	require.NoError(t, run.Inject(t.Context()))
	testwait.Until(t, func() bool { n, _ := f.Progress(); return n == 1 }, "the fault has taken effect once")
	require.NoError(t, run.Remove(t.Context()))
	require.NoError(t, run.Witness(t.Context()))
	require.Empty(t, run.Record().Witness)
	require.Contains(t, run.Record().Reason, "1 of 2 outages")
}

// brokenVictim cannot be started again.
type brokenVictim struct{ victim }

func (*brokenVictim) Kill(context.Context) error    { return nil }
func (*brokenVictim) Restart(context.Context) error { return errors.New("no such file") }

func TestVictimThatDoesNotStartAgainIsIndeterminate(t *testing.T) {
	f := asFault(Killed(&brokenVictim{}))
	run := NewRun(f, clock)
	require.NoError(t, run.Inject(t.Context()))
	require.NoError(t, run.Wait(t.Context()))
	require.NoError(t, run.Remove(t.Context()))
	require.Equal(t, evidence.Indeterminate, run.Record().Outcome)
	require.Contains(t, run.Record().Reason, "no such file")
}

// neverBack does not start again after a kill.
type neverBack struct{ killed chan struct{} }

func (neverBack) Name() string                 { return "never-back" }
func (neverBack) PID() int                     { return 1 }
func (v neverBack) Kill(context.Context) error { close(v.killed); return nil }
func (neverBack) Restart(context.Context) error {
	time.Sleep(100 * time.Millisecond) // the fault is removed meanwhile
	return errors.New("no such program")
}

func TestRemoveReportsProcessThatDidNotStartAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // Restart sleeps until everything else waits for it
		v := neverBack{killed: make(chan struct{})}
		run := NewRun(asFault(Killed(v)), clock)
		require.NoError(t, run.Inject(t.Context()))
		<-v.killed
		require.NoError(t, run.Remove(t.Context()))
		require.Equal(t, evidence.Indeterminate, run.Record().Outcome)
		require.Contains(t, run.Record().Reason, "no such program")
	})
}

// panics in whichever method is named.
type panics struct{ in string }

func (panics) Name() string     { return "panics" }
func (panics) Available() error { return nil }
func (p panics) act(what string) error {
	if p.in == what {
		panic("planted")
	}
	return nil
}
func (p panics) Inject(context.Context) error { return p.act("inject") }
func (p panics) Remove(context.Context) error { return p.act("heal") }
func (p panics) Witness(context.Context) (Witness, error) {
	return Witness{Text: "x", Count: 1}, p.act("witness")
}

func TestPanicIsReturnedAsSuch(t *testing.T) {
	for _, in := range []string{"inject", "heal", "witness"} {
		run := NewRun(panics{in}, clock)
		err := errors.Join(run.Inject(t.Context()), run.Remove(t.Context()), run.Witness(t.Context()))
		require.ErrorIs(t, err, ErrPanic, in)
		require.ErrorContains(t, err, "planted")
	}
}

func TestRulesApplyForATime(t *testing.T) {
	t.Parallel()
	s := server(t, smtp.Plain)
	rules := &MailRules{Title: "rejects", Server: s, Rules: []script.Rule{{ID: "rejects", Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 451}}}}
	require.Empty(t, injectFault(t, rules.During(time.Millisecond)).Witness, "nobody sent")
	rejected := make(chan struct{})
	go func() {
		defer close(rejected)
		for send(t.Context(), s, "a@x.test", "a") == nil {
		}
	}()
	outage := rules.During(0)
	inject := outage.Inject
	outage.Inject = func(ctx context.Context) (Witness, error) {
		for _, r := range rules.Rules { // as long as it takes
			if _, err := s.AddRule(r); err != nil {
				return Witness{}, err
			}
		}
		<-rejected
		s.RemoveRule("rejects")
		return inject(ctx)
	}
	require.Contains(t, injectFault(t, outage).Witness, "rejects 1")
	require.NoError(t, send(t.Context(), s, "a@x.test", "a"), "the rules are gone")
}
