package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

const (
	ifAdvice = "the header of this if changes a variable or field other than err: " +
		"write that statement on a line of its own, before the if"
	valuesAdvice = "three or more separate values in one assignment: " +
		"give each variable a line of its own, or make them the fields of a struct"
	pairAdvice = "two separate values in one assignment, and one is neither a plain name nor a constant: " +
		"use two lines"
	mixedAdvice = "&& and || are mixed without parentheses: " +
		"name the condition that the && makes, on a line of its own"
)

// breach is one use of a refused idiom.
type breach struct {
	file string
	line int
	// text is the statement, the condition or the header of the if, as [wording] gives it.
	text   string
	advice string
}

func findBreaches(file string, source []byte) ([]breach, error) {
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var found []breach
	add := func(from, to token.Pos, advice string) {
		start, end := positions.Position(from), positions.Position(to)
		text := wording(tree, string(source[start.Offset:end.Offset]))
		found = append(found, breach{file: file, line: start.Line, text: text, advice: advice})
	}
	addValues := func(n ast.Node, values []ast.Expr) {
		if advice := adviceOnValues(tree, values); advice != "" {
			add(n.Pos(), n.End(), advice)
		}
	}
	chained := map[ast.Expr]bool{} // in a || b || c, the part a || b is judged with the whole
	for node := range ast.Preorder(tree) {
		switch n := node.(type) {
		case *ast.IfStmt:
			if changesVariable(n.Init) {
				add(n.Pos(), n.Cond.End(), ifAdvice)
			}
		case *ast.AssignStmt:
			addValues(n, n.Rhs)
		case *ast.ValueSpec:
			addValues(n, n.Values)
		case *ast.BinaryExpr:
			if n.Op != token.LOR {
				continue
			}
			chained[n.X] = true
			if !chained[n] && hasBareAnd(n) {
				add(n.Pos(), n.End(), mixedAdvice)
			}
		}
	}
	return found, nil
}

var beforeDot = regexp.MustCompile(`\w+\.`)

// wording returns a statement of the file without what a move changes: white space, the names of imported packages,
// and the case of letters, by which a name is exported.
func wording(file *ast.File, statement string) string {
	unqualified := beforeDot.ReplaceAllStringFunc(statement, func(prefix string) string {
		if imports(file, strings.TrimSuffix(prefix, ".")) {
			return ""
		}
		return prefix
	})
	return strings.ToLower(strings.Join(strings.Fields(unqualified), ""))
}

// changesVariable reports whether the statement in an if header changes anything but err.
// A := never does, because the header has a scope of its own.
func changesVariable(statement ast.Stmt) bool {
	switch s := statement.(type) {
	case *ast.IncDecStmt:
		return true
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE && slices.ContainsFunc(s.Lhs, func(target ast.Expr) bool {
			name, isName := target.(*ast.Ident)
			return !isName || name.Name != "err" && name.Name != "_"
		})
	}
	return false
}

// hasBareAnd reports whether one of the alternatives of a condition is an && without parentheses.
func hasBareAnd(condition ast.Expr) bool {
	binary, ok := condition.(*ast.BinaryExpr)
	if !ok {
		return false
	}
	if binary.Op == token.LOR {
		return hasBareAnd(binary.X) || hasBareAnd(binary.Y)
	}
	return binary.Op == token.LAND
}
