package sendmail

import (
	"io"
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
