package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/types"
	"regexp"
	"slices"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// checkAPI lists the changes that break a Go program written against a release.
func checkAPI(root, commit string) (breaches []string, err error) {
	now, err := publicPackages(root, "./...")
	if err != nil {
		return nil, err
	}
	dir, err := sourceOf(root, commit)
	if err != nil {
		return nil, err
	}
	then, err := publicPackages(dir, "./...")
	if err != nil {
		return nil, err
	}
	for _, change := range incompatible(then, now) {
		breaches = append(breaches, fmt.Sprintf("since %s: %s", commit, change))
	}
	return breaches, nil
}

// load compiles packages, and fails if one does not compile.
func load(dir string, mode packages.LoadMode, patterns ...string) ([]*packages.Package, error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode | packages.NeedName | packages.NeedTypes}, patterns...)
	for _, p := range loaded {
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the packages in %s: %w", dir, err)
	}
	return loaded, nil
}

// publicPackages returns the packages that another module can import.
func publicPackages(dir string, patterns ...string) (*apidiff.Module, error) {
	loaded, err := load(dir, packages.NeedModule, patterns...)
	if err != nil {
		return nil, err
	}
	m := &apidiff.Module{}
	for _, p := range loaded {
		if p.Name != "main" && !isInternal(p.PkgPath) {
			m.Path, m.Packages = p.Module.Path, append(m.Packages, p.Types)
		}
	}
	return m, nil
}

func incompatible(then, now *apidiff.Module) (changes []string) {
	moved := movedTypes(then, now)
	for _, old := range then.Packages {
		today := packageOf(now, old.Path())
		if today == nil {
			changes = append(changes, old.Path()+": removed")
			continue
		}
		for _, c := range apidiff.Changes(old, today).Changes {
			if !c.Compatible && !onlyMoved(c.Message, old.Path(), moved) {
				changes = append(changes, old.Path()+": "+c.Message)
			}
		}
		for _, member := range lostMembers(then, moved, old, today) {
			changes = append(changes, old.Path()+": "+member)
		}
	}
	slices.Sort(changes)
	return slices.Compact(changes)
}

func packageOf(m *apidiff.Module, path string) *types.Package {
	if i := slices.IndexFunc(m.Packages, func(p *types.Package) bool { return p.Path() == path }); i >= 0 {
		return m.Packages[i]
	}
	return nil
}

// movedTypes returns the types that are now an alias for a type of another package: by its old
// full name, the new one. That breaks no program, but apidiff reports it.
func movedTypes(then, now *apidiff.Module) map[string]string {
	moved := map[string]string{}
	for _, old := range then.Packages {
		today := packageOf(now, old.Path())
		for _, name := range old.Scope().Names() {
			was, ok := old.Scope().Lookup(name).(*types.TypeName)
			if !ok || was.IsAlias() || today == nil {
				continue
			}
			if is, ok := today.Scope().Lookup(name).(*types.TypeName); ok {
				if to, ok := types.Unalias(is.Type()).(*types.Named); ok && to.Obj().Pkg() != today {
					moved[was.Type().String()] = to.String()
				}
			}
		}
	}
	return moved
}

var (
	changedType = regexp.MustCompile(`: changed from (.*) to (.*)$`)
	typeName    = regexp.MustCompile(`\w([\w/.-]*\w)?`)
)

// onlyMoved reports whether a message of apidiff about a package shows nothing but moved types.
func onlyMoved(message, pkg string, moved map[string]string) bool {
	m, found := changedType.FindStringSubmatch(message), false
	today := func(name string) string {
		to := cmp.Or(moved[name], moved[pkg+"."+name])
		found = found || to != ""
		return cmp.Or(to, name)
	}
	return m != nil && typeName.ReplaceAllStringFunc(m[1], today) == typeName.ReplaceAllStringFunc(m[2], today) && found
}
