package render_test

import (
	"encoding/json"
	netmail "net/mail"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/contract"
)

func TestNamesStayTextForPython(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("s", "text")}.renderer(t)
	for name, want := range map[string]string{
		"Ann\r\nBcc: e@x.test":    "Ann Bcc: e@x.test",
		`e@x.test, "Bo\b" <f@x>;`: `e@x.test, "Bo\b" <f@x>;`,
		`Nguyễn, "Thị" \ 😀`:       `Nguyễn, "Thị" \ 😀`,
		"=?utf-8?q?x?=":           "=?utf-8?q?x?=",
		strings.Repeat("a, ", 99): strings.Repeat("a, ", 66) + "a…",
	} {
		in := reset("")
		in.Name, in.ReplyTo = name, "Hilfe, Büro <help@bücher.test>"
		m, err := r.Render(in)
		require.NoError(t, err)
		got := python(t, m.Bytes, `
for header in "To", "Reply-To", "Bcc":
    for a in m[header].addresses if header in m else []:
        print(a.addr_spec, a.display_name)`)
		want = "bob@example.com " + want + "\nhelp@xn--bcher-kva.test Hilfe, Büro"
		if len(name) > 39 { // Python puts a blank between the encoded words of a name, against RFC 2047 section 6.2
			got, want = strings.ReplaceAll(got, " ", ""), strings.ReplaceAll(want, " ", "")
		}
		require.Equal(t, want, got)
	}
}

func TestAnyNameKeepsOneRecipient(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("s", "text")}.renderer(t)
	names := rapid.StringMatching(`([!-~]|[ \r\n\t,"\\<>]|[ệ語😀]|=\?utf-8\?q\?x\?=){1,14}|[a-z]{150,200}|[😀ệ]{200}|([a-z,"]{1,5} ){30}`)
	rapid.Check(t, func(t *rapid.T) {
		in := reset("")
		in.Name = names.Draw(t, "name")
		want := []*netmail.Address{{Name: strings.Join(strings.Fields(in.Name), " "), Address: in.To}}

		m, err := r.Render(in)
		require.NoError(t, err)
		require.NotRegexp(t, `[^\r\n]{999}|[^\x00-\x7f]`, string(m.Bytes))
		email, err := netmail.ReadMessage(strings.NewReader(string(m.Bytes)))
		require.NoError(t, err)
		got, err := email.Header.AddressList("To")
		require.NoError(t, err)
		require.Equal(t, want, got)

		m, err = r.RenderResend(in)
		require.NoError(t, err)
		var request struct{ To []string }
		require.NoError(t, json.Unmarshal(m.Bytes, &request))
		got, err = netmail.ParseAddressList(strings.Join(request.To, ","))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestWrongHeaderFieldsAreRefused(t *testing.T) {
	t.Parallel()
	templates := files{"reset.en.txt": textFile("s", "text"), "reset.en.sms": "text"}.renderer(t).Templates()
	for _, replyTo := range []string{
		" ", "help", "a@x.test, b@x.test", "A <a@x.test>, B <b@x.test>", "a@x.test, B <b@x.test>", "a@x.test\r\nBcc: e@x.test",
		"A\r\nBcc: e <a@x.test>", "büro@x.test", strings.Repeat("n", 201) + " <a@x.test>",
	} {
		in := reset("")
		in.ReplyTo = replyTo
		require.ErrorContains(t, templates.CheckRequest(in), "reply_to: ", replyTo)
	}
	sms := reset("")
	sms.Channel, sms.To, sms.ReplyTo = contract.SMS, "+15555550100", "a@x.test"
	require.ErrorContains(t, templates.CheckRequest(sms), "reply_to: an SMS")
	sms.ReplyTo, sms.Name = "", "Ann"
	require.ErrorContains(t, templates.CheckRequest(sms), "name: an SMS")
}
