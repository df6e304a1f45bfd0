package resendapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"mime"
	"path"

	"mailproof/fakes/internal/dialect"
)

// file is the attachment as an email has it. One without its content becomes a note that says why.
func (a attachment) file() dialect.Attachment {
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
	return dialect.Attachment{Name: name, Type: kind, ID: a.ContentID, Base64: content}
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
