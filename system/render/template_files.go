package render

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
	"unicode/utf8"

	"mailproof/internal/textfile"
)

//go:embed templates
var templateFiles embed.FS

const maxTemplateFile = 512 << 10 // bytes

// templateFile is one file named <template>.<locale>.txt, .html or .sms, or a shared one: see [sharedPrefix].
type templateFile struct {
	path               string // as errors show it
	template, locale   string
	html, sms, builtIn bool
	source             string
	sharedSources      map[string]string // of the shared files that it uses, by path: see [link]
}

const localeInName = `\.([A-Za-z]{2,3}(?:[-_][A-Za-z0-9]{2,8})*)`

var (
	templateFileName = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9_-]{0,99})` + localeInName + `$`)
	sharedFileName   = regexp.MustCompile(`^(` + sharedPrefix + `[A-Za-z0-9_-]{1,99})(?:` + localeInName + `)?$`)
)

// ifShared ends the error about a file that may be meant as a layout.
const ifShared = "If other templates are to use it, begin its name with " + sharedPrefix

func (f templateFile) isShared() bool { return strings.HasPrefix(f.template, sharedPrefix) }

// kind is the usual extension of the file.
func (f templateFile) kind() string {
	switch {
	case f.html:
		return "html"
	case f.sms:
		return "sms"
	}
	return "txt"
}

// entries are the names of the parts of a template's file that are rendered.
func (f templateFile) entries() []string {
	if f.html || f.sms {
		return []string{f.path}
	}
	return []string{"subject", "body"}
}

// sourceOf returns the text in which the positions of a tree lie.
func (f templateFile) sourceOf(tree *parse.Tree) string {
	return cmp.Or(f.sharedSources[tree.ParseName], f.source)
}

func (f templateFile) sharedPaths() []string { return slices.Sorted(maps.Keys(f.sharedSources)) }

// readTemplateFiles reads the top of a folder, which errors call shownAs.
func readTemplateFiles(folder fs.FS, shownAs string) (files []templateFile, err error) {
	entries, err := fs.ReadDir(folder, ".")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shownAs, withoutPath(err))
	}
	var problems []error
	for _, e := range entries {
		if !meantAsTemplate(e.Name()) {
			continue
		}
		f, err := readTemplateFile(folder, e.Name(), filepath.Join(shownAs, e.Name()))
		if err != nil {
			problems = append(problems, err)
		} else if i := slices.IndexFunc(files, f.samePlace); i >= 0 {
			problems = append(problems, fmt.Errorf("%s: is the same template and locale as %s; remove one", f.path, files[i].path))
		}
		files = append(files, f)
	}
	if !slices.ContainsFunc(files, func(f templateFile) bool { return !f.isShared() }) {
		return nil, fmt.Errorf("%s: has no file with a name such as reset.en.txt; folders inside it are not read", shownAs)
	}
	return files, errors.Join(problems...)
}

func (f templateFile) samePlace(other templateFile) bool {
	return f.template == other.template && f.locale == other.locale && f.html == other.html && f.sms == other.sms
}

// meantAsTemplate is false for notes, pictures, and what editors, macOS and Kubernetes leave in a
// folder. Any other .txt, .html or .sms must have a proper name: passing it over would hide a typing error.
func meantAsTemplate(name string) bool {
	name = strings.ToLower(name)
	ext := path.Ext(name)
	return slices.Contains([]string{".txt", ".html", ".htm", ".sms"}, ext) && !strings.ContainsAny(name[:1], ".#~") &&
		!slices.Contains([]string{"readme", "license"}, strings.TrimSuffix(name, ext))
}

func readTemplateFile(folder fs.FS, name, shownAs string) (templateFile, error) {
	stem, ext, _ := strings.CutLast(name, ".")
	f := templateFile{path: shownAs, html: strings.HasPrefix(strings.ToLower(ext), "htm"), sms: strings.EqualFold(ext, "sms")}
	parts := templateFileName.FindStringSubmatch(stem)
	if parts == nil {
		parts = sharedFileName.FindStringSubmatch(stem)
	}
	if parts == nil {
		return f, fmt.Errorf("%s: the name must be TEMPLATE.LOCALE.%s, such as reset.en.%[2]s, or for a shared file such as "+
			"%[3]slayout.%[2]s or %[3]sfooter.en.%[2]s; rename the file or remove it", f.path, ext, sharedPrefix)
	}
	f.template, f.locale = parts[1], localeTag(parts[2])
	info, err := fs.Stat(folder, name) // follows links: each file of a ConfigMap is one
	if err != nil {
		return f, fmt.Errorf("%s: %w", f.path, withoutPath(err))
	}
	if !info.Mode().IsRegular() || info.Size() > maxTemplateFile {
		return f, fmt.Errorf("%s: must be a file of at most %d KiB", f.path, maxTemplateFile>>10)
	}
	raw, err := fs.ReadFile(folder, name)
	if err != nil {
		return f, fmt.Errorf("%s: %w", f.path, withoutPath(err))
	}
	if f.source, err = decodeText(raw); err != nil {
		return f, fmt.Errorf("%s:%w", f.path, err)
	}
	return f, nil
}

func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

var fileLineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// decodeText reads UTF-8, and UTF-16 with a byte order mark. An error begins with the number of the line.
func decodeText(raw []byte) (string, error) {
	text := strings.TrimSuffix(fileLineEnds.Replace(string(textfile.Decode(raw))), "\x1a") // DOS ends a file with Ctrl-Z
	for i, l := range strings.Split(text, "\n") {
		if !utf8.ValidString(l) || strings.Contains(l, "\x00") {
			return "", fmt.Errorf("%d: is not UTF-8; save the file as UTF-8", i+1)
		}
	}
	return text, nil
}
