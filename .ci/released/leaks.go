package main

import (
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// publicName is what one public name stands for.
type publicName struct {
	// internal is the full name of its declaration, if that is in an internal package of the module.
	internal string
	// stored is true for a field of a saved record or a setting. Its JSON, YAML or variable must be kept anyway.
	stored bool
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// isStored reports whether a struct tag makes its field a part of a saved record or a setting.
func isStored(tag string) bool {
	return slices.ContainsFunc([]string{"json", "yaml", "env", "envPrefix"}, func(key string) bool {
		value, ok := reflect.StructTag(tag).Lookup(key)
		return ok && value != "-"
	})
}

// tagOf returns the struct tag of a member of t, or "".
func tagOf(t types.Type, member types.Object) string {
	if s, ok := t.Underlying().(*types.Struct); ok {
		for i := range s.NumFields() {
			if s.Field(i) == member {
				return s.Tag(i)
			}
		}
	}
	return ""
}

// leaks returns a breach for each new name that makes a further internal declaration public.
// Another way to a declaration that the release exposed is no leak.
func leaks(added []string, released, now map[string]publicName) (breaches []string) {
	exposed := map[string]bool{"": true}
	for _, name := range released {
		exposed[name.internal] = true
	}
	for _, name := range added {
		if n := now[name]; !exposed[n.internal] && !n.stored {
			breaches = append(breaches, fmt.Sprintf("%s: makes the internal %s public", name, n.internal))
		}
	}
	if len(breaches) > 0 {
		breaches = append(breaches, howToHide)
	}
	return breaches
}

const howToHide = `These names cannot be listed in ` + publicFile + `. To hide one:
  - a field or method: unexport it. If another package needs it, use a function of the internal package, such as Sum(t) for t.Sum().
  - an alias: remove it, and import the internal package where the type is needed.
  - all members of a type: hold it in an unexported field that is not embedded.
Only a field of a saved record or a setting may be new: one with a json, yaml or env tag.`
