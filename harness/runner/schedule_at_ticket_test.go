package runner

import (
	"context"
	"fmt"
	netsmtp "net/smtp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

// watchedRules is a mail server that reports each new rule.
type watchedRules struct {
	faults.WatchedMailServer
	added chan script.Rule
}

func (w watchedRules) AddRule(r script.Rule) (string, error) {
	defer func() { w.added <- r }()
	return w.WatchedMailServer.AddRule(r)
}

// smtpSender is a process with one connection to the fake mail server.
type smtpSender struct {
	targets.Process
	server *smtp.Server
	client *netsmtp.Client
}

func (smtpSender) Name() string                  { return "notifyd-1" }
func (smtpSender) PID() int                      { return 1 }
func (smtpSender) Restart(context.Context) error { return nil }

func (s smtpSender) Kill(ctx context.Context) error {
	_ = s.client.Close()
	_, err := s.server.AwaitHold(ctx, func(h script.Hold) bool { return h.PeerGone })
	return err
}

func (s smtpSender) send(key string) error {
	if err := s.client.Mail("shop@example.test"); err != nil {
		return err
	}
	if err := s.client.Rcpt("ann@example.test"); err != nil {
		return err
	}
	body, err := s.client.Data()
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(body, "X-Dedupe-Key: %s\r\n\r\nHello\r\n", key)
	return body.Close()
}

// sendingTarget sends the ticket of each confirmation once.
type sendingTarget struct {
	targets.Target
	sender    smtpSender
	sending   sync.Mutex
	replies   chan error
	cancelled []string
}

func (s *sendingTarget) Processes() []targets.Process   { return []targets.Process{s.sender} }
func (*sendingTarget) Key(booking string, _ int) string { return "ticket:" + booking }

func (s *sendingTarget) Confirm(_ context.Context, booking, _ string) evidence.OpOutcome {
	go func() {
		s.sending.Lock()
		defer s.sending.Unlock()
		s.replies <- s.sender.send(s.Key(booking, 1))
	}()
	return evidence.OpOK
}

func (s *sendingTarget) Cancel(_ context.Context, booking string) evidence.OpOutcome {
	s.cancelled = append(s.cancelled, s.Key(booking, 1))
	return evidence.OpOK
}

func sendingEnv(t *testing.T) (*Env, *sendingTarget) {
	t.Helper()
	server, err := smtp.Start(smtp.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	client, err := netsmtp.Dial(server.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	require.NoError(t, client.Hello("notifyd-1.ticket-1"))
	target := &sendingTarget{sender: smtpSender{server: server, client: client}, replies: make(chan error, maxCancellingCustomers)}
	env := &Env{Target: target, Mail: server}
	env.Record = func(evidence.Record) {}
	return env, target
}

func TestAnAimedFaultSparesMarketingAndHitsTheNextTicket(t *testing.T) {
	t.Parallel()
	for name, stored := range map[string]bool{faults.ReplyLostName: true, faults.KilledAfterStoringName: true, faults.KilledBeforeStoringName: false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env, target := sendingEnv(t)
			attempts := env.Mail.Subscribe(t.Context())
			rules := make(chan script.Rule, 1)
			env.Mail = watchedRules{env.Mail, rules}
			go func() {
				<-rules
				_ = target.sender.send("campaign:flood:ann")
				target.replies <- target.sender.send("ticket:b1")
			}()

			witness, err := env.atTicket(name, "aimed").Inject(t.Context())
			require.NoError(t, err)
			require.Equal(t, []string{"ticket:b1"}, witness.Keys)
			require.Error(t, <-target.replies)
			require.Empty(t, (<-attempts).Rules, "the marketing email")
			require.Equal(t, stored, (<-attempts).Stored)
		})
	}
}

func TestATicketIsDeferredOnlyAfterItsCancellationIsStored(t *testing.T) {
	t.Parallel()
	env, target := sendingEnv(t)
	env.System.SendDeadline = time.Hour
	var awaited []string
	fault := cancelInSend{env: env, id: "aimed", awaitStored: func(_ context.Context, key string) error {
		awaited = append(awaited, key)
		require.Equal(t, awaited, target.cancelled)
		require.Len(t, target.sender.server.Holds(), 1)
		return nil
	}}
	witness, err := fault.inject(t.Context())
	require.NoError(t, err)
	require.Len(t, awaited, 1)
	require.Equal(t, awaited, witness.Keys)
	require.ErrorContains(t, <-target.replies, "451")
	require.NoError(t, target.sender.send(awaited[0]), "a retry would arrive")
}

func TestACancellationThatIsNotStoredDuringTheSendIsNoHit(t *testing.T) {
	t.Parallel()
	env, target := sendingEnv(t)
	env.System.SendDeadline = time.Millisecond
	fault := cancelInSend{env: env, id: "aimed", awaitStored: func(ctx context.Context, _ string) error {
		<-ctx.Done()
		return ctx.Err()
	}}
	_, err := fault.inject(t.Context())
	require.ErrorContains(t, err, "3 customers cancelled")
	require.Len(t, target.cancelled, maxCancellingCustomers)
}
