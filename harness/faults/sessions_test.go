package faults

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	netsmtp "net/smtp"
	"net/textproto"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// logIn opens a session up to MAIL, and returns the step that failed with its reply.
func logIn(s *smtp.Server, trust *tls.Config) (failure string) {
	failed := func(step string, err error) string {
		if reply, ok := errors.AsType[*textproto.Error](err); ok {
			return fmt.Sprint(step, " ", reply.Code)
		}
		return step
	}
	c, err := netsmtp.Dial(s.Addr())
	if err != nil {
		return failed("greeting", err)
	}
	defer func() { _ = c.Close() }()
	if err := c.Hello("worker"); err != nil {
		return failed("EHLO", err)
	}
	if err := c.StartTLS(trust); err != nil {
		return failed("STARTTLS", err)
	}
	if err := c.Auth(netsmtp.PlainAuth("", "shop", "right", "127.0.0.1")); err != nil {
		return failed("login", err)
	}
	if err := c.Mail("shop@example.test"); err != nil {
		return failed("MAIL", err)
	}
	return ""
}

func TestSessionsAreRefusedAtEachStepOfALogin(t *testing.T) {
	t.Parallel()
	certificate, roots, err := smtp.SelfSigned()
	require.NoError(t, err)
	trust := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
	s, err := smtp.Start(smtp.Options{Seed: 1, TLS: certificate, Users: map[string]string{"shop": "right"}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.Empty(t, logIn(s, trust))

	kind, _ := Find(InSchedules, "sessions-refused")
	outage := kind.Make(Site{Mail: s}, Params{ID: "f1", Lasts: time.Hour})
	ctx, end := context.WithCancel(t.Context())
	defer end()
	witness := make(chan Witness, 1)
	go func() {
		w, _ := outage.Inject(ctx) // it is cut short
		witness <- w
	}()
	require.Eventually(t, func() bool { return len(s.Rules()) == 6 }, time.Minute, time.Millisecond)
	seen := map[string]bool{}
	for i := 0; i < 500 && len(seen) < 6; i++ {
		seen[logIn(s, trust)] = true
	}
	require.Equal(t, map[string]bool{"": true, "greeting 421": true, "EHLO": true, "STARTTLS 454": true, "login 535": true, "MAIL 451": true}, seen)

	end()
	refused := (<-witness).Refused
	require.Len(t, refused, 1, "its time explains the claims without an attempt")
	require.Less(t, refused[0].From, refused[0].To)
	require.NoError(t, outage.Cleanup(t.Context()))
	require.Empty(t, s.Rules())
}
