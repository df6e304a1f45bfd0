package main

import (
	"cmp"
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// lostMembers finds what apidiff does not look at: the fields and methods of the module's types
// that a package hands out, by an alias or in a signature, from a package that is not compared,
// and those of moved types.
func lostMembers(then *apidiff.Module, moved map[string]string, old, now *types.Package) []string {
	w := memberWalk{module: then, moved: moved, seen: map[*types.Named]bool{}}
	for _, name := range old.Scope().Names() {
		if a, b := old.Scope().Lookup(name), now.Scope().Lookup(name); a.Exported() && b != nil {
			w.compare(a.Type(), b.Type())
		}
	}
	return w.lost
}

type memberWalk struct {
	module *apidiff.Module
	moved  map[string]string
	seen   map[*types.Named]bool
	lost   []string
}

func (w *memberWalk) compare(old, now types.Type) {
	type container interface{ Elem() types.Type }
	now = types.Unalias(now)
	switch old := types.Unalias(old).(type) {
	case *types.Named:
		w.compareMembers(old, now)
	case container:
		if now, ok := now.(container); ok {
			w.compare(old.Elem(), now.Elem())
		}
	case *types.Signature:
		if now, ok := now.(*types.Signature); ok {
			w.compareEach(old.Params(), now.Params())
			w.compareEach(old.Results(), now.Results())
		}
	}
}

func (w *memberWalk) compareEach(old, now *types.Tuple) {
	for i := range min(old.Len(), now.Len()) {
		w.compare(old.At(i).Type(), now.At(i).Type())
	}
}

func (w *memberWalk) compareMembers(old *types.Named, now types.Type) {
	pkg := old.Obj().Pkg()
	if w.seen[old] || pkg == nil || !strings.HasPrefix(pkg.Path()+"/", w.module.Path+"/") {
		return
	}
	w.seen[old] = true
	compared := slices.Contains(w.module.Packages, pkg) && w.moved[old.String()] == ""
	for _, member := range membersOf(old) {
		name := pkg.Name() + "." + old.Obj().Name() + "." + member.Name()
		today, _, _ := types.LookupFieldOrMethod(now, true, nil, member.Name())
		if today != nil {
			w.compare(member.Type(), today.Type())
		}
		switch {
		case compared:
		case today == nil:
			w.lost = append(w.lost, name+": removed")
		case w.shape(member.Type()) != w.shape(today.Type()):
			w.lost = append(w.lost, fmt.Sprintf("%s: changed from %s to %s", name, w.shape(member.Type()), w.shape(today.Type())))
		}
	}
}

// membersOf returns the exported fields and methods.
func membersOf(t types.Type) (members []types.Object) {
	switch under := t.Underlying().(type) {
	case *types.Struct:
		for field := range under.Fields() {
			members = append(members, field)
		}
	case *types.Interface:
		for method := range under.Methods() {
			members = append(members, method)
		}
	}
	if named, ok := t.(*types.Named); ok {
		for method := range named.Methods() {
			members = append(members, method)
		}
	}
	return slices.DeleteFunc(members, func(o types.Object) bool { return !o.Exported() })
}

// shape writes a type without the names of parameters, and with today's names of moved types.
func (w *memberWalk) shape(t types.Type) string {
	if p, ok := t.(*types.Pointer); ok {
		return "*" + w.shape(p.Elem())
	}
	sig, ok := t.(*types.Signature)
	if !ok {
		return typeName.ReplaceAllStringFunc(types.Unalias(t).String(), func(name string) string { return cmp.Or(w.moved[name], name) })
	}
	list := func(vars *types.Tuple) string {
		var all []string
		for v := range vars.Variables() {
			all = append(all, w.shape(v.Type()))
		}
		return "(" + strings.Join(all, ", ") + ")"
	}
	return "func" + list(sig.Params()) + list(sig.Results())
}
