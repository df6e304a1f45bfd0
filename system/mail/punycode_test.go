package mail_test

import (
	"bufio"
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	fake "mailproof/fakes/smtp"
	"mailproof/system/mail"
	"mailproof/system/mail/mailtest"
)

func TestDomainIsSentAsPunycodeIfTheLocalPartIsASCII(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{})
	s := sender(t, mail.SMTPConfig{Addr: srv.Addr(), Pipelining: true})
	var recipients []string
	for _, c := range [][2]string{
		{"Anna@bücher.test", "Anna@xn--bcher-kva.test"},
		{"anna@BU\u0308CHER.test", "anna@xn--bcher-kva.test"},
		{"anna@straße.test", "anna@xn--strae-oqa.test"}, // strasse.test may be somebody else's
		{"Anna@Books.TEST", "Anna@Books.TEST"},
		{"zoë@bücher.test", "zoë@bücher.test"},
		{"anna@bü_cher.test", "anna@bü_cher.test"}, // has no ASCII form
	} {
		in := rendering()
		in.To = c[0]
		request, err := renderer(t).RenderResend(in)
		require.NoError(t, err)
		assert.Contains(t, string(request.Bytes), `"to":["`+c[1]+`"]`)
		m, err := renderer(t).Render(in)
		require.NoError(t, err)
		assert.Equal(t, `"Bob" <`+c[1]+">", parse(t, m.Bytes).header.Get("To"))
		_, err = s.Send(t.Context(), m, nil)
		require.NoError(t, err)
		recipients = append(recipients, c[1])
	}
	require.Len(t, srv.Ledger(), len(recipients))
	for i, attempt := range srv.Ledger() {
		assert.Equal(t, recipients[i], attempt.Recipient)
	}
}

func TestUnicodeDomainNeedsNoSMTPUTF8(t *testing.T) {
	t.Parallel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) { dialogue(c, r, func(string) string { return "" }) })
	s := sender(t, mail.SMTPConfig{Addr: addr})
	for _, m := range []mail.Message{mailtest.Mail("k"), storedByAnEarlierRelease()} {
		m.To = "anna@bücher.test"
		_, err := s.Send(t.Context(), m, nil)
		require.NoError(t, err)
	}
}

func storedByAnEarlierRelease() mail.Message {
	m := mailtest.Mail("old")
	m.To, m.Bytes = "anna@bücher.test", []byte("To: <anna@bücher.test>\r\nSubject: s\r\n\r\ntext\r\n")
	return m
}

// An earlier attempt under the same idempotency key had this envelope.
func TestStoredEmailKeepsItsEnvelope(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{})
	_, err := sender(t, mail.SMTPConfig{Addr: srv.Addr()}).Send(t.Context(), storedByAnEarlierRelease(), nil)
	require.NoError(t, err)
	require.Equal(t, "anna@bücher.test", srv.Ledger()[0].Recipient)
}

func TestWordsOfAPunycodeDomainAreNoPartOfTheReply(t *testing.T) {
	t.Parallel()
	e := &mail.PermanentError{Failure: mail.Failure{
		Stage: mail.StageRcpt, Code: 550, Enhanced: "5.1.1", Err: errors.New("User unknown in spam.xn--bcher-kva.test"),
	}}
	require.True(t, e.IsHardBounce("anna@spam.bücher.test"))
}
