package provider_test

import (
	"bufio"
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	fake "mailproof/fakes/smtp"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

func TestUnicodeDomainNeedsNoSMTPUTF8(t *testing.T) {
	t.Parallel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) { dialogue(c, r, func(string) string { return "" }) })
	s := sender(t, provider.SMTPConfig{Addr: addr})
	for _, m := range []provider.Message{providertest.Mail("k"), storedByAnEarlierRelease()} {
		m.To = "anna@bücher.test"
		_, err := s.Send(t.Context(), m, nil)
		require.NoError(t, err)
	}
}

func storedByAnEarlierRelease() provider.Message {
	m := providertest.Mail("old")
	m.To, m.Bytes = "anna@bücher.test", []byte("To: <anna@bücher.test>\r\nSubject: s\r\n\r\ntext\r\n")
	return m
}

// An earlier attempt under the same idempotency key had this envelope.
func TestStoredEmailKeepsItsEnvelope(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{})
	_, err := sender(t, provider.SMTPConfig{Addr: srv.Addr()}).Send(t.Context(), storedByAnEarlierRelease(), nil)
	require.NoError(t, err)
	require.Equal(t, "anna@bücher.test", srv.Ledger()[0].Recipient)
}

func TestWordsOfAPunycodeDomainAreNoPartOfTheReply(t *testing.T) {
	t.Parallel()
	e := &provider.PermanentError{Failure: provider.Failure{
		Stage: provider.StageRcpt, Code: 550, Enhanced: "5.1.1", Err: errors.New("User unknown in spam.xn--bcher-kva.test"),
	}}
	require.True(t, e.IsHardBounce("anna@spam.bücher.test"))
}
