package render

import (
	"errors"
	"fmt"
	htmltemplate "html/template"
	"slices"
	"strings"
)

// allowCID lets a cid: URL pass html/template, which knows only http, https and mailto.
func allowCID(value any) any {
	if s, ok := value.(string); ok && isCIDURL(s) {
		return htmltemplate.URL(s)
	}
	return value
}

// checkImages refuses a new request whose images would not show. Rendering does not ask: if the template
// changes while an email waits, the email is better sent than DEAD.
func checkImages(files []file, markup string) error {
	var ids []string
	for i, f := range files {
		if f.ContentID == "" {
			continue
		}
		if err := f.checkImage(ids); err != nil {
			return fmt.Errorf("attachments[%d]: %w", i, err)
		}
		ids = append(ids, f.ContentID)
	}
	for _, id := range referencedIDs(markup) {
		if !slices.Contains(ids, id) {
			return fmt.Errorf("the template shows %.140q, but no attachment has the content_id %.140q", "cid:"+id, id)
		}
	}
	return nil
}

func (f file) checkImage(otherIDs []string) error {
	switch {
	case !isContentID(f.ContentID):
		return errors.New(`content_id must be 1 to 127 letters, digits or characters of ._@- and begin with a letter or digit, without "cid:" or <>`)
	case slices.ContainsFunc(otherIDs, func(id string) bool { return strings.EqualFold(id, f.ContentID) }): // some clients ignore the case
		return fmt.Errorf("content_id %q is used twice", f.ContentID)
	case !strings.HasPrefix(f.ContentType, "image/"):
		return fmt.Errorf("content_id is for images, but the type is %s: set content_type, or a filename such as qr.png", f.ContentType)
	}
	return nil
}

// splitImages returns the files that the HTML shows, and the others as ordinary attachments: many
// clients would hide an inline image that nothing shows.
func splitImages(files []file, markup string) (images, attached []file) {
	if !slices.ContainsFunc(files, func(f file) bool { return f.ContentID != "" }) {
		return nil, files
	}
	shown := referencedIDs(markup)
	for _, f := range files {
		if isContentID(f.ContentID) && slices.Contains(shown, f.ContentID) {
			images = append(images, f)
		} else {
			f.ContentID = ""
			attached = append(attached, f)
		}
	}
	return images, attached
}

// withFolderImages attaches each image of the folder whose mark was rendered. Its id is one that no other image and no
// cid: URL has, so that a request can neither replace it nor show it elsewhere.
func (p parts) withFolderImages() parts {
	if len(p.folderImages) == 0 {
		return p
	}
	taken := map[string]bool{} // the request's images are among these
	for _, id := range referencedIDs(p.markup) {
		taken[strings.ToLower(id)] = true
	}
	for _, image := range p.folderImages {
		if !strings.Contains(p.markup, image.mark) {
			continue
		}
		f := image.file
		for n := 2; taken[f.ContentID]; n++ {
			f.ContentID = fmt.Sprintf("%d.%s", n, image.ContentID)
		}
		taken[f.ContentID] = true
		p.markup = strings.ReplaceAll(p.markup, image.mark, "cid:"+f.ContentID)
		p.images = append(p.images, f)
	}
	return p
}

// html writes the HTML part; with inline images, as the root of a multipart/related (RFC 2387).
func (w *mimeWriter) html(p parts, id string) {
	if len(p.images) == 0 {
		w.part("text/html", p.markup)
		return
	}
	boundary := "=_related_" + id // as in attach
	w.write("Content-Type: multipart/related; type=\"text/html\";\r\n boundary=\"", boundary, "\"\r\n\r\n--", boundary, "\r\n")
	w.part("text/html", p.markup)
	writeFiles(&w.Buffer, p.images, boundary)
}
