package render

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/template/parse"
)

// sharedPrefix begins the name of a shared file. Its definitions serve the templates' files of the same kind.
const sharedPrefix = "_"

// definition is one {{define}} or {{block}} of a shared file.
type definition struct {
	file templateFile
	tree *parse.Tree // never changed: each template gets a copy
}

// definitions are those of all shared files, by name.
type definitions map[string][]definition

// add checks a shared file, and keeps its definitions.
func (all definitions) add(f templateFile, declared []string) error {
	text, err := rules{}.parseFile(f)
	if err != nil {
		return err
	}
	if line := lineOutsideDefinitions(f, text); line > 0 {
		return fmt.Errorf(`%s:%d: a shared file has only definitions; put this between {{define "NAME"}} and {{end}}, `+
			`and call it with {{template "NAME" .}}`, f.path, line)
	}
	problems := []error{checkLiteralText(f, declared)}
	trees := treesOf(text)
	delete(trees, f.path)
	for _, name := range slices.Sorted(maps.Keys(trees)) {
		problems = append(problems, all.keep(definition{f, trees[name]}))
	}
	return errors.Join(problems...)
}

// keep lets an empty definition give way to another, as Go does: several layouts may have the same empty block.
func (all definitions) keep(d definition) error {
	name := d.tree.Name
	if !d.file.html && slices.Contains([]string{"subject", "body", noteTemplate}, name) {
		return fmt.Errorf("%s: each template defines its own %q; give this definition another name, and call it from there", startOf(d.tree), name)
	}
	at := all.index(name, d.file.kind(), d.file.locale)
	switch {
	case at < 0:
		all[name] = append(all[name], d)
	case parse.IsEmptyTree(all[name][at].tree.Root):
		all[name][at] = d
	case !parse.IsEmptyTree(d.tree.Root):
		return fmt.Errorf("%s: %q is also defined at %s; rename one of them", startOf(d.tree), name, startOf(all[name][at].tree))
	}
	return nil
}

func (all definitions) index(name, kind, locale string) int {
	return slices.IndexFunc(all[name], func(d definition) bool { return d.file.kind() == kind && d.file.locale == locale })
}

// find returns the definition that serves a file: for pt-br the first of pt-br, pt and the one without a locale.
func (all definitions) find(name string, f templateFile) (definition, bool) {
	tags := strings.Split(f.locale, "-")
	for n := len(tags); n >= 0; n-- {
		if at := all.index(name, f.kind(), strings.Join(tags[:n], "-")); at >= 0 {
			return all[name][at], true
		}
	}
	return definition{}, false
}

// whyNone says why no shared file gives a file this definition.
func (all definitions) whyNone(name string, f templateFile) string {
	if len(all[name]) == 0 {
		return fmt.Sprintf("no shared file has it; a shared file lies beside the templates, not in a subfolder, and has a name such as %slayout.%s",
			sharedPrefix, f.kind())
	}
	var others []string
	for _, d := range all[name] {
		others = append(others, filepath.Base(d.file.path))
	}
	return fmt.Sprintf("that of %s is for another locale or kind of file; define it in a shared .%s file with the locale %s or with none",
		strings.Join(others, " and "), f.kind(), f.locale)
}
