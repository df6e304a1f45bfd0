package render

import (
	"errors"
	"fmt"
	htmltemplate "html/template"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// schemesFile lists an application's own URL schemes, one on each line. It lies beside the templates, so that the
// intake, the workers and a preview cannot disagree about it.
const schemesFile = "link-schemes"

var (
	schemeName = regexp.MustCompile(`^[a-z][a-z0-9+.-]*$`) // RFC 3986 3.1
	// unsafeScheme runs a script or a local program, or wraps a document or URL that can.
	unsafeScheme = regexp.MustCompile(`^((java|vb|live|ecma|j|apple)?script|vbs|mocha|data|blob|about|file|filesystem|jar|mhtml|` +
		`view-source|res|shell|hcp|its|mk|search|search-ms|ms-(its|msdt|appinstaller|officecmd))$`)
)

// readSchemes returns the schemes that a link in a field may have, beside those of html/template.
func readSchemes(folder string) ([]string, error) {
	schemes := []string{"tel", "sms", "webcal"}
	text, err := readBeside(folder, schemesFile)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(folder, schemesFile)
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		scheme := strings.ToLower(strings.TrimRight(strings.TrimSpace(line), ":/"))
		switch {
		case scheme == "":
		case !schemeName.MatchString(scheme):
			return nil, fmt.Errorf("%s:%d: %.60q is no URL scheme; write one on each line, such as myshop", path, i+1, scheme)
		case unsafeScheme.MatchString(scheme):
			return nil, fmt.Errorf("%s:%d: a link with the scheme %s can run code; remove the line", path, i+1, scheme)
		default:
			schemes = append(schemes, scheme)
		}
	}
	return schemes, nil
}

// readBeside returns the text of an optional file beside the templates.
func readBeside(folder, name string) (string, error) {
	if folder == "" {
		return "", nil
	}
	path := filepath.Join(folder, name)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	text, err := decodeText(raw)
	if err != nil {
		return "", fmt.Errorf("%s:%w", path, err)
	}
	return text, nil
}

// allowScheme lets a link with an allowed scheme pass the filter of html/template, which still escapes it.
func (r rules) allowScheme(value any) any {
	link, isText := value.(string)
	if !isText {
		return value
	}
	link = strings.Trim(link, "\n\t ") // html/template would take a blank for a part of the scheme
	if scheme, _, found := strings.Cut(link, ":"); found && slices.Contains(r.schemes, strings.ToLower(scheme)) {
		return htmltemplate.URL(link)
	}
	return allowCID(link)
}
