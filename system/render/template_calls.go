package render

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	texttemplate "text/template"
	"text/template/parse"
)

// linker follows the calls of a template's file, and adds the shared definitions that the file lacks. From then on
// they count as the file's own, so every check of the file covers them.
type linker struct {
	file    templateFile
	text    *texttemplate.Template
	shared  definitions
	reached map[string]bool
	sources map[string]string // of the shared files that were used, by path
}

// link returns the sources of the shared files from which it has added definitions to text.
func link(f templateFile, text *texttemplate.Template, shared definitions) (map[string]string, error) {
	l := linker{file: f, text: text, shared: shared, reached: map[string]bool{}, sources: map[string]string{}}
	starts := f.entries()
	if !f.html {
		starts = append(starts, noteTemplate)
	}
	for _, name := range starts {
		if err := l.follow(name); err != nil {
			return nil, err
		}
	}
	if len(l.sources) == 0 {
		return nil, nil
	}
	return l.sources, l.check()
}

func (l linker) follow(name string) error {
	t := l.text.Lookup(name)
	if t == nil || t.Tree == nil || l.reached[name] {
		return nil
	}
	l.reached[name] = true
	var calls []*parse.TemplateNode
	eachNode(t.Root, func(call *parse.TemplateNode) { calls = append(calls, call) })
	for _, call := range calls {
		if err := l.supply(call, t.Tree); err != nil {
			return err
		}
		if err := l.follow(call.Name); err != nil {
			return err
		}
	}
	return nil
}

func (l linker) supply(call *parse.TemplateNode, caller *parse.Tree) error {
	if l.text.Lookup(call.Name) != nil {
		return nil
	}
	d, found := l.shared.find(call.Name, l.file)
	if !found {
		return fmt.Errorf("%s: %s has no {{define %q}}, and %s",
			placeOf(caller, call), filepath.Base(l.file.path), call.Name, l.shared.whyNone(call.Name, l.file))
	}
	l.sources[d.file.path] = d.file.source
	_, err := l.text.AddParseTree(call.Name, d.tree.Copy())
	return err
}

// check refuses a definition that nothing calls, because the default of a block would hide its misspelt name.
// It also refuses calls without an end.
func (l linker) check() error {
	trees := treesOf(l.text)
	delete(trees, l.file.path)
	ends := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(trees)) {
		if !l.reached[name] {
			return fmt.Errorf("%s: nothing calls %q, so it would not be sent; correct its name, or remove it", startOf(trees[name]), name)
		}
		if err := checkCallsEnd(trees, []string{name}, ends); err != nil {
			return err
		}
	}
	return nil
}

// checkCallsEnd follows the unconditional calls of the last definition of a chain. ends has those that are known to end.
func checkCallsEnd(trees map[string]*parse.Tree, chain []string, ends map[string]bool) error {
	name := chain[len(chain)-1]
	if ends[name] || trees[name] == nil {
		return nil
	}
	for _, node := range trees[name].Root.Nodes {
		call, isCall := node.(*parse.TemplateNode)
		if !isCall {
			continue
		}
		longer := append(slices.Clone(chain), call.Name)
		if slices.Contains(chain, call.Name) {
			return fmt.Errorf("%s: the calls never end: %s", placeOf(trees[name], call), strings.Join(longer, " calls "))
		}
		if err := checkCallsEnd(trees, longer, ends); err != nil {
			return err
		}
	}
	ends[name] = true
	return nil
}
