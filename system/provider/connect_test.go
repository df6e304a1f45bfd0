package provider_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

func TestConnectOpensASessionBeforeAnEmailIsChosen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, server := senderOfSessions(t)
		c, err := s.Connect(t.Context(), "", func() { t.Error("the session has not ended by itself") })
		require.NoError(t, err)
		require.Len(t, server.sessions, 1)
		require.Zero(t, server.sessions[0].mails)
		for range 2 {
			_, err = c.Send(t.Context(), providertest.Mail("k"), nil)
			require.NoError(t, err)
		}
		require.Equal(t, 2, server.sessions[0].mails)

		briefly, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = s.Connect(briefly, "", func() {})
		require.Error(t, err, "the sender's only connection is taken")
		require.NoError(t, c.Close())
		synctest.Wait()
		require.True(t, server.sessions[0].ended)
		requireSentAfter(t, s, 0)

		require.NoError(t, s.Close())
		_, err = s.Connect(t.Context(), "", func() {})
		require.Error(t, err)
		require.Len(t, server.sessions, 2, "a closed sender does not log in")
	})
}

func TestConnectReportsTheEndOfAnIdleSession(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*sessionServer){
		"the server closes it":    func(server *sessionServer) { _ = server.sessions[0].Close() },
		"it is idle for too long": func(*sessionServer) { time.Sleep(time.Minute) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, server := senderOfSessions(t)
			var ended atomic.Bool
			c, err := s.Connect(t.Context(), "", func() { ended.Store(true) })
			require.NoError(t, err)
			end(server)
			synctest.Wait()
			require.True(t, ended.Load(), name)
			require.NoError(t, c.Close())
		})
	}
}

func TestConnectCanProbeTheSender(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, server := senderOfSessions(t)
		server.atNew = "554 5.7.1 Sender address rejected"
		_, err := s.Connect(t.Context(), "shop@shop.test", func() {})
		var rejected *provider.SenderRejectedError
		require.ErrorAs(t, err, &rejected)

		server.with(func() { server.atNew = "" })
		requireSentAfter(t, s, 0)
	})
}
