package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	namesFile   = ".ci/names.txt"
	namesHeader = "# The commands, flags, variables, routes and metrics that users can depend on.\n" +
		"# \"make names\" adds new ones. None may leave: \"make lint\" also reads the history of this file.\n"
	// absentMark follows a name that was gone before it could be listed. A name that was once listed
	// without the mark stays required, so the mark cannot hide a removal.
	absentMark = "  # only in an earlier release"
)

// list holds names such as "mailproof flag chaos --seed": program, kind, name. The value says
// whether the programs must have the name.
type list map[string]bool

// add reads the lines of a names file.
func (l list) add(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if name, absent := strings.CutSuffix(line, absentMark); name != "" && name[0] != '#' {
			l[name] = l[name] || !absent
		}
	}
}

func (l list) String() string {
	var b strings.Builder
	b.WriteString(namesHeader)
	for _, name := range slices.Sorted(maps.Keys(l)) {
		b.WriteString(name)
		if !l[name] {
			b.WriteString(absentMark)
		}
		b.WriteString("\n")
	}
	return b.String()
}

// everListed returns the names file, and every name that it has or had in any commit.
func everListed(root string) (file string, all list, err error) {
	body, err := os.ReadFile(filepath.Join(root, namesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, err
	}
	patches, err := output(root, "git", "log", "--full-history", "-m", "-p", "-U0", "--format=", "--no-color", "--no-ext-diff", "--no-renames", "--", namesFile)
	all = list{}
	all.add(string(body))
	for line := range strings.Lines(patches) {
		if added, ok := strings.CutPrefix(line, "+"); ok && !strings.HasPrefix(added, "++") {
			all.add(added)
		}
	}
	return string(body), all, err
}

// grow adds the names of the programs in root to l, and returns the required ones that are gone.
func (l list) grow(root string) (gone []string, err error) {
	present, err := namesOf(root, slices.Collect(maps.Keys(l)))
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if l[name] && !slices.Contains(present, name) {
			gone = append(gone, name+": removed; keep it as a hidden alias in the package's compat.go")
		}
	}
	l.add(strings.Join(present, "\n"))
	return gone, nil
}

// checkNames lists the names that are gone, and those that the names file lacks.
func checkNames(root string) ([]string, error) {
	file, all, err := everListed(root)
	if err != nil {
		return nil, err
	}
	breaches, err := all.grow(root)
	listed := list{}
	listed.add(file)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if required, ok := listed[name]; !ok || required != all[name] {
			breaches = append(breaches, fmt.Sprintf("%s: not listed in %s; run \"make names\"", name, namesFile))
		}
	}
	return breaches, err
}

// addNames writes the names file with the programs' names, and those of a release if commit is
// not empty. It removes nothing, and lists the names that are gone.
func addNames(root, commit string) ([]string, error) {
	_, all, err := everListed(root)
	if err != nil {
		return nil, err
	}
	if commit != "" {
		if err := all.addRelease(root, commit); err != nil {
			return nil, err
		}
	}
	gone, err := all.grow(root)
	if err != nil {
		return nil, err
	}
	return gone, os.WriteFile(filepath.Join(root, namesFile), []byte(all.String()), 0o644)
}

// addRelease requires the names of the last release. Those of an earlier one are required once
// the programs have them.
func (l list) addRelease(root, commit string) error {
	dir, err := sourceOf(root, commit)
	if err != nil {
		return err
	}
	names, err := namesOf(dir, nil)
	for _, name := range names {
		l[name] = l[name] || commit == lastRelease
	}
	return err
}

var makeTarget = regexp.MustCompile(`(?m)^([a-z][\w-]*):(?:[^=]|$)`)

// namesOf builds the programs in root and returns their names. A name that help does not show is
// found only if it is among the known ones.
func namesOf(root string, known []string) (names []string, err error) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		return nil, err
	}
	for _, m := range makeTarget.FindAllStringSubmatch(string(makefile), -1) {
		names = append(names, "make target "+m[1])
	}
	sources, err := programSources(root)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		p, err := build(root, source.path)
		if err != nil {
			return nil, err
		}
		for _, name := range source.names() {
			names = append(names, p.name+" "+name)
		}
		// Only what the source does not show is tried: an internal variable can make the program wait.
		missing := slices.DeleteFunc(slices.Clone(known), func(name string) bool { return slices.Contains(names, name) })
		for _, name := range p.names(missing) {
			names = append(names, p.name+" "+name)
		}
	}
	return names, nil
}
