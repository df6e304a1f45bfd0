package targets

import (
	"errors"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/internal/textfile"
)

// The templates of the folder templates. They lie beside the user's, so their names have a prefix.
const (
	harnessPrefix   = "mailproof-"
	CodeTemplate    = harnessPrefix + "code"
	CouponTemplate  = harnessPrefix + "coupon"
	InvoiceTemplate = harnessPrefix + "invoice"
)

// UserTemplates is the user's folder of templates, as it was when the run began: see docs/system/templates.md.
type UserTemplates struct {
	evidence.UserTemplates
	files map[string][]byte
}

// ReadUserTemplates reads a folder. "" is none.
func ReadUserTemplates(folder string) (UserTemplates, error) {
	if folder == "" {
		return UserTemplates{}, nil
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return UserTemplates{}, err
	}
	t := UserTemplates{files: map[string][]byte{}}
	var wording strings.Builder
	for _, entry := range entries {
		file := entry.Name()
		name := templateOf(file)
		if name == "" && file != "link-schemes" && file != "provider-placeholders" {
			continue
		}
		if strings.HasPrefix(name, harnessPrefix) {
			return UserTemplates{}, fmt.Errorf("%s: names that begin with %s are the harness's; rename the file", filepath.Join(folder, file), harnessPrefix)
		}
		content, err := os.ReadFile(filepath.Join(folder, file))
		if err != nil {
			return UserTemplates{}, err
		}
		t.files[file] = content
		if name == "" {
			continue
		}
		if isShared := strings.HasPrefix(file, "_"); !isShared {
			t.Names = append(t.Names, name)
		}
		text := string(textfile.Decode(content))
		wording.WriteString(text + "\n" + html.UnescapeString(text) + "\n")
		t.readImages(folder, text)
	}
	if len(t.Names) == 0 {
		return UserTemplates{}, fmt.Errorf("%s has no file with a name such as reset.en.txt", folder)
	}
	slices.Sort(t.Names)
	t.Names = slices.Compact(t.Names)
	t.Words = evidence.Words(wording.String())
	return t, nil
}

var srcAttribute = regexp.MustCompile(`(?i)\bsrc\s*=\s*("[^"]*"|'[^']*'|[^\s"'>]+)`)

// readImages keeps the files of the folder that a src in the text names. If one cannot be read, the system says so.
func (t UserTemplates) readImages(folder, text string) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return
	}
	defer func() { _ = root.Close() }() // only read
	for _, match := range srcAttribute.FindAllStringSubmatch(text, -1) {
		file := html.UnescapeString(strings.Trim(match[1], "\"' \t\r\n"))
		if decoded, err := url.PathUnescape(file); err == nil {
			file = decoded
		}
		file = filepath.Clean(file)
		if content, err := root.ReadFile(file); err == nil {
			t.files[file] = content
		}
	}
}

// templateOf returns the [evidence.Email.Template] of a file NAME.LOCALE.EXTENSION, and "" for a file that is no template.
func templateOf(file string) string {
	lower := strings.ToLower(file)
	extension := filepath.Ext(lower)
	isNote := slices.Contains([]string{"readme", "license"}, strings.TrimSuffix(lower, extension))
	if isNote || strings.ContainsAny(file[:1], ".#~") {
		return ""
	}
	name, _, _ := strings.Cut(file, ".")
	switch extension {
	case ".txt", ".html", ".htm":
		return name
	case ".sms":
		return evidence.SMSTemplate(name)
	}
	return ""
}

// writeTo puts the files into a folder that exists.
func (t UserTemplates) writeTo(folder string) error {
	var errs []error
	for file, content := range t.files {
		path := filepath.Join(folder, file)
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644))
	}
	return errors.Join(errs...)
}
