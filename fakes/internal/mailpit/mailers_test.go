package mailpit_test

import (
	"net/http"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/internal/inbox"
	"mailproof/fakes/smtp"
)

func TestTheInboxTakesWhatMailersSend(t *testing.T) {
	in, err := inbox.Start(inbox.Options{Host: "127.0.0.1", HTTPAddr: "127.0.0.1:0", MaxBytes: 1 << 20, SMTP: smtp.Options{MaxMessageBytes: 1 << 20}})
	require.NoError(t, err)
	defer func() { require.NoError(t, in.Close()) }()
	s := server{t: t, url: in.URL, smtp: in.Addr()}
	requireMailersAreTaken(t, s)
	require.EqualValues(t, len(doubleCR), in.Ledger()[0].Size)
	require.Equal(t, doubleCR, s.do("GET", "/mails/1/raw", "").body)
}

func TestMailpitTakesWhatMailersSend(t *testing.T) { requireMailersAreTaken(t, startMailpit(t)) }

// doubleCR is what BusyBox's sendmail and curl --crlf make of an email whose lines end with CRLF.
var doubleCR = strings.ReplaceAll(lines("To: ann@shop.test", "Subject: Reset", "From: shop@shop.test", "", "Body"), "\r\n", "\r\r\n")

func requireMailersAreTaken(t *testing.T, s server) {
	const head = "From: shop@shop.test\r\nTo: ann@shop.test\r\nSubject: Reset\r\n"
	for _, c := range []struct{ name, hello, sender, data string }{
		{"CR CR LF", "EHLO x", "shop@shop.test", doubleCR},
		{"CR CR LF in quoted-printable", "EHLO x", "shop@shop.test", head + "Content-Transfer-Encoding: quoted-printable\r\n\r\nBo=\r\r\ndy\r\r\n"},
		{"EHLO without a name", "EHLO", "shop@shop.test", head + "\r\nBody\r\n"},
		{"HELO with only a space", "HELO ", "shop@shop.test", head + "\r\nBody\r\n"},
		{"the host name of Mailpit's sendmail", "EHLO x", "root@-f-a--", head + "\r\nBody\r\n"},
		{"another Return-Path", "EHLO x", "shop@shop.test", "X-A: b\r\nreturn-path: <other@shop.test>\r\n" + head + "\r\nBody\r\n"},
		{"a space before the header", "EHLO x", "shop@shop.test", " X-A: b\r\n" + head + "\r\nBody\r\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s.t = t
			conn, err := textproto.Dial("tcp", s.smtp)
			require.NoError(t, err)
			defer func() { _ = conn.Close() }()
			require.NoError(t, conn.PrintfLine("%s\r\nMAIL FROM:<%s>\r\nRCPT TO:<ann@shop.test>\r\nDATA\r\n%s.", c.hello, c.sender, c.data))
			for _, code := range []int{220, 250, 250, 250, 354, 250} {
				_, _, err := conn.ReadResponse(code)
				require.NoError(t, err)
			}
			var m struct {
				From          struct{ Address string }
				Subject, Text string
				Size          int
			}
			s.get("/api/v1/message/latest", &m)
			require.Equal(t, []string{"shop@shop.test", "Reset", "Body"}, []string{m.From.Address, m.Subject, strings.TrimSpace(m.Text)})
			require.Len(t, s.do("GET", "/api/v1/message/latest/raw", "").body, m.Size)
			var fields map[string][]string
			s.get("/api/v1/message/latest/headers", &fields)
			require.Len(t, fields["Return-Path"], 1)
			require.Contains(t, fields["Return-Path"][0], "<"+c.sender+">")
			time.Sleep(2 * time.Millisecond) // Mailpit orders by the millisecond
		})
	}
	s.t = t
	require.Equal(t, http.StatusOK, s.do("GET", "/?start=50", "").status)
}
