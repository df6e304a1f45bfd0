package smtp_test

import (
	"fmt"
	"net/textproto"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
	"mailproof/fakes/smtp"
)

// recordedMail has a reply code and a quoted command in each line. Add a form with the code 0, and run make postfix.
const recordedMail = "testdata/postfix-mail.txt"

type mailForm struct {
	code    int
	command string
}

func mailForms(t *testing.T) (forms []mailForm) {
	t.Helper()
	text, err := os.ReadFile(recordedMail)
	require.NoError(t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		var f mailForm
		_, err := fmt.Sscanf(line, "%d %q", &f.code, &f.command)
		require.NoError(t, err, line)
		forms = append(forms, f)
	}
	require.NotEmpty(t, forms)
	return forms
}

func codeAfterEHLO(t *testing.T, addr, command string) (code int) {
	t.Helper()
	conn, err := textproto.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	_, _, err = conn.ReadResponse(220)
	require.NoError(t, err)
	for _, line := range []string{"EHLO client.test", command} {
		require.NoError(t, conn.PrintfLine("%s", line))
		code, _, err = conn.ReadResponse(0)
		require.NoError(t, err)
	}
	return code
}

func TestPostfixRepliesToMAILAreRecorded(t *testing.T) {
	addr := postfix(t)
	lines := []string{"# Reply codes of Postfix " + os.Getenv("POSTFIX_VERSION") + ", written by make postfix."}
	for _, f := range mailForms(t) {
		lines = append(lines, fmt.Sprintf("%d %#q", codeAfterEHLO(t, addr, f.command), f.command))
	}
	require.NoError(t, os.WriteFile(recordedMail, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

func TestMAILIsAcceptedAsByPostfixExceptForTheStatedForms(t *testing.T) {
	srv := smtp.New(t)
	var differences []string
	for _, f := range mailForms(t) {
		if code := codeAfterEHLO(t, srv.Addr(), f.command); code/100 != f.code/100 {
			differences = append(differences, strconv.Itoa(code)+" "+f.command)
		}
	}
	require.ElementsMatch(t, []string{
		"500 MAIL\tFROM:<shop@x.test>",
		"500  MAIL FROM:<shop@x.test>",
		"250 MAIL FROM:<-shop@x.test>",
		"250 MAIL FROM:<shop@127.0.0.1>",
		"250 MAIL FROM:<shop@123>",
		"250 MAIL FROM:<shop@[other]>",
		"250 MAIL FROM:<shop@bü.test>",
		"250 MAIL FROM:<shop@x.test>SIZE=10",
		"250 MAIL FROM:<shop@x.test> ENVID=a ENVID=b",
		"250 MAIL FROM:<shop@x.test> RET=FULL RET=HDRS",
		"250 MAIL FROM:<shop@x.test> BODY=BINARYMIME",
		"250 MAIL FROM:<shop@x.test> SMTPUTF8=yes",
	}, differences, "docs/fakes/smtp-server.md lists them")
}

func TestTheLedgerHasTheSenderAndTheDialogueTheClientsLine(t *testing.T) {
	var said atomic.Value
	srv := start(t, smtp.Options{OnLine: func(_ int64, line ledger.Line) {
		if line.Kind == ledger.LineClient {
			said.Store(line.Text)
		}
	}})
	c := raw(t, srv.Addr())
	for i, form := range []struct{ argument, sender string }{
		{"<root>", "root"},
		{"<>", ""},
		{"<Shop@x.test> AUTH=<other@x.test>", "Shop@x.test"},
		{`<"Shop, <Inc>" <shop@x.test> (sales)> ENVID=a=b`, "shop@x.test"},
		{`<"a\" AUTH=b"@x.test>`, `a" AUTH=b@x.test`},
		{"<@a.test,@b.test:shop@[IPv6:::1]>", "shop@[IPv6:::1]"},
	} {
		c.cmd("MAIL FROM:"+form.argument, "250 2.0.0 Roger, accepting mail from <"+form.sender+">")
		require.Equal(t, "MAIL FROM:"+form.argument, said.Load())
		c.cmd("RCPT TO:<ann@x.test>", "250")
		c.cmd("DATA", "354")
		c.cmd("Subject: x\r\n\r\n.", "250")
		require.Equal(t, form.sender, srv.Ledger()[i].Sender)
	}
}
