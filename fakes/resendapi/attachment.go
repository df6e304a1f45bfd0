package resendapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"mime"
	"net/url"
	"path"
	"strings"

	"mailproof/fakes/internal/dialect"
)

// filename is a string, or false for none, as the types of Resend's Node SDK allow.
type filename string

func (f *filename) UnmarshalJSON(b []byte) error {
	if string(b) != "false" && json.Unmarshal(b, (*string)(f)) != nil {
		return must(422, "validation_error").saying("Invalid `attachments.filename` field: it must be a string or false.")
	}
	return nil
}

// check refuses an attachment unless its content or its path holds a file, of a type that Resend sends.
func (a attachment) check() *APIError {
	size := a.size()
	wellFormed := true
	if size > 0 && a.Content[0] != '"' {
		var data []byte
		data, wellFormed = a.bytes()
		size = len(data)
	}
	refusal := must(422, "invalid_attachment")
	switch {
	case isUnsupportedFile(string(a.Filename)):
		return refusal.saying("The type of the attachment %q is not supported. "+
			"The status is the fake's: Resend may accept the request and fail the email later.", a.Filename)
	case size > 0, isHTTPURL(a.Path):
		return nil
	case !wellFormed:
		return refusal.saying("The `content` of an attachment must be a Base64 string, a list of bytes or a Buffer.")
	case a.Path != "":
		return refusal.saying("The `path` of an attachment must be an HTTP or HTTPS URL. Send a local file as `content`.")
	}
	return refusal
}

// isUnsupportedFile follows https://resend.com/docs/knowledge-base/what-attachment-types-are-not-supported,
// which has the list of SES, except for .ade.
func isUnsupportedFile(name string) bool {
	return dialect.SESForbidsFile(name) && !strings.EqualFold(path.Ext(name), ".ade")
}

func isHTTPURL(text string) bool {
	// Unlike net/url, the URL standard allows white space around a URL, and a % that begins no escape.
	u, err := url.Parse(strings.ReplaceAll(strings.TrimSpace(text), "%", "%25"))
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// file is the attachment as an email has it. One without its content becomes a note that says why.
func (a attachment) file() dialect.Attachment {
	name := string(a.Filename)
	kind := a.ContentType
	content := a.base64()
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
	data, _ := a.bytes() // any other form has no content
	return base64.StdEncoding.EncodeToString(data)
}

// bytes returns a content that is a list of bytes, bare or in a Buffer of Node.
func (a attachment) bytes() (data []byte, ok bool) {
	if json.Unmarshal(a.Content, &data) == nil {
		return data, true
	}
	var buffer struct {
		Type string
		Data []byte
	}
	if json.Unmarshal(a.Content, &buffer) != nil || buffer.Type != "Buffer" {
		return nil, false
	}
	return buffer.Data, true
}
