package render_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func TestStoredRequestsRenderAsInC6dccd07(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("s", "{{.note}}"), "reset.en.html": `<img src="cid:logo">{{.note}}`}.renderer(t)
	in := reset(`{"note":"Xin chào"}`)
	in.Date, in.Attachments = time.Unix(1e9, 0), []contract.Attachment{{Filename: "logo.png", Content: []byte("PNG")}}
	for want, render := range map[string]func(render.Rendering) (provider.Message, error){
		"29386691e3852fb2198a60f5bfaff26a1b5ef4713f950a198f0d9b7f58cbf977": r.Render,
		"271b6c67b881a1f16205d76dbda84ce6c7b9f1d1b26d7f96bf47d1a0c341878f": r.RenderResend,
	} {
		m, err := render(in)
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprintf("%x", sha256.Sum256(m.Bytes)), "%s", m.Bytes)
	}
}

// python runs a script that has the email as m, and returns what it prints. A defect of the email fails the test.
func python(t *testing.T, email []byte, script string) string {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	const parse = `
import email, email.policy, sys
m = email.message_from_bytes(sys.stdin.buffer.read(), policy=email.policy.default)
defects = [d for p in m.walk() for d in p.defects + [d for h in p.values() for d in h.defects]]
assert not defects, defects
`
	cmd := exec.CommandContext(t.Context(), "python3", "-I", "-X", "utf8", "-c", parse+script)
	cmd.Stdin = bytes.NewReader(email)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, email)
	return strings.TrimSpace(string(out))
}

func image(id string) contract.Attachment {
	return contract.Attachment{Filename: id + ".png", ContentID: id, Content: []byte("\x89PNG\r\n" + id)}
}

func TestInlineImagesStandBesideTheirHTML(t *testing.T) {
	t.Parallel()
	const printTree = `
def show(p, depth):
    if p.is_multipart():
        print(" " * depth + p.get_content_type())
        for part in p.iter_parts():
            show(part, depth + 1)
    else:
        print(" " * depth + p.get_content_type(), p.get_content_disposition(), p["Content-ID"], repr(p.get_content()))
show(m, 0)`
	r := files{
		"reset.en.txt":  textFile("s", "text"),
		"reset.en.html": `<img src="cid:logo"><img src="{{.url}}" srcset="{{.url}}"><img src="cid:{{.id}}"><p style="background:url({{.url}})">`,
	}.renderer(t)
	in := reset(`{"url":"cid:qr@shop","id":"logo"}`)
	in.Attachments = []contract.Attachment{image("logo"), {Filename: "a.pdf", Content: []byte("%PDF")}, image("unused"), image("qr@shop")}
	require.NoError(t, r.Templates().CheckRequest(in))
	m, err := r.Render(in)
	require.NoError(t, err)
	require.Equal(t, `multipart/mixed
 multipart/alternative
  text/plain None None 'text'
  multipart/related
   text/html None None '<img src="cid:logo"><img src="cid:qr@shop" srcset="cid:qr@shop"><img src="cid:logo"><p style="background:url(cid:qr@shop)">'
   image/png inline <logo> b'\x89PNG\r\nlogo'
   image/png inline <qr@shop> b'\x89PNG\r\nqr@shop'
 application/pdf attachment None b'%PDF'
 image/png attachment None b'\x89PNG\r\nunused'`, python(t, m.Bytes, printTree))

	m, err = r.RenderResend(in)
	require.NoError(t, err)
	var got struct{ Attachments []contract.Attachment }
	require.NoError(t, json.Unmarshal(m.Bytes, &got))
	ids := map[string]string{}
	for _, a := range got.Attachments {
		ids[a.Filename] = a.ContentID
	}
	require.Equal(t, map[string]string{"logo.png": "logo", "qr@shop.png": "qr@shop", "a.pdf": "", "unused.png": ""}, ids)
}

func TestImagesThatWouldNotShowAreRefused(t *testing.T) {
	t.Parallel()
	templates := files{"reset.en.txt": textFile("s", "text"), "reset.en.html": `<img src="{{.url}}">`}.renderer(t).Templates()
	for want, given := range map[string][]contract.Attachment{
		`shows "cid:qr", but no attachment has the content_id "qr"`: nil,
		`shows "cid:qr"`: {image("QR")},
		`attachments[1]: content_id "QR" is used twice`: {image("qr"), image("QR")},
		"attachments[0]: content_id must be":            {image("qr>\r\nBcc: e@x.test")},
		`without "cid:"`:                                {image("cid:qr")},
		"the type is application/octet-stream":          {{Filename: "qr", ContentID: "qr", Content: []byte("x")}},
	} {
		in := reset(`{"url":"cid:qr"}`)
		in.Attachments = given
		require.ErrorContains(t, templates.CheckRequest(in), want)
	}
}
