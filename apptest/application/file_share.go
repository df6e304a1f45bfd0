package application

import (
	"os"
	"path/filepath"
	"strings"
)

// checkShare makes each path of Share absolute. One that does not exist is refused by the run, so that
// a file can be read on any machine.
func (f *File) checkShare() error {
	for i, written := range f.Share {
		path := written
		if path == "~" || strings.HasPrefix(path, "~/") {
			path = "${HOME}" + path[1:]
		}
		for _, parts := range reference.FindAllStringSubmatch(path, -1) {
			name := parts[1] + parts[2]
			hasDefault := parts[3] != ""
			if _, isGiven := f.givenNames()[name]; isGiven && !hasDefault {
				return f.mistake("share", "share: $%s belongs to the run; list only paths of your machine", name)
			}
		}
		path, err := expand(path, nil)
		if err != nil {
			return f.mistake("share", "share: %v", err)
		}
		if strings.TrimSpace(path) == "" {
			return f.mistake("share", "share: %q is an empty path", clip(written))
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(f.Dir, path)
		}
		f.Share[i] = filepath.Clean(path)
		if f.Share[i] == string(os.PathSeparator) {
			return f.mistake("share", "share: %q is the whole machine; list only what the application needs, or use --network host", clip(written))
		}
	}
	return nil
}
