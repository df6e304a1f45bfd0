package render

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"mime"
	"net/url"
	"path"
	"slices"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
)

const (
	maxFilename    = 255 // bytes, as on most file systems; encoded, it still fits a line of 998
	maxContentType = 150
	anyBytes       = "application/octet-stream"
)

// file is an attachment as it is sent. Its JSON is that of Resend's API.
type file struct {
	Filename    string `json:"filename"`
	ContentType string `json:"content_type"`
	Content     []byte `json:"content"`
	ContentID   string `json:"content_id,omitempty"`
}

func filesOf(attachments []contract.Attachment) (files []file, err error) {
	for i, a := range attachments {
		f, err := fileOf(a)
		if err != nil {
			return nil, fmt.Errorf("attachments[%d]: %w", i, err)
		}
		files = append(files, f)
	}
	return files, nil
}

// fileOf makes one line of the name. That also removes the marks of direction, which can hide an extension.
func fileOf(a contract.Attachment) (f file, err error) {
	f = file{Filename: plaintext.Words(plaintext.Visible(a.Filename)), Content: a.Content, ContentID: a.ContentID}
	switch {
	case f.Filename == "":
		return f, errors.New("filename is empty")
	case len(f.Filename) > maxFilename:
		return f, fmt.Errorf("filename has %d bytes, the limit is %d", len(f.Filename), maxFilename)
	case len(f.Content) == 0:
		return f, errors.New("content is empty")
	}
	f.ContentType, err = contentType(cmp.Or(a.ContentType, mime.TypeByExtension(path.Ext(f.Filename)), anyBytes))
	return f, err
}

func contentType(given string) (string, error) {
	kind, params, err := mime.ParseMediaType(given)
	if err != nil || !strings.Contains(kind, "/") || !plaintext.IsHeaderValue(given) || len(given) > maxContentType {
		return "", fmt.Errorf("content_type %.100q is no media type such as application/pdf", given)
	}
	if strings.HasPrefix(kind, "multipart/") || strings.HasPrefix(kind, "message/") {
		return anyBytes, nil // these may not be base64 (RFC 2045 6.4)
	}
	delete(params, "name") // a second name of the file
	return mime.FormatMediaType(kind, params), nil
}

// disposition names the file. Package mime would put "=?…?=" in quotes, where mail clients decode it.
func (f file) disposition() string {
	kind := "attachment"
	if f.ContentID != "" {
		kind = "inline"
	}
	if plaintext.IsHeaderValue(f.Filename) && !strings.ContainsAny(f.Filename, `"\<`) && !strings.Contains(f.Filename, "=?") {
		return kind + `; filename="` + f.Filename + `"`
	}
	return kind + ";\r\n filename*=utf-8''" + strings.ReplaceAll(url.QueryEscape(f.Filename), "+", "%20") // RFC 2231
}

// attach makes a composed email the first part of a multipart/mixed one.
func attach(email []byte, files []file, id string) []byte {
	if len(files) == 0 {
		return email
	}
	head, body, _ := bytes.Cut(email, []byte("\r\n\r\n"))
	var out, ofContent bytes.Buffer
	to := &out
	for line := range bytes.SplitSeq(head, []byte("\r\n")) {
		if bytes.HasPrefix(line, []byte("Content-")) {
			to = &ofContent
		} else if !bytes.HasPrefix(line, []byte(" ")) { // else the line continues a header
			to = &out
		}
		fmt.Fprintf(to, "%s\r\n", line)
	}
	boundary := "=_" + id // neither quoted-printable nor base64 has "=_"
	fmt.Fprintf(&out, "Content-Type: multipart/mixed;\r\n boundary=%q\r\n\r\n--%[1]s\r\n%s\r\n%s", boundary, ofContent.Bytes(), body)
	writeFiles(&out, files, boundary)
	return out.Bytes()
}

// writeFiles writes the last parts of a multipart, and its end.
func writeFiles(out *bytes.Buffer, files []file, boundary string) {
	size := 0
	for _, f := range files {
		size += len(f.Content)/57*78 + 2048 // with its headers
	}
	out.Grow(size) // doubling would allocate three times as much
	for _, f := range files {
		fmt.Fprintf(out, "\r\n--%s\r\nContent-Type: %s\r\nContent-Disposition: %s\r\nContent-Transfer-Encoding: base64\r\n", boundary, f.ContentType, f.disposition())
		if f.ContentID != "" {
			fmt.Fprintf(out, "Content-ID: <%s>\r\n", f.ContentID)
		}
		for line := range slices.Chunk(f.Content, 57) { // 76 characters
			out.Write(base64.StdEncoding.AppendEncode(append(out.AvailableBuffer(), "\r\n"...), line))
		}
	}
	fmt.Fprintf(out, "\r\n--%s--\r\n", boundary)
}
