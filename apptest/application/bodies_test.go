package application

import (
	"fmt"
	"net/http"
	netsmtp "net/smtp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

func TestTheBodyOfAFailedAttemptIsKept(t *testing.T) {
	m := &Mail{connections: connectionLog{supervisor: new(Supervisor)}}
	var err error
	m.SMTP, err = smtp.Start(smtp.Options{OnBody: m.bodies.add, Rules: []script.Rule{script.On(smtp.StageDot, script.Reply).Code(451).Rule()}})
	require.NoError(t, err)
	defer func() { require.NoError(t, m.SMTP.Close()) }()
	require.Error(t, netsmtp.SendMail(m.SMTP.Addr(), nil, "a@x.test", []string{"b@x.test"}, []byte("Subject: Hi\r\n\r\nHello")))

	options := m.apiOptions("", 1, nil)
	options.Rules = []script.Rule{script.On(resendapi.StageRequest, script.Reply).Code(503).Rule()}
	m.Resend, err = resendapi.Start(options)
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Resend.Close()) }()
	for path, body := range map[string]string{
		"/emails": `{"from": "a@x.test", "to": "b@x.test", "subject": "Hi", "text": "Hello"}`,
		"/email":  `{"From": "a@x.test", "To": "b@x.test", "Subject": "Hi", "TextBody": "Hello"}`,
	} {
		response, err := http.Post(m.Resend.URL+path, "application/json", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}

	attempts := append(m.SMTP.Ledger(), m.Resend.Ledger()...)
	require.Len(t, attempts, 3)
	for _, a := range attempts {
		raw, _ := m.Body(a.BodyHash)
		require.False(t, a.Stored)
		require.Contains(t, string(raw), "Hello", a.Transport)
	}
}

func TestTheOldestBodiesAreDropped(t *testing.T) {
	var m Mail
	for i := range 3 {
		m.bodies.add(fmt.Sprint(i), make([]byte, maxBodyBytes/2))
	}
	for hash, want := range map[string]bool{"0": false, "1": true, "2": true} {
		_, kept := m.Body(hash)
		require.Equal(t, want, kept, hash)
	}
}
