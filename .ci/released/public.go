package main

import (
	"errors"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

const (
	publicFile   = ".ci/public.txt"
	publicHeader = "# The public Go names that are new since the last release. Each must be kept for ever, so\n" +
		"# \"make lint\" refuses any other. \"make public-names\" writes this file.\n"
)

// publicNames lists what another module can name: the exported names, and the members of each type that they
// hand out, also of an internal one.
func publicNames(m *apidiff.Module) map[string]bool {
	names := map[string]bool{}
	for _, p := range m.Packages {
		w := nameWalk{m, names, map[*types.Named]bool{}}
		var exported []types.Object
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				exported, names[p.Path()+"."+name] = append(exported, o), true
				if t, ok := declared(o); ok {
					w.seen[t] = true
				}
			}
		}
		for _, o := range exported {
			if t, ok := declared(o); ok {
				w.members(p.Path()+"."+o.Name(), t)
			} else {
				w.reach(p.Path()+"."+o.Name(), o.Type())
			}
		}
	}
	return names
}

// declared returns the type that a name or an alias stands for.
func declared(o types.Object) (*types.Named, bool) {
	_, isType := o.(*types.TypeName)
	t, named := types.Unalias(o.Type()).(*types.Named)
	return t, isType && named
}

type nameWalk struct {
	module *apidiff.Module
	names  map[string]bool
	seen   map[*types.Named]bool
}

func (w nameWalk) members(prefix string, t *types.Named) {
	for _, member := range membersOf(t) {
		w.names[prefix+"."+member.Name()] = true
		w.reach(prefix+"."+member.Name(), member.Type())
	}
}

// reach follows a type to those of the module that have no public name.
func (w nameWalk) reach(prefix string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if p := t.Obj().Pkg(); !w.seen[t] && p != nil && strings.HasPrefix(p.Path(), w.module.Path+"/") && !w.hasName(t) {
			w.seen[t] = true
			w.members(prefix, t)
		}
	case interface{ Elem() types.Type }:
		w.reach(prefix, t.Elem())
	case *types.Signature:
		for result := range t.Results().Variables() {
			w.reach(prefix, result.Type())
		}
	}
}

// hasName reports whether a public package exports a type under its own name.
func (w nameWalk) hasName(t *types.Named) bool {
	return t.Obj().Exported() && slices.ContainsFunc(w.module.Packages, func(p *types.Package) bool {
		o := p.Scope().Lookup(t.Obj().Name())
		return o != nil && types.Unalias(o.Type()).String() == t.Origin().String()
	})
}

// newPublic lists the public names that a release does not have.
func newPublic(root, commit string) ([]string, error) {
	dir, err := sourceOf(root, commit)
	if err != nil {
		return nil, err
	}
	then, err := publicPackages(dir, "./...")
	if err != nil {
		return nil, err
	}
	now, err := publicPackages(root, "./...")
	if err != nil {
		return nil, err
	}
	released := publicNames(then)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(publicNames(now))), func(name string) bool { return released[name] }), nil
}

// checkPublic lists the new public names that the file lacks.
func checkPublic(root, commit string) (breaches []string, err error) {
	listed, err := os.ReadFile(filepath.Join(root, publicFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	names, err := newPublic(root, commit)
	for _, name := range names {
		if !slices.Contains(strings.Split(string(listed), "\n"), name) {
			breaches = append(breaches, name+`: a new public name; unexport it, move it under internal/, or run "make public-names"`)
		}
	}
	return breaches, err
}

func listPublic(root, commit string) error {
	names, err := newPublic(root, commit)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(root, publicFile), []byte(publicHeader+strings.Join(append(names, ""), "\n")), 0o644)
}
