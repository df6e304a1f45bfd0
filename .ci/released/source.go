package main

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// source is the code of one program, as far as the module holds it. Routes, metrics and the
// variables that are read directly are found there: a running program shows a metric only after
// its first sample, and does not list its routes.
type source struct {
	path string
	info *types.Info
	// nodes are all calls, composite literals and index expressions.
	nodes []ast.Node
	// given are the expressions whose value a variable or a parameter can have.
	given map[types.Object][]ast.Expr
}

// programSources returns the programs in folders named cmd.
func programSources(root string) (sources []*source, err error) {
	loaded, err := load(root, packages.NeedSyntax|packages.NeedTypesInfo|packages.NeedImports, "./...")
	if err != nil {
		return nil, err
	}
	own := map[string]*packages.Package{}
	for _, p := range loaded {
		own[p.PkgPath] = p
	}
	for _, p := range loaded {
		if p.Name == "main" && strings.Contains(p.PkgPath, "/cmd/") {
			s := &source{path: p.PkgPath, given: map[types.Object][]ast.Expr{}, info: &types.Info{
				Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{},
			}}
			s.add(p, own, map[*packages.Package]bool{})
			sources = append(sources, s)
		}
	}
	return sources, nil
}

// add reads a package, and those of the module that it imports.
func (s *source) add(p *packages.Package, own map[string]*packages.Package, seen map[*packages.Package]bool) {
	if p == nil || seen[p] {
		return
	}
	seen[p] = true
	maps.Copy(s.info.Types, p.TypesInfo.Types)
	maps.Copy(s.info.Uses, p.TypesInfo.Uses)
	maps.Copy(s.info.Defs, p.TypesInfo.Defs)
	for _, file := range p.Syntax {
		for node := range ast.Preorder(file) {
			s.note(node)
		}
	}
	for path := range p.Imports {
		s.add(own[path], own, seen)
	}
}

func (s *source) note(node ast.Node) {
	switch n := node.(type) {
	case *ast.CompositeLit, *ast.IndexExpr:
		s.nodes = append(s.nodes, n)
	case *ast.CallExpr:
		s.nodes = append(s.nodes, n)
		if f, ok := typeutil.Callee(s.info, n).(*types.Func); ok {
			for i := range min(f.Signature().Params().Len(), len(n.Args)) {
				param := f.Signature().Params().At(i)
				s.given[param] = append(s.given[param], n.Args[i])
			}
		}
	case *ast.AssignStmt:
		if n.Tok != token.ADD_ASSIGN && len(n.Lhs) == len(n.Rhs) {
			for i := range n.Lhs {
				s.give(n.Lhs[i], n.Rhs[i])
			}
		}
	case *ast.RangeStmt:
		if over, ok := n.X.(*ast.CompositeLit); ok {
			for _, element := range over.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					s.give(n.Key, pair.Key)
					element = pair.Value
				}
				s.give(n.Value, element)
			}
		}
	}
}

func (s *source) give(to, value ast.Expr) {
	if id, ok := to.(*ast.Ident); ok && s.info.ObjectOf(id) != nil {
		s.given[s.info.ObjectOf(id)] = append(s.given[s.info.ObjectOf(id)], value)
	}
}

// maxSteps ends the search for a value in code that calls itself.
const maxSteps = 8

// texts returns the strings that an expression can be, as far as constants decide it.
func (s *source) texts(e ast.Expr, steps int) (all []string) {
	if v := s.info.Types[e].Value; v != nil && v.Kind() == constant.String {
		return []string{constant.StringVal(v)}
	}
	if steps == maxSteps {
		return nil
	}
	switch e := e.(type) {
	case *ast.Ident:
		for _, value := range s.given[s.info.ObjectOf(e)] {
			all = append(all, s.texts(value, steps+1)...)
		}
	case *ast.BinaryExpr:
		return joined(s.texts(e.X, steps+1), "", s.texts(e.Y, steps+1))
	case *ast.CallExpr:
		if s.info.Types[e.Fun].IsType() {
			return s.texts(e.Args[0], steps+1)
		}
	}
	return all
}

func joined(firsts []string, between string, seconds []string) (all []string) {
	for _, a := range firsts {
		for _, b := range seconds {
			all = append(all, a+between+b)
		}
	}
	return all
}

var (
	routePattern  = regexp.MustCompile(`^[A-Z]+ /\S*$`)
	metricOptions = regexp.MustCompile(`/prometheus\.\w*Opts$`)
	metricKind    = regexp.MustCompile(`^(counter|gauge)$`)
	// noSetting are variables of the system and of Go, and those by which mailproof knows its own children.
	noSetting = regexp.MustCompile(`^(HOME|PATH|TERM|TMPDIR|USER|GO[A-Z]+|MAILPROOF_(GUARDIAN|ISOLATED|JOB|SENDMAIL\w*))$`)
)

// names returns the program's routes and metrics, and the variables that it reads directly.
func (s *source) names() (names []string) {
	for _, node := range s.nodes {
		switch n := node.(type) {
		case *ast.CallExpr:
			names = append(names, s.namesInCall(n)...)
		case *ast.IndexExpr:
			names = append(names, s.routes(n.Index)...)
		case *ast.CompositeLit:
			names = append(names, s.namesInLiteral(n)...)
		}
	}
	return names
}

func (s *source) routes(e ast.Expr) []string {
	return joined([]string{"route"}, " ", slices.DeleteFunc(s.texts(e, 0), func(t string) bool { return !routePattern.MatchString(t) }))
}

func (s *source) namesInCall(call *ast.CallExpr) []string {
	f, ok := typeutil.Callee(s.info, call).(*types.Func)
	if !ok {
		return nil
	}
	switch f.FullName() {
	case "(*net/http.ServeMux).Handle", "(*net/http.ServeMux).HandleFunc":
		return s.routes(call.Args[0])
	case "github.com/prometheus/client_golang/prometheus.NewDesc":
		return joined([]string{"metric"}, " ", s.texts(call.Args[0], 0))
	case "os.Getenv", "os.LookupEnv":
		return joined([]string{"variable"}, " ", slices.DeleteFunc(s.texts(call.Args[0], 0), noSetting.MatchString))
	}
	return nil
}

// namesInLiteral reads the options of a metric, a table of routes, or a row {name, kind, …} in a
// table of metrics.
func (s *source) namesInLiteral(literal *ast.CompositeLit) (names []string) {
	if row := literal.Elts; len(row) > 2 && slices.ContainsFunc(s.texts(row[1], 0), metricKind.MatchString) {
		return joined([]string{"metric"}, " ", s.texts(row[0], 0))
	}
	fields := map[string][]string{}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			names = append(names, s.routes(pair.Key)...)
			if field, ok := pair.Key.(*ast.Ident); ok && metricOptions.MatchString(s.info.TypeOf(literal).String()) {
				fields[field.Name] = s.texts(pair.Value, 0)
			}
		}
	}
	metrics := fields["Name"]
	for _, part := range []string{"Subsystem", "Namespace"} {
		if prefixes, ok := fields[part]; ok {
			metrics = joined(prefixes, "_", metrics)
		}
	}
	return append(names, joined([]string{"metric"}, " ", metrics)...)
}
