package dialect

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"reflect"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"

	"mailproof/internal/jsonc"
)

// unpack undoes the Content-Encoding of a body. What is packed may not be larger than limit either.
func (r *request) unpack(body []byte, limit int64) ([]byte, *failure) {
	if !strings.EqualFold(r.R.Header.Get("Content-Encoding"), "gzip") {
		return body, nil
	}
	in, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(in, limit+1))
	}
	switch {
	case err != nil:
		return nil, r.invalid("The request body is not valid gzip: %v", err)
	case int64(len(body)) > limit:
		return nil, r.tooLarge()
	}
	return body, nil
}

// maxValues bounds the values of a JSON body, and the parts of a form. An empty one takes 3 bytes to send,
// and hundreds to read.
const maxValues = 200_000

func (r *request) readJSON(body []byte, into any) *failure {
	if countValues(body) > maxValues {
		return r.tooLarge().saying("The request body has more than %d values", maxValues)
	}
	if err := json.Unmarshal(body, into); err != nil {
		if wrong, ok := jsonc.FindMismatch(err, body, reflect.TypeOf(into)); ok {
			return r.invalid("Invalid type: the field %q must not be a JSON %s", wrong.Field, wrong.Found)
		}
		if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
			err = corrupt // encoding/json wraps it in the names of Go types
		}
		return r.invalid("The request body is not valid JSON: %v", err)
	}
	return nil
}

// countValues counts the commas outside of strings.
func countValues(text []byte) (n int) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && c == ',':
			n++
		}
	}
	return n
}

// file is a part of a form that has a file name.
type file struct {
	field string
	Attachment
}

// readForm reads a URL-encoded or a multipart form, and the query of the URL.
func (r *request) readForm(body []byte) (url.Values, []file, *failure) {
	kind, params, _ := mime.ParseMediaType(r.R.Header.Get("Content-Type"))
	if kind != "multipart/form-data" {
		// A semicolon is no separator, and not every client escapes it.
		form, err := url.ParseQuery(strings.ReplaceAll(r.R.URL.RawQuery+"&"+string(body), ";", "%3B"))
		if err != nil {
			return nil, nil, r.invalid("The request body is not a valid form: %v", err)
		}
		return form, nil, nil
	}
	form := r.R.URL.Query()
	files, err := readParts(multipart.NewReader(bytes.NewReader(body), params["boundary"]), form)
	if err != nil {
		return nil, nil, r.invalid("The request body is not a valid multipart form: %v", err)
	}
	return form, files, nil
}

func readParts(parts *multipart.Reader, form url.Values) (files []file, err error) {
	for range maxValues {
		p, err := parts.NextPart()
		if err == io.EOF {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		data, err := io.ReadAll(p)
		if err != nil {
			return nil, err
		}
		if p.FileName() == "" {
			form.Add(p.FormName(), fieldText(p.Header.Get("Content-Type"), data))
			continue
		}
		files = append(files, file{p.FormName(), Attachment{Name: p.FileName(), Type: p.Header.Get("Content-Type"), Data: data}})
	}
	return nil, errors.New("it has too many parts")
}

// fieldText converts a field from the character set that its part names (RFC 7578 4.5). What is UTF-8 stays:
// clients name a default, such as US-ASCII, whatever they send.
func fieldText(contentType string, data []byte) string {
	_, params, _ := mime.ParseMediaType(contentType)
	if charset, err := htmlindex.Get(params["charset"]); err == nil && charset != unicode.UTF8 && !utf8.Valid(data) {
		if text, err := charset.NewDecoder().Bytes(data); err == nil {
			return string(text)
		}
	}
	return string(data)
}
