package main

import (
	"errors"
	"fmt"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// upgradePage announces a break by naming it in backquotes, with its package: `ledger.Totals.Doubled`.
const upgradePage = "docs/upgrading.md"

// promised are the packages that the manual shows, and those whose types they hand out.
var promised = []string{
	"fakes/smtp", "fakes/resendapi", "fakes/providers", "fakes/ledger", "fakes/decode", "fakes/script", "fakes/base", "system/send",
}

// unannouncedBreaks lists the changes that break a user of the release's packages, unless the upgrade page names them.
func unannouncedBreaks(released, current string) (breaches []string, err error) {
	inRelease := slices.DeleteFunc(slices.Clone(promised), func(dir string) bool {
		_, err := os.Stat(filepath.Join(released, dir))
		return errors.Is(err, fs.ErrNotExist) // its promise begins with its first release
	})
	then, err := load(released, inRelease)
	if err != nil {
		return nil, err
	}
	now, err := load(current, promised)
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(current, upgradePage))
	if err != nil {
		return nil, err
	}
	for _, dir := range inRelease {
		pkg := path.Base(dir)
		for _, message := range append(breaks(then[pkg], now[pkg]), breaksBehindAliases(then[pkg], now[pkg])...) {
			name := "`" + pkg + "." + subject(message) + "`"
			if !strings.Contains(string(page), name) {
				breaches = append(breaches, fmt.Sprintf("%s: %s; undo that, or name %s in %s", dir, message, name, upgradePage))
			}
		}
	}
	slices.Sort(breaches)
	return breaches, nil
}

// load returns the packages in dirs by name.
func load(root string, dirs []string) (map[string]*types.Package, error) {
	var patterns []string
	for _, dir := range dirs {
		patterns = append(patterns, "./"+dir)
	}
	loaded, err := packages.Load(&packages.Config{Dir: root, Mode: packages.NeedName | packages.NeedTypes}, patterns...)
	byName := map[string]*types.Package{}
	for _, p := range loaded {
		byName[p.Name] = p.Types
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
	}
	return byName, err
}

func breaks(then, now *types.Package) (messages []string) {
	for _, change := range apidiff.Changes(then, now).Changes {
		if !change.Compatible {
			messages = append(messages, change.Message)
		}
	}
	return messages
}

// breaksBehindAliases compares the members of the types that a package takes from an internal one, because
// apidiff stops at the edge of a package.
func breaksBehindAliases(then, now *types.Package) (messages []string) {
	for _, name := range then.Scope().Names() {
		old := internalTypeOf(then, name)
		current := internalTypeOf(now, name)
		if old == nil || current == nil {
			continue
		}
		for _, message := range breaks(old.Pkg(), current.Pkg()) {
			if strings.HasPrefix(subject(message), old.Name()+".") {
				messages = append(messages, message)
			}
		}
	}
	return messages
}

// internalTypeOf returns the type of an internal package that an exported alias stands for, or nil.
func internalTypeOf(pkg *types.Package, name string) *types.TypeName {
	alias, ok := pkg.Scope().Lookup(name).(*types.TypeName)
	if !ok || !alias.Exported() {
		return nil
	}
	target, ok := types.Unalias(alias.Type()).(*types.Named)
	if !ok || !strings.Contains(target.String(), "/internal/") {
		return nil
	}
	return target.Obj()
}

// subject returns the name that a message of apidiff is about: "Server.Close" for "(*Server).Close: removed".
func subject(message string) string {
	name, _, _ := strings.Cut(message, ":")
	name = strings.NewReplacer("(", "", ")", "", "*", "").Replace(name)
	if promoted, receiver, ok := strings.Cut(name, ", method set of "); ok {
		return receiver + promoted[strings.LastIndex(promoted, "."):]
	}
	return name
}
