package failover

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestCheckNamesTheVariable(t *testing.T) {
	for want, l := range map[string]Login{
		"BACKUP_SMTP_ADDR: must be set": {User: "u", TLS: "off"},
		"BACKUP_PROBE_RECIPIENT":        {Addr: "mail.test:25", TLS: "off", ProbeRecipient: "a@b.test\r\nDATA"},
		"must be ASCII":                 {Addr: "mail.test:25", TLS: "off", ProbeRecipient: "jörg@b.test"},
		"BACKUP_SMTP_TLS":               {Addr: "mail.test:25", TLS: "yes"},
		"missing port":                  {Addr: "mail.test", TLS: "off"},
		"in the clear":                  {Addr: "mail.test:25", TLS: "off", User: "u", Password: "p"},
		"both or none":                  {Addr: "mail.test:25", TLS: "starttls", User: "u"},
	} {
		l.Name = Backup
		require.ErrorContains(t, errors.Join(l.Check("smtp")...), want)
	}
	good := Login{Name: Marketing, Addr: "mail.test:25", TLS: "off"}
	require.Empty(t, good.Check("smtp"))
	require.ErrorContains(t, errors.Join(good.Check("resend")...), "MARKETING_SMTP_ADDR: needs the transport smtp")
	require.Empty(t, Login{Name: Backup}.Check("resend"))
}

func TestCheckLoginsRefusesTheSameAccountTwice(t *testing.T) {
	addr := smtp.New(t).Addr()
	primary := Login{Addr: addr}
	err := CheckLogins(t.Context(), io.Discard, "shop@example.test", primary, Login{Name: Backup, Addr: addr})
	require.EqualError(t, err, "backup provider: it has the address and user of the primary provider")
	otherUser := Login{Name: Marketing, Addr: addr, User: "campaigns", Password: "p"}
	require.NoError(t, CheckLogins(t.Context(), io.Discard, "shop@example.test", primary, otherUser))
}

func TestCheckLoginsFailsOnlyForARejection(t *testing.T) {
	works := smtp.New(t)
	check := func(backup string) (string, error) {
		var out strings.Builder
		err := CheckLogins(t.Context(), &out, "shop@example.test", Login{Addr: works.Addr()}, Login{Name: Backup, Addr: backup})
		return out.String(), err
	}
	out, err := check("")
	require.NoError(t, err)
	require.Empty(t, out, "one provider alone is not contacted")

	out, err = check(smtp.New(t, smtp.On(smtp.StageMail, smtp.Reply).Code(451)).Addr())
	require.NoError(t, err)
	require.Contains(t, out, "primary provider "+works.Addr()+": login accepted")
	require.Contains(t, out, "not checked")

	out, err = check(smtp.New(t, smtp.On(smtp.StageMail, smtp.Reply).Code(530)).Addr())
	require.ErrorContains(t, err, "backup provider")
	require.Contains(t, out, "REJECTED")
	err = CheckLogins(t.Context(), io.Discard, "shop@example.test", Login{Addr: works.Addr()}, Login{Name: Backup, Addr: smtp.New(t).Addr(), TLS: "implicit"})
	require.ErrorContains(t, err, "TLS handshake")
	require.Zero(t, works.Totals().Stored)
}

func TestCheckLoginsShowsWhatTheBackupSaysToARecipient(t *testing.T) {
	const sender, outside = "shop@example.test", "someone@outside.test"
	atRcpt := func(code int) smtp.Builder { return smtp.On(smtp.StageRcpt, smtp.Reply).Code(code) }
	for name, c := range map[string]struct {
		rule      smtp.Builder
		recipient string
		want      string
	}{
		"it defers everybody":              {atRcpt(451), "", "WARNING"},
		"it closes the connection":         {smtp.On(smtp.StageRcpt, smtp.Drop), "", "WARNING"},
		"it defers the outside address":    {atRcpt(450).To(outside), outside, "WARNING"},
		"it does not relay":                {atRcpt(550).To(outside), outside, "REJECTED"},
		"that is not seen by default":      {atRcpt(550).To(outside), "", "login accepted"},
		"the sender has no mailbox":        {atRcpt(550).To(sender), "", "login accepted"},
		"it relays, and defers the sender": {atRcpt(451).To(sender), outside, "login accepted"},
	} {
		t.Run(name, func(t *testing.T) {
			backup := smtp.New(t, c.rule)
			var out strings.Builder
			err := CheckLogins(t.Context(), &out, sender, Login{Addr: smtp.New(t).Addr()}, Login{Name: Backup, Addr: backup.Addr(), ProbeRecipient: c.recipient})
			require.Equal(t, c.want == "REJECTED", err != nil, "%v", err)
			require.Contains(t, out.String(), "backup provider "+backup.Addr()+": "+c.want)
			if err != nil {
				require.ErrorContains(t, err, "BACKUP_PROBE_RECIPIENT")
			}
			require.Zero(t, backup.Totals().Stored)
		})
	}
}
