package main

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// adviceOnValues returns the advice for the right side of one assignment in a file, or "" if that is plain.
func adviceOnValues(file *ast.File, values []ast.Expr) string {
	switch {
	case len(values) < 2:
		return ""
	case len(values) > 2:
		return valuesAdvice
	case isPlain(file, values[0]) && isPlain(file, values[1]):
		return ""
	}
	return pairAdvice
}

func isPlain(file *ast.File, value ast.Expr) bool {
	_, isName := value.(*ast.Ident)
	return isName || isConstant(file, value)
}

// isConstant needs no types: it takes each name of another package, such as time.Second, for a constant.
func isConstant(file *ast.File, value ast.Expr) bool {
	switch v := ast.Unparen(value).(type) {
	case *ast.BasicLit:
		return true
	case *ast.Ident:
		return v.Name == "iota" || declaresConstant(file, v.Name)
	case *ast.SelectorExpr:
		qualifier, isName := v.X.(*ast.Ident)
		return isName && imports(file, qualifier.Name)
	case *ast.UnaryExpr:
		return v.Op != token.AND && v.Op != token.ARROW && isConstant(file, v.X)
	case *ast.BinaryExpr:
		return isConstant(file, v.X) && isConstant(file, v.Y)
	}
	return false
}

func declaresConstant(file *ast.File, name string) bool {
	for node := range ast.Preorder(file) {
		declaration, ok := node.(*ast.GenDecl)
		if !ok || declaration.Tok != token.CONST {
			continue
		}
		for _, spec := range declaration.Specs {
			for _, constant := range spec.(*ast.ValueSpec).Names {
				if constant.Name == name {
					return true
				}
			}
		}
	}
	return false
}

// imports reports whether the file imports a package of this name, which is the last element of its path, a
// version aside.
func imports(file *ast.File, name string) bool {
	return slices.ContainsFunc(file.Imports, func(spec *ast.ImportSpec) bool {
		if spec.Name != nil {
			return spec.Name.Name == name
		}
		return lastElement.FindStringSubmatch(strings.Trim(spec.Path.Value, `"`))[1] == name
	})
}

var lastElement = regexp.MustCompile(`(\w*?)([/.]v\d+)?$`)
