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
func publicNames(m *apidiff.Module) map[string]publicName {
	names := map[string]publicName{}
	for _, p := range m.Packages {
		w := nameWalk{m, names, map[*types.Named]bool{}}
		var exported []types.Object
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				exported, names[p.Path()+"."+name] = append(exported, o), publicName{}
				if t, ok := declared(o); ok {
					w.seen[t] = true
					names[p.Path()+"."+name] = publicName{internal: w.internalName(t.Obj(), t.Obj().Name())}
				}
			}
		}
		for _, o := range exported {
			if t, ok := declared(o); ok {
				w.named(p.Path()+"."+o.Name(), t)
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
	names  map[string]publicName
	seen   map[*types.Named]bool
}

func (w nameWalk) inModule(o types.Object) bool {
	return o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), w.module.Path+"/")
}

// internalName qualifies name with the package of o, or returns "" if that is not internal.
func (w nameWalk) internalName(o types.Object, name string) string {
	if !w.inModule(o) || !isInternal(o.Pkg().Path()) {
		return ""
	}
	return o.Pkg().Path() + "." + name
}

// named adds the members of a type, and what a type such as "type Rows []Row" is made of.
func (w nameWalk) named(prefix string, t *types.Named) {
	w.members(prefix, t.Obj().Name(), t)
	switch t.Underlying().(type) {
	case *types.Struct, *types.Interface:
	default:
		w.reach(prefix, t.Underlying())
	}
}

func (w nameWalk) members(prefix, owner string, t types.Type) {
	for _, member := range membersOf(t) {
		name := prefix + "." + member.Name()
		w.names[name] = publicName{w.internalName(member, owner+"."+member.Name()), isStored(tagOf(t, member))}
		w.reach(name, member.Type())
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Embedded() && !field.Exported() { // its members are promoted all the same
				w.reach(prefix, field.Type())
			}
		}
	}
}

// reach follows a type to those of the module that have no public name.
func (w nameWalk) reach(prefix string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			w.reach(prefix, argument)
		}
		if t = t.Origin(); !w.seen[t] && w.inModule(t.Obj()) && !w.hasName(t) {
			w.seen[t] = true
			w.named(prefix, t)
		}
	case *types.Struct, *types.Interface:
		w.members(prefix, prefix[strings.LastIndex(prefix, ".")+1:], t)
	case *types.Map:
		w.reach(prefix, t.Key())
		w.reach(prefix, t.Elem())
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

// newPublic lists the public names that a release does not have, and the breaches of those that leak.
func newPublic(root, commit string) (added, breaches []string, err error) {
	dir, err := sourceOf(root, commit)
	if err != nil {
		return nil, nil, err
	}
	then, err := publicPackages(dir, "./...")
	if err != nil {
		return nil, nil, err
	}
	today, err := publicPackages(root, "./...")
	if err != nil {
		return nil, nil, err
	}
	released, now := publicNames(then), publicNames(today)
	added = slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(name string) bool { _, ok := released[name]; return ok })
	return added, leaks(added, released, now), nil
}

// checkPublic lists the leaks, or else the new public names that the file lacks.
func checkPublic(root, commit string) ([]string, error) {
	listed, err := os.ReadFile(filepath.Join(root, publicFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	names, breaches, err := newPublic(root, commit)
	if err != nil || len(breaches) > 0 {
		return breaches, err
	}
	for _, name := range names {
		if !slices.Contains(strings.Split(string(listed), "\n"), name) {
			breaches = append(breaches, name+`: a new public name; unexport it, move it under internal/, or run "make public-names"`)
		}
	}
	return breaches, nil
}

// listPublic writes the file, unless there are leaks.
func listPublic(root, commit string) ([]string, error) {
	names, breaches, err := newPublic(root, commit)
	if err != nil || len(breaches) > 0 {
		return breaches, err
	}
	return nil, os.WriteFile(filepath.Join(root, publicFile), []byte(publicHeader+strings.Join(append(names, ""), "\n")), 0o644)
}
