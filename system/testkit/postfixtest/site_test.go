//go:build postfix

package postfixtest

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// root has the unpacked packages and the binaries of the services.
var root = os.Getenv("POSTFIX_ROOT")

var addresses atomic.Int32

// newAddr returns an address that stays free while its server is stopped: the test has a network namespace of its
// own, and the kernel gives out no port as low as these.
func newAddr() string { return fmt.Sprintf("127.0.0.1:%d", 2000+addresses.Add(1)) }

// site is one service, and a Postfix with STARTTLS, a login, a milter and a policy service.
type site struct {
	t        *testing.T
	postfix  *postfix
	milter   *listener
	policy   *policy
	firewall *firewall // nil if there is none
	service  *service
}

func newSite(t *testing.T, e event, program string, ca *authority) *site {
	s := &site{t: t, milter: newListener(t, serveMilter), policy: newPolicy(t)}
	s.postfix = newPostfix(t, ca, s.milter.addr, s.policy.addr)
	addr := s.postfix.addr
	if e.firewall {
		s.firewall = newFirewall(t, addr)
		addr = s.firewall.addr
	}
	s.service = newService(t, program, e.name, addr, ca)
	s.awaitRecovery()
	return s
}

// timeline says when things were done.
type timeline struct {
	began     time.Time
	recovered time.Time            // from then on, another client's email was accepted
	requested map[string]time.Time // by recipient
}

const (
	// firstEmails are requested together, so that the service has several connections when the event begins.
	firstEmails = 4
	// afterwards is how long emails are requested after the recovery. It is enough for a false alert.
	afterwards = 75 * time.Second
	// maxDrain covers the longest retry delay that an outage can cause.
	maxDrain = 5*time.Minute + 30*time.Second
)

// play lets the event begin a second before an email of the trickle. It returns when the service has finished all
// emails, or has had enough time for that.
func (s *site) play(e event, every time.Duration) timeline {
	line := timeline{requested: map[string]time.Time{}}
	ctx, endTrickle := context.WithCancel(s.t.Context())
	defer endTrickle()
	var trickle errgroup.Group
	trickle.Go(func() error { return s.trickle(ctx, every, line.requested) })

	time.Sleep(every - time.Second)
	line.began = time.Now()
	e.begin(s)
	if e.down > 0 {
		refusal := s.sendAsAnotherClient(2 * time.Second)
		require.Error(s.t, refusal, "the event had no effect")
		s.t.Log("another client gets:", refusal)
		time.Sleep(time.Until(line.began.Add(e.down)))
		e.repair(s)
	}
	line.recovered = s.awaitRecovery()

	time.Sleep(time.Until(line.recovered.Add(afterwards)))
	endTrickle()
	require.NoError(s.t, trickle.Wait())
	for s.service.unfinished()+s.postfix.queued() > 0 && time.Since(line.recovered) < maxDrain {
		time.Sleep(time.Second)
	}
	return line
}

// trickle requests emails to five domains until ctx ends, and notes when the service took each.
func (s *site) trickle(ctx context.Context, every time.Duration, requested map[string]time.Time) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for n := 0; ; n++ {
		if n >= firstEmails {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
			}
		}
		recipient := fmt.Sprintf("customer%d@mail%d.test", n, n%5)
		if err := s.service.request(fmt.Sprintf("email-%d", n), recipient); err != nil {
			return err
		}
		requested[recipient] = time.Now()
	}
}

// awaitRecovery returns the start of the first attempt of another client that succeeds.
func (s *site) awaitRecovery() time.Time {
	for first := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		began := time.Now()
		err := s.sendAsAnotherClient(2 * slowLookup)
		if err == nil {
			return began
		}
		require.Less(s.t, time.Since(first), 90*time.Second, "Postfix does not work: %v", err)
	}
}

// sendAsAnotherClient sends one email over a new connection, with the settings of the service.
func (s *site) sendAsAnotherClient(timeout time.Duration) error {
	return s.postfix.send(s.service.settings["SMTP_ADDR"], s.service.settings["SMTP_PASSWORD"], timeout)
}

// collect reads what Postfix has delivered, and what the service has recorded.
func (s *site) collect(r *result) {
	arrivals, failures := s.postfix.arrivals(), s.service.failures()
	for recipient, requested := range r.requested {
		r.emails = append(r.emails, email{recipient, requested, arrivals[recipient], failures[recipient]})
	}
	r.alerts = s.service.alerts()
}
