package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestNoSweeperRescuesAnEmailThatWaitsInALane(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.start(map[string]string{
		"NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "1h", "NOTIFYD_SWEEPER_GRACE": "1s", "NOTIFYD_MARKETING_RATE": "0.1",
	})
	p.send("spring", offers(0, 100))
	testwait.Until(t, func() bool {
		return p.count(`SELECT count(*) FROM notifications WHERE status = 'PENDING' AND rescued_at IS NULL`) == 0
	}, "the waiting emails are marked")
	p.exec(`UPDATE notifications SET created_at = created_at - interval '1 day' WHERE status = 'PENDING'`)
	require.Positive(t, p.count(`SELECT count(*) FROM notifications WHERE status = 'PENDING'`))

	peer := delivery.New(p.pool, delivery.Config{Lease: time.Minute, RetryDelays: []time.Duration{time.Second}, MaxAttempts: 1})
	rescued, err := peer.Sweeps().OverdueIn(t.Context(), contract.Marketing, time.Hour, 100)
	require.NoError(t, err)
	require.Empty(t, rescued)
}

// The slow sweeper never runs here, and the wait has no limit of its own.
func TestTheDefaultGraceReplacesOnlyTheLostMessageOfATicket(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.start(map[string]string{"NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "1h"})
	_, err := delivery.New(p.pool, delivery.Config{MaxAttempts: 1}).Intake().Insert(t.Context(), []delivery.NewRow{
		{DedupeKey: "campaign:c:1", CampaignID: "c", EventID: "c", Type: contract.Marketing, Channel: contract.Email, Recipient: "ben@example.test", Generation: 1},
		{DedupeKey: "ticket:lost", BookingID: "lost", EventID: "t", Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: "anna@example.test", Generation: 1},
	})
	require.NoError(t, err)
	p.awaitState("ticket:lost", "SENT")
	require.Equal(t, 1, p.count(`SELECT count(*) FROM notifications WHERE type = 'MARKETING' AND status = 'PENDING' AND rescues = 0`))
}
