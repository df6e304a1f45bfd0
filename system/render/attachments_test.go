package render_test

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

// readByPython prints the defects, the plain text and the attachments of the email on its input.
const readByPython = `
import base64, email, email.policy, json, sys
m = email.message_from_bytes(sys.stdin.buffer.read(), policy=email.policy.default)
json.dump({
    "defects": [repr(d) for p in m.walk() for d in p.defects + [d for h in p.values() for d in h.defects]],
    "text": m.get_body(("plain",)).get_content(),
    "attachments": [{"filename": a.get_filename(), "content_type": a.get_content_type(),
                     "content": base64.b64encode(a.get_payload(decode=True)).decode()} for a in m.iter_attachments()],
}, sys.stdout)`

type readEmail struct {
	Defects     []string
	Text        string
	Attachments []contract.Attachment
}

func TestAttachmentsArriveAsTheyWereGiven(t *testing.T) {
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("needs python3")
	}
	var given, want []contract.Attachment
	for i, name := range []string{
		"invoice 7.pdf", "Hóa đơn №7 😀.pdf", `a "b" \c; x='y'%20+.pdf`, "<a>.pdf", "=?utf-8?q?x?=.pdf", strings.Repeat("語", 83) + ".pdf",
		"a\r\nBcc: e@x.test\r\n\r\n.pdf", "a\u202efdp.pdf",
	} {
		a := contract.Attachment{Filename: name, Content: bytes.Repeat([]byte("\x00\xff\r\n.\n--"), 1+i*57)}
		given = append(given, a)
		a.Filename, a.ContentType = strings.NewReplacer("\r\n\r\n", " ", "\r\n", " ", "\u202e", "").Replace(name), "application/pdf"
		want = append(want, a)
	}
	given = append(given, contract.Attachment{Filename: "old", ContentType: "message/rfc822", Content: []byte("Subject: x")})
	want = append(want, contract.Attachment{Filename: "old", ContentType: "application/octet-stream", Content: []byte("Subject: x")})
	given = append(given, contract.Attachment{Filename: "one.pdf", ContentType: `application/pdf; name="other.exe"`, Content: []byte("%PDF")})
	want = append(want, contract.Attachment{Filename: "one.pdf", ContentType: "application/pdf", Content: []byte("%PDF")})

	text := textFile("s", "{{.note}}")
	for _, f := range []files{{"reset.en.txt": text}, {"reset.en.txt": text, "reset.en.html": "{{.note}}"}} {
		r, in := f.renderer(t), reset(`{"note":"x"}`)
		in.Attachments = given
		m, err := r.Render(in)
		require.NoError(t, err)
		note := "Xin chào" // and the boundaries that this key has
		for _, found := range regexp.MustCompile(`boundary="?([^"\r]+)`).FindAllSubmatch(m.Bytes, -1) {
			note += "\n--" + string(found[1]) + "--\nmore"
		}
		in.Fields = contract.Fields(`{"note":"` + strings.ReplaceAll(note, "\n", `\n`) + `"}`)
		m, err = r.Render(in)
		require.NoError(t, err)
		again, err := r.Render(in)
		require.NoError(t, err)
		require.Equal(t, m.Bytes, again.Bytes)

		cmd := exec.CommandContext(t.Context(), python, "-I", "-c", readByPython)
		cmd.Stdin = bytes.NewReader(m.Bytes)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		var got readEmail
		require.NoError(t, json.Unmarshal(out, &got))
		require.Empty(t, got.Defects)
		require.Equal(t, note, strings.TrimSpace(strings.ReplaceAll(got.Text, "\r\n", "\n")))
		require.Equal(t, want, got.Attachments)

		m, err = r.RenderResend(in)
		require.NoError(t, err)
		got = readEmail{}
		require.NoError(t, json.Unmarshal(m.Bytes, &got))
		require.Equal(t, readEmail{Text: note, Attachments: want}, got)
	}
}
