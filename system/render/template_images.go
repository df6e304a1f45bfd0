package render

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"html"
	htmltemplate "html/template"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"

	"mailproof/system/contract"
)

// maxFolderImages is for the images of one template together, in bytes. Each email stores and sends them, and workers
// reserve no memory for files up to this size.
const maxFolderImages = 256 << 10

// markScheme lets a mark pass the checks of a URL.
const markScheme = "image:"

// folderImage is an image in the folder of the templates.
type folderImage struct {
	file
	// mark takes the place of its path in the templates, until an email is composed. It is random and never sent, so
	// no field can name the image.
	mark string
}

// imageFolder reads the images that the templates name, and no other file.
type imageFolder struct {
	path   string
	images map[string]folderImage // by their clean paths
}

var (
	// These two are for [literalText].
	imageTag  = regexp.MustCompile(`(?i)<(?:img|v:\w+)[\s\x00](?:[^<>"']|"[^"]*"|'[^']*')*`)
	attribute = regexp.MustCompile(`([^\s"'=\x00]+)\s*=\s*("[^"]*"|'[^']*'|[^\s"']+)`)

	// imageTypes are those that all mail clients show.
	imageTypes = []string{"image/png", "image/jpeg", "image/gif"}
)

// span is a part of a text.
type span struct{ start, end int }

// relativeSources finds each src of an image that has neither a scheme nor an action, in the [literalText] of a file.
func relativeSources(text string) (found []span) {
	for _, tag := range imageTag.FindAllStringIndex(text, -1) {
		inTag := text[tag[0]:tag[1]]
		for _, at := range attribute.FindAllStringSubmatchIndex(inTag, -1) {
			quoted := inTag[at[4]:at[5]]
			src := strings.Trim(quoted, "\"' \t\n")
			isLiteral := src != "" && !strings.ContainsAny(src, notText+"\n")
			if strings.EqualFold(inTag[at[2]:at[3]], "src") && isLiteral && lacksScheme(src) {
				start := tag[0] + at[4] + strings.Index(quoted, src)
				found = append(found, span{start, start + len(src)})
			}
		}
	}
	return found
}

// mark returns the source of a file with a mark in place of each path of an image. It has the same lines.
func (d imageFolder) mark(f templateFile, declared []string) (string, error) {
	if !f.html {
		return f.source, nil
	}
	var marked strings.Builder
	var problems []error
	copied := 0
	for _, at := range relativeSources(withoutDeclared(literalText(f), declared)) {
		src := f.source[at.start:at.end]
		image, err := d.find(src)
		if err != nil {
			image.mark = markScheme // no other check reports it again
			problems = append(problems, fmt.Errorf("%s:%d: the image %s has no scheme, and cannot be attached: %w; "+
				"name an image in the folder of the templates, or begin it with https://",
				f.path, 1+strings.Count(f.source[:at.start], "\n"), shown(src), err))
		}
		marked.WriteString(f.source[copied:at.start] + image.mark)
		copied = at.end
	}
	return marked.String() + f.source[copied:], errors.Join(problems...)
}

func (d imageFolder) find(src string) (folderImage, error) {
	name := html.UnescapeString(src)
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	name = path.Clean(name)
	if image, known := d.images[name]; known {
		return image, nil
	}
	content, err := d.read(name)
	if err != nil {
		return folderImage{}, err
	}
	kind := http.DetectContentType(content)
	if !slices.Contains(imageTypes, kind) {
		return folderImage{}, errors.New("it is no PNG, JPEG or GIF")
	}
	sum := sha256.Sum256(content) // some clients cache an image by its id
	f, err := fileOf(contract.Attachment{Filename: path.Base(name), ContentType: kind, Content: content, ContentID: fmt.Sprintf("%x@inline", sum[:12])})
	if err != nil {
		return folderImage{}, err
	}
	d.images[name] = folderImage{file: f, mark: markScheme + rand.Text()}
	return d.images[name], nil
}

// read follows only the symlinks that stay in the folder, as those of a ConfigMap do.
func (d imageFolder) read(name string) ([]byte, error) {
	if !fs.ValidPath(name) {
		return nil, errors.New("its path leaves the folder")
	}
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, withoutPath(err)
	}
	defer func() { _ = root.Close() }() // only read
	info, err := root.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("there is no such file")
	case err != nil:
		return nil, fmt.Errorf("%w (a symlink must be relative, and stay in the folder)", withoutPath(err))
	case !info.Mode().IsRegular() || info.Size() > maxFolderImages:
		return nil, fmt.Errorf("it must be a file of at most %d KiB", maxFolderImages>>10)
	}
	content, err := root.ReadFile(name)
	return content, withoutPath(err)
}

// namedBy returns the images that the HTML of a template has in any of its branches, in the order of their paths.
func (d imageFolder) namedBy(markup *htmltemplate.Template) (images []folderImage, err error) {
	var text strings.Builder
	for _, t := range markup.Templates() {
		eachNode(t.Tree.Root, func(n *parse.TextNode) { text.Write(n.Text) })
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(d.images)) {
		if image := d.images[name]; strings.Contains(text.String(), image.mark) {
			images = append(images, image)
			size += len(image.Content)
		}
	}
	if size > maxFolderImages {
		return nil, fmt.Errorf("%s: its images have %d bytes together, the limit is %d KiB; make them smaller, or load some from https://",
			markup.Name(), size, maxFolderImages>>10)
	}
	return images, nil
}
