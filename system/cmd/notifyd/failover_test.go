package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestTicketsFailOverAndCampaignsKeepTheirAccount(t *testing.T) {
	t.Parallel()
	p, backup, marketing := newPlace(t, smtp.Options{}), smtp.New(t), smtp.New(t)
	out, err := p.command("", nil, "provider").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "NOTIFYD_BACKUP_SMTP_ADDR is not set")

	p.env["NOTIFYD_BACKUP_SMTP_ADDR"], p.env["NOTIFYD_MARKETING_SMTP_ADDR"] = backup.Addr(), marketing.Addr()
	out, err = p.command("", nil, "config").CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "marketing provider "+marketing.Addr()+": login accepted")
	out, err = p.command("", nil, "provider", "use", "backup", "--actor", "ann").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "--why")
	var state struct {
		Use   string
		Audit []struct{ Actor, Reason string }
	}
	p.dlq(&state, "provider", "use", "backup", "--actor", "ann", "--why", "the primary delays")
	require.Equal(t, "backup", state.Use)
	require.Equal(t, "the primary delays", state.Audit[0].Reason)

	require.NoError(t, marketing.Refuse())
	p.start(nil)
	p.send("sale", offers(0, 20))
	p.produce(p.confirmed("b1"))
	p.awaitState("ticket:b1", "SENT")
	p.eventually("marketing has met the outage", func() (bool, string) {
		return p.count(`SELECT count(*) FROM notifications WHERE status = 'FAILED'`) > 0, ""
	})
	require.NoError(t, marketing.Listen())
	p.awaitIdle("sale", "sent")
	require.Equal(t, 20, p.count(`SELECT count(*) FROM notifications WHERE provider = 'marketing'`))
	require.Equal(t, []int64{0, 1, 20}, []int64{p.mail.Totals().Stored, backup.Totals().Stored, marketing.Totals().Stored})
}
