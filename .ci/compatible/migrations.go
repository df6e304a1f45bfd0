package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A migration is what a database knows it by. Its folder is no part of that, so a package may move.
type migration struct{ versionTable, name string }

var versionTable = regexp.MustCompile(`VersionTable:\s*"(\w+)"`)

// changedMigrations names each migration of the release that the current tree lacks, or has with other content.
func changedMigrations(released, current string) (breaches []string, err error) {
	then, err := readMigrations(os.DirFS(released))
	if err != nil {
		return nil, err
	}
	if len(then) == 0 {
		return nil, errors.New("found no migration in the release")
	}
	now, err := readMigrations(os.DirFS(current))
	if err != nil {
		return nil, err
	}
	for m, content := range then {
		if now[m] != content {
			breaches = append(breaches, fmt.Sprintf(
				"%s of %s is changed or gone, but databases have applied it: restore it, and add a new migration", m.name, m.versionTable))
		}
	}
	slices.Sort(breaches)
	return breaches, nil
}

// readMigrations returns the SQL files of each package that names a version table. They are in the package's folder,
// or in its subfolder "migrations".
func readMigrations(tree fs.FS) (map[migration]string, error) {
	contents := map[migration]string{}
	err := fs.WalkDir(tree, "system", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(tree, file)
		if err != nil {
			return err
		}
		table := versionTable.FindSubmatch(source)
		if table == nil {
			return nil
		}
		beside, _ := fs.Glob(tree, path.Join(path.Dir(file), "*.sql")) // only a bad pattern is an error
		below, _ := fs.Glob(tree, path.Join(path.Dir(file), "migrations", "*.sql"))
		for _, sql := range append(beside, below...) {
			content, err := fs.ReadFile(tree, sql)
			if err != nil {
				return err
			}
			contents[migration{string(table[1]), path.Base(sql)}] = string(content)
		}
		return nil
	})
	return contents, err
}
