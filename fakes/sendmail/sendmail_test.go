package sendmail

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestExitStatusSaysWhoGotTheEmail(t *testing.T) {
	const email = "From: Shop <shop@x.test>\nTo: \"Doe, Ann\" <ann@x.test>,\n =?koi8-r?b?4Q==?= <bob@x.test>\nBcc: cy@x.test\nSubject: Hi\n\none\n.\ntwo\n"
	refuse := func(code int, to string) smtp.Builder { return smtp.On(smtp.StageRcpt, smtp.Reply).Code(code).To(to) }
	for name, c := range map[string]struct {
		args, got string
		rules     []smtp.Builder
		status    int
	}{
		"recipients in headers":      {args: "-t -i", got: "ann bob cy"},
		"joined options, and values": {args: "-oem -ti -F Shop -f shop@x.test", got: "ann bob cy"},
		"recipients as arguments":    {args: "-oi -fshop@x.test -- dee@x.test root", got: "dee root"},
		"no recipient":               {args: "-i", status: exitUsage},
		"one is unknown":             {args: "-t", rules: []smtp.Builder{refuse(550, "bob@*")}, got: "ann cy"},
		"all are unknown":            {args: "-t", rules: []smtp.Builder{refuse(550, "*")}, status: exitNoUser},
		"one has to wait":            {args: "-t", rules: []smtp.Builder{refuse(451, "bob@*")}, status: exitTemporary},
		"the reply is lost":          {args: "-t", rules: []smtp.Builder{smtp.On(smtp.StageStored, smtp.Drop)}, got: "ann bob cy", status: exitTemporary},
		"451 to the final dot":       {args: "-t", rules: []smtp.Builder{smtp.On(smtp.StageDot, smtp.Reply).Code(451)}, status: exitTemporary},
	} {
		t.Run(name, func(t *testing.T) {
			server, o := smtp.New(t, c.rules...), parse(strings.Fields(c.args))
			require.Equal(t, c.status, status(run(server.Addr(), o, strings.NewReader(email), io.Discard, io.Discard)))
			var got []string
			for _, a := range server.Ledger() {
				if text, stored := server.Mail(a.ID); stored {
					got = append(got, strings.Split(a.Recipient, "@")[0])
					require.Equal(t, [2]string{"shop@x.test", "Hi"}, [2]string{a.Sender, a.Subject})
					require.NotContains(t, string(text), "Bcc")
					require.Equal(t, strings.Contains(c.args, "i"), strings.HasSuffix(string(text), "\r\n.\r\ntwo\r\n"))
				}
			}
			require.Equal(t, c.got, strings.Join(got, " "))
		})
	}
}

func TestCallerCanSpeakSMTP(t *testing.T) {
	server := smtp.New(t)
	var replies strings.Builder
	commands := "HELO x\r\nMAIL FROM:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nDATA\r\nSubject: Hi\r\n\r\n.\r\nQUIT\r\n"
	require.NoError(t, run(server.Addr(), parse([]string{"-bs"}), strings.NewReader(commands), &replies, io.Discard))
	require.Contains(t, replies.String(), "queued")
}

func TestTheInboxHasTheFlagsOfMailpitsSendmail(t *testing.T) {
	requireMailpitsFlags(t, func(args []string, email string) error {
		_, err := LikeMailpit(args, strings.NewReader(email), io.Discard, io.Discard)
		return err
	})
}

func TestMailpitSendmailHasTheseFlags(t *testing.T) {
	if os.Getenv("MAILPIT") == "" {
		t.Skip("needs Mailpit: make mailpit")
	}
	requireMailpitsFlags(t, func(args []string, email string) error {
		cmd := exec.Command(os.Getenv("MAILPIT"), append([]string{"sendmail"}, args...)...)
		cmd.Stdin = strings.NewReader(email)
		return cmd.Run()
	})
}

func requireMailpitsFlags(t *testing.T, sendmail func(args []string, email string) error) {
	const email = "From: shop@x.test\r\nTo: ann@x.test\r\nBcc: cy@x.test\r\nSubject: Hi\r\n\r\none\r\n.\r\ntwo\r\n"
	for args, want := range map[string]string{
		"-S ADDR":                          "env>ann env>cy",
		"-t -i -SADDR -f flag@x.test":      "flag>ann flag>cy",
		"-o -S ADDR -t -v dee@x.test":      "env>dee",
		"-t --smtp-addr ADDR -F Shop":      "env>ann env>cy",
		"--smtp-addr=ADDR -e m -B 8 -oi":   "env>ann env>cy",
		"--from flag@x.test -- dee@x.test": "flag>dee",
	} {
		t.Run(args, func(t *testing.T) {
			server, unused := smtp.New(t), smtp.New(t)
			t.Setenv("MP_SENDMAIL_FROM", "env@x.test")
			if t.Setenv("MP_SENDMAIL_SMTP_ADDR", server.Addr()); strings.Contains(args, "ADDR") {
				t.Setenv("MP_SENDMAIL_SMTP_ADDR", unused.Addr())
			}
			require.NoError(t, sendmail(strings.Fields(strings.ReplaceAll(args, "ADDR", server.Addr())), email))
			var got []string
			for _, a := range server.Ledger() {
				got = append(got, strings.ReplaceAll(a.Sender+">"+a.Recipient, "@x.test", ""))
				text, _ := server.Mail(a.ID)
				require.Contains(t, string(text), "\r\n\r\none\r\n.\r\ntwo\r\n")
			}
			require.Equal(t, want, strings.Join(got, " "))
		})
	}
}
