package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// usesOfTheSeed are the ways in which code comes to depend on RAPID_SEED. The last is the name of its flag.
var usesOfTheSeed = []string{"rapid.Check", "rapid.MakeCheck", `"rapid.seed"`}

// propertyTests returns the tests in the files of one package that use rapid's seed, also through helpers.
// Helpers are matched by name alone, so a test that calls another method of the same name is included too.
func propertyTests(paths []string) ([]string, error) {
	users := map[string][]string{} // of each name, the functions that mention it
	var tests []string
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := function.Name.Name
			if function.Recv != nil {
				name = "." + name
			}
			if strings.HasPrefix(name, "Test") {
				tests = append(tests, name)
			}
			for _, used := range mentionedIn(function) {
				users[used] = append(users[used], name)
			}
		}
	}
	reached := map[string]bool{}
	for queue := slices.Clone(usesOfTheSeed); len(queue) > 0; queue = queue[1:] {
		if !reached[queue[0]] {
			reached[queue[0]] = true
			queue = append(queue, users[queue[0]]...)
		}
	}
	return slices.DeleteFunc(tests, func(name string) bool { return !reached[name] }), nil
}

// mentionedIn returns the names and literals of a function. For a.b, these include "a.b" and ".b".
func mentionedIn(function *ast.FuncDecl) []string {
	var names []string
	for node := range ast.Preorder(function) {
		switch n := node.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			names = append(names, types.ExprString(n), "."+n.Sel.Name)
		case *ast.BasicLit:
			names = append(names, n.Value)
		}
	}
	return names
}
