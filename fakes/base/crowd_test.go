package base_test

import (
	"context"
	"net"
	"net/http"
	netsmtp "net/smtp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
)

// TestSilentClientsKeepNobodyOut opens more connections than any server keeps, each of which sends half of something. An
// honest client is served before their time is over, and a session that a fault holds survives.
func TestSilentClientsKeepNobodyOut(t *testing.T) {
	mail, err := smtp.Start(smtp.Options{IdleTimeout: time.Hour, MailTimeout: time.Hour, HTTPAddr: "127.0.0.1:0", Rules: []smtp.Rule{smtp.On(smtp.StageStored, smtp.HoldUntilReleased).Times(1).Rule()}})
	require.NoError(t, err)
	defer func() { require.NoError(t, mail.Close()) }()
	resend, err := resendapi.Start(resendapi.Options{BodyTimeout: time.Hour, ControlAddr: "127.0.0.1:0", Rules: []resendapi.Rule{resendapi.On(resendapi.StageHeaders, resendapi.HoldUntilReleased).Times(1).Rule()}})
	require.NoError(t, err)
	defer func() { require.NoError(t, resend.Close()) }()

	sendMail := func() error {
		return netsmtp.SendMail(mail.Addr(), nil, "a@x.test", []string{"b@x.test"}, []byte("Subject: x\r\n\r\nx\r\n"))
	}
	post := func() error {
		req, err := http.NewRequest("POST", resend.URL+"/emails", strings.NewReader(`{"from":"a@x.test","to":"b@x.test","subject":"s","text":"t"}`))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer re_1")
		return status(http.DefaultClient.Do(req))
	}
	get := func(url string) func() error { return func() error { return status(http.Get(url + "/status")) } }
	for _, tc := range []struct {
		name, addr, half string
		honest           func() error
		held             interface {
			AwaitHold(context.Context, func(resendapi.Hold) bool) (resendapi.Hold, error)
			ReleaseAll() int
		}
	}{
		{"SMTP, nothing sent", mail.Addr(), "", sendMail, mail},
		{"SMTP, half a line", mail.Addr(), "EHLO x\r\nMAIL FROM", sendMail, nil},
		{"SMTP, half an email", mail.Addr(), "EHLO x\r\nMAIL FROM:<a@x>\r\nRCPT TO:<b@x>\r\nDATA\r\nSubject", sendMail, nil},
		{"control API, half a body", strings.TrimPrefix(mail.URL(), "http://"), "POST /rules HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{", get(mail.URL()), nil},
		{"Resend, half a header", resend.Addr(), "POST /emails HTTP/1.1\r\nHost: x\r\nX", post, resend},
		{"Resend, half a body", resend.Addr(), "POST /emails HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{", post, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			held := make(chan error, 1)
			if tc.held != nil {
				go func() { held <- tc.honest() }()
				_, err := tc.held.AwaitHold(t.Context(), nil)
				require.NoError(t, err)
			}
			for range 4200 {
				c, err := net.Dial("tcp", tc.addr)
				require.NoError(t, err)
				defer c.Close()
				_, _ = c.Write([]byte(tc.half)) // fails on a connection that was closed already
			}
			require.NoError(t, tc.honest())
			if tc.held != nil {
				require.Equal(t, 1, tc.held.ReleaseAll())
				require.NoError(t, <-held)
			}
		})
	}
	http.DefaultClient.CloseIdleConnections()
}

func status(r *http.Response, err error) error {
	if err != nil {
		return err
	}
	if r.StatusCode != 200 {
		return errStatus(r.Status)
	}
	return r.Body.Close()
}

type errStatus string

func (e errStatus) Error() string { return string(e) }
