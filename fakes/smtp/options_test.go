package smtp_test

import (
	"net"
	netsmtp "net/smtp"
	"net/textproto"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// deliver has no time limit, so it holds on a busy machine.
func deliver(srv *smtp.Server, to, email string) error {
	return netsmtp.SendMail(srv.Addr(), nil, "shop@x.test", []string{to}, []byte(email))
}

func TestAnAddressAsksForAFault(t *testing.T) {
	srv := smtp.New(t)
	require.ErrorContains(t, deliver(srv, "a+fault-rcpt-451@x.test", mail("a")), "451")
	for _, stage := range []string{"data", "body", "dot", "stored"} {
		to := "a+fault-" + stage + "-drop-x1@x.test"
		require.Error(t, deliver(srv, to, mail(stage)), stage)
		require.NoError(t, deliver(srv, to, mail(stage)), stage)
	}
	require.Equal(t, 2, srv.Verdict("stored").Copies)
	require.Equal(t, "magic:rcpt-451", srv.Decisions(0)[0].Rule)
	require.NoError(t, deliver(start(t, smtp.Options{NoMagic: true}), "a+fault-rcpt-451@x.test", mail("a")))
}

func TestGreylistingEndsOnTheMovableClock(t *testing.T) {
	srv := smtp.New(t, smtp.On(smtp.StageRcpt, smtp.Greylist).For(time.Hour))
	for range 2 {
		require.ErrorContains(t, deliver(srv, "ann@x.test", mail("a")), "4.7.1")
	}
	srv.Advance(time.Hour)
	require.NoError(t, deliver(srv, "ann@x.test", mail("a")))
	require.ErrorContains(t, deliver(srv, "bob@x.test", mail("b")), "451")
}

func TestTheEnhancedCodeDisagrees(t *testing.T) {
	srv := smtp.New(t, smtp.On(smtp.StageRcpt, smtp.Disagree), smtp.On(smtp.StageRcpt, smtp.Reply).Code(451))
	var reply *textproto.Error
	require.ErrorAs(t, deliver(srv, "ann@x.test", mail("a")), &reply)
	require.Equal(t, 451, reply.Code)
	require.Contains(t, reply.Msg, "5.3.0")
}

func TestATarpitWaitsBetweenChunks(t *testing.T) {
	srv := smtp.New(t, smtp.On(smtp.StageBody, smtp.Tarpit).For(2*time.Millisecond))
	require.NoError(t, deliver(srv, "ann@x.test", mail("a")+strings.Repeat("x", 11*128)))
	a := srv.Ledger()[0]
	require.GreaterOrEqual(t, time.Duration(a.DotAt-a.From), 20*time.Millisecond)
}

func TestAnEmailWithoutAKeyIsFoundByItsMessageID(t *testing.T) {
	for fromMessageID, duplicates := range map[bool]int64{false: 2, true: 1} {
		srv := start(t, smtp.Options{KeyFromMessageID: fromMessageID})
		for _, id := range []string{"<1@x>", "<2@x>", "<2@x>"} {
			require.NoError(t, deliver(srv, "ann@x.test", "Subject: Ticket\r\nMessage-ID: "+id+"\r\n\r\nHello\r\n"))
		}
		require.Equal(t, 1, srv.Verdict("<1@x>").Copies)
		require.Equal(t, 2, srv.Verdict("<2@x>").Copies)
		require.Equal(t, duplicates, srv.Totals().Duplicated)
	}
}

func TestBodyDirGetsStoredEmailsWholeAndReplacesNone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "emails")
	srv := start(t, smtp.Options{BodyDir: dir, KeepBodies: 1})
	require.NoError(t, deliver(srv, "ann@x.test", mail("a")))
	require.Error(t, deliver(srv, "ann+fault-dot-451@x.test", mail("b")))
	require.NoError(t, srv.Close())
	got, _ := srv.Mail(1)
	require.Equal(t, mail("a"), string(got))

	again := start(t, smtp.Options{BodyDir: dir})
	require.NoError(t, deliver(again, "ann@x.test", mail("c")))
	require.ErrorIs(t, again.Close(), os.ErrExist)
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, 1)
	got, err = os.ReadFile(filepath.Join(dir, "1.eml"))
	require.NoError(t, err)
	require.Equal(t, mail("a"), string(got))
}

func TestDomainClockAndBoundsOfPauses(t *testing.T) {
	srv := start(t, smtp.Options{Domain: "mx.test", Clock: func() int64 { return 42 }, HoldTimeout: time.Millisecond, HangTimeout: time.Millisecond})
	c, err := net.Dial("tcp", srv.Addr())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	_, greeting, err := textproto.NewConn(c).ReadResponse(220)
	require.NoError(t, err)
	require.Contains(t, greeting, "mx.test")
	require.NoError(t, deliver(srv, "a+fault-dot-hold@x.test", mail("a")))
	require.Error(t, deliver(srv, "a+fault-dot-hang@x.test", mail("b")))
	a := srv.Ledger()[0]
	require.Equal(t, []int64{42, 42, 42, 42}, []int64{a.From, a.StoredAt, a.To, srv.Now()})
}
