package faults

import (
	netsmtp "net/smtp"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
)

// A rule that stayed would hold or reject a late email, and nothing would release or excuse it.
func TestAFaultThatHasMissedItsMomentLeavesNoRule(t *testing.T) {
	for _, sameCustomers := range []bool{false, true} {
		server := smtp.New(t)
		a := &Application{
			System: &application.System{Mail: &application.Mail{SMTP: server, Resend: resendapi.NewServer(t)}},
			Usual:  []ledger.Attempt{{Recipient: "ann@example.test"}, {Recipient: "bob@example.test"}}, SameCustomers: sameCustomers,
		}
		outage := badAddress(a, Params{ID: "bad-address"})
		require.NoError(t, outage.Prepare(t.Context()))
		require.NotEmpty(t, server.Rules())
		_, err := outage.Inject(t.Context())
		require.ErrorIs(t, err, ErrNoMoment)
		require.Empty(t, server.Rules())
		require.NoError(t, netsmtp.SendMail(server.Addr(), nil, "shop@shop.test", []string{"ann@example.test"}, []byte("Subject: Order\r\n\r\nThanks")))
	}
}
