package resendapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"mime"
	"mime/multipart"
	"net/textproto"
	"path"
	"slices"
	"strings"
)

// write adds the attachment to an email. One without its content becomes a note that says why.
func (a attachment) write(w *multipart.Writer) {
	name, kind, content := a.Filename, a.ContentType, a.base64()
	if _, _, err := mime.ParseMediaType(kind); err != nil {
		kind = cmp.Or(mime.TypeByExtension(path.Ext(name)), "application/octet-stream")
	}
	if content == "" {
		note := fmt.Sprintf("The fake keeps no attachments of a request above %d MiB.", maxWhole>>20)
		if a.Path != "" {
			note = "The fake does not fetch " + a.Path
		}
		name, kind, content = name+" (not kept).txt", "text/plain; charset=utf-8", base64.StdEncoding.EncodeToString([]byte(note))
	}
	oneLine := strings.NewReplacer("\r", " ", "\n", " ")
	h := textproto.MIMEHeader{
		"Content-Type": {oneLine.Replace(kind)}, "Content-Transfer-Encoding": {"base64"},
		"Content-Disposition": {mime.FormatMediaType("attachment", map[string]string{"filename": name})},
	}
	if a.ContentID != "" {
		h.Set("Content-Disposition", mime.FormatMediaType("inline", map[string]string{"filename": name}))
		h.Set("Content-Id", "<"+oneLine.Replace(strings.Trim(a.ContentID, "<>"))+">")
	}
	p, _ := w.CreatePart(h) // writing into a buffer does not fail
	for line := range slices.Chunk([]byte(content), 76) {
		_, _ = fmt.Fprintf(p, "%s\r\n", line)
	}
}

// base64 returns the content, whichever of its forms the client chose. A string stays as it was sent, mistakes included.
func (a attachment) base64() string {
	var text string
	if json.Unmarshal(a.Content, &text) == nil {
		return text
	}
	var buffer struct{ Data []byte }
	if json.Unmarshal(a.Content, &buffer.Data) != nil {
		_ = json.Unmarshal(a.Content, &buffer) // any other form has no content
	}
	return base64.StdEncoding.EncodeToString(buffer.Data)
}
