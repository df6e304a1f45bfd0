package outage

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/alerts"
)

const mailOutage = string(alerts.MailOutage)

func TestASmallShopGetsOneAlertForEachOutage(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	s.accept()
	for i := range 9 { // three emails a minute
		require.Equal(t, i >= 3, len(s.stored("kind")) == 1, "after %d s", 20*i)
		s.fail(fmt.Sprint(policyDown, " ", i), fmt.Sprint("guest", i))
		s.pass(20 * time.Second)
	}
	require.Equal(t, []string{mailOutage}, s.stored("kind"))
	require.Regexp(t, "accepted no ticket or requested email for 1m.*Its last reply: "+policyDown+" 2$", s.stored("details")[0])
	require.Equal(t, policyDown+" 8", s.current().LastReply)

	s.accept()
	require.Nil(t, s.current())
	s.fail(refused, "ann", "bob", "cy")
	s.pass(time.Minute)
	require.Equal(t, []string{mailOutage, mailOutage}, s.stored("kind"))
	require.Equal(t, []string{"true", "false"}, s.stored("(resolved_at IS NOT NULL)::text"))
}

func TestFullMailboxesAmongAcceptedEmailsRaiseNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	for i := range 6 {
		s.fail(mailboxFull, fmt.Sprint("guest", i))
		s.pass(20 * time.Second)
		s.accept()
	}
	s.pass(time.Hour)
	require.Empty(t, s.stored("kind"))
}

func TestARestartDuringAnOutage(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	s.fail(policyDown, "ann", "bob")
	s.pass(30 * time.Second)
	s.restart()
	s.fail(policyDown, "cy")
	s.pass(30 * time.Second)
	require.Equal(t, []string{mailOutage}, s.stored("kind"), "the minute does not begin anew")

	s.pass(2 * lookBack)
	s.restart()
	s.fail(policyDown, "di", "ed", "flo")
	s.pass(time.Minute)
	require.NotNil(t, s.current())
	require.Equal(t, []string{mailOutage}, s.stored("kind"))
}

func TestProcessesThatLookAtTheSameMomentStoreOneAlert(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	s.fail(policyDown, "ann", "bob", "cy")
	s.setBack(time.Minute)
	var raised []alerts.Alert
	for range 2 {
		require.NoError(t, (&Watch{DB: s.db}).round(t.Context(), func(_ context.Context, a ...alerts.Alert) error {
			raised = append(raised, a...)
			return nil
		}))
	}
	require.Len(t, raised, 2)
	require.NoError(t, s.alerts.Raise(t.Context(), raised...))
	require.Equal(t, []string{mailOutage}, s.stored("kind"))
}

func TestAnOutageGetsNoSecondAlertInEitherOrder(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	for _, c := range []struct {
		kind         alerts.Kind
		subject      string
		ownMarketing bool // campaigns have a separate account
		same         bool // it reports the same outage
	}{
		{kind: alerts.MailServerUnavailable, subject: "ticket", same: true},
		{kind: alerts.SenderRejected, subject: "urgent", same: true},
		{kind: alerts.SenderRejected, subject: "marketing", same: true},
		{kind: alerts.ProviderLimit, subject: "rate", same: true},
		{kind: alerts.SenderRejected, subject: "marketing", ownMarketing: true},
		{kind: alerts.SenderRejected, subject: "sms"},
		{kind: alerts.ProviderLimit, subject: "daily quota"},
		{kind: alerts.ProviderFailover, subject: "backup"},
		{kind: alerts.UrgentWaiting, subject: "urgent"},
		{kind: alerts.MailDead, subject: "ticket"},
	} {
		for _, order := range [][]string{{string(c.kind), mailOutage}, {mailOutage, string(c.kind)}} {
			t.Run(fmt.Sprint(order, c.subject), func(t *testing.T) {
				s := newShop(t, db)
				s.watch.SharedWithMarketing = !c.ownMarketing
				s.fail(refused, "ann", "bob", "cy")
				if order[0] == mailOutage {
					s.pass(time.Minute)
				}
				s.raise(c.kind, c.subject)
				s.pass(time.Minute)
				if c.same {
					order = order[:1]
				}
				require.Equal(t, order, s.stored("kind"))
			})
		}
	}
}

func TestWhichEarlierAlertsBelongToAnOutage(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	for name, c := range map[string]struct {
		before func(*shop)
		want   int // alerts in all
	}{
		"a campaign has met it first": {func(s *shop) {
			s.accept()
			s.raise(alerts.SenderRejected, "marketing")
			s.pass(10 * time.Minute)
		}, 1},
		"an email in flight was accepted after the alert": {func(s *shop) {
			s.accept()
			s.pass(time.Minute)
			s.raise(alerts.SenderRejected, "ticket")
			s.accept()
			s.fail(refused, "ann")
			s.exec(`UPDATE alerts SET created_at = (SELECT max(sent_at) FROM notifications) - interval '1 ms'`)
			s.exec(`UPDATE failed_attempts SET ended_at = (SELECT max(sent_at) FROM notifications) + interval '1 ms'`)
		}, 1},
		"an earlier outage has ended": {func(s *shop) {
			s.raise(alerts.MailServerUnavailable, "ticket")
			s.pass(10 * time.Second)
			s.accept()
		}, 2},
		"a campaign was throttled": {func(s *shop) {
			s.accept()
			s.raise(alerts.ProviderLimit, "rate")
			s.pass(10 * time.Minute)
		}, 2},
		"a campaign failed yesterday": {func(s *shop) {
			s.raise(alerts.SenderRejected, "marketing")
			s.setBack(24 * time.Hour)
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, db)
			c.before(s)
			s.fail(refused, "ann", "bob", "cy")
			s.pass(time.Minute)
			require.Len(t, s.stored("kind"), c.want)
		})
	}
}

func TestOtherAlertsAreStoredAgainAfterTheOutage(t *testing.T) {
	t.Parallel()
	s := newShop(t, newDatabase(t))
	s.fail(policyDown, "ann", "bob", "cy")
	s.pass(time.Minute)
	s.accept()
	s.look()
	s.raise(alerts.SenderRejected, "ticket")
	require.Equal(t, []string{mailOutage, string(alerts.SenderRejected)}, s.stored("kind"))
}
