package render

import (
	"maps"
	"slices"
	"strings"
	"text/template/parse"
)

// mentions are the values that a part of a template uses, each as [pathOf] writes it.
type mentions map[string]bool

// withDot stands for the dot inside the with that is searched.
const withDot = "the dot of with"

// hasResultOf reports that a branch uses the value that it has tested, as its dot or its variable, or by
// its name.
func (m mentions) hasResultOf(n *parse.BranchNode) bool {
	return m[withDot] || m[pathOf(n.Pipe)] || slices.ContainsFunc(n.Pipe.Decl, func(v *parse.VariableNode) bool { return m[v.String()] })
}

// search finds the values that a part of a template prints.
type search struct {
	trees      map[string]*parse.Tree // the templates that it follows into
	alsoTested bool                   // the values of conditions count too
	dotMoved   bool                   // the part is the inside of a with
	dotLost    bool                   // the part is inside a further with or range
}

func (s search) in(nodes *parse.ListNode) mentions {
	found := mentions{}
	s.list(nodes, found)
	return found
}

func (s search) list(nodes *parse.ListNode, found mentions) {
	if nodes == nil {
		return
	}
	nested := s
	nested.dotLost = true
	for _, node := range nodes.Nodes {
		switch n := node.(type) {
		case *parse.ActionNode:
			s.pipe(n.Pipe, found)
		case *parse.IfNode:
			s.branch(n.BranchNode, s, found)
		case *parse.WithNode:
			s.branch(n.BranchNode, nested, found)
		case *parse.RangeNode:
			s.branch(n.BranchNode, nested, found)
		case *parse.TemplateNode:
			s.call(n, found)
		}
	}
}

func (s search) branch(n parse.BranchNode, inside search, found mentions) {
	if s.alsoTested {
		s.pipe(n.Pipe, found)
	}
	inside.list(n.List, found)
	s.list(n.ElseList, found)
}

// call follows {{template "x" .}}, and takes any other argument for printed.
func (s search) call(n *parse.TemplateNode, found mentions) {
	called := s.trees[n.Name]
	switch {
	case n.Pipe == nil:
	case called != nil && pathOf(n.Pipe) == ".":
		if n.Pipe.String() == "$" {
			s.dotMoved, s.dotLost = false, false
		}
		s.trees = maps.Clone(s.trees)
		delete(s.trees, n.Name) // it may call itself
		s.list(called.Root, found)
	default:
		s.pipe(n.Pipe, found)
	}
}

func (s search) pipe(pipe *parse.PipeNode, found mentions) {
	eachNode(pipe, func(node parse.Node) {
		path := pathOf(node)
		isRelative := strings.HasPrefix(path, ".") && !strings.Contains(node.String(), "$")
		switch {
		case path == "", isRelative && s.dotLost:
		case isRelative && s.dotMoved:
			found[withDot] = true
		default:
			found[path] = true
		}
	})
}

// pathOf writes .a, $.a, (index . "a") and (optional $ "a") as ".a", and a variable as it is. It is "" for the rest.
func pathOf(node parse.Node) string {
	switch n := node.(type) {
	case *parse.DotNode, *parse.FieldNode:
		return n.String()
	case *parse.VariableNode:
		if n.Ident[0] == "$" {
			return "." + strings.Join(n.Ident[1:], ".")
		}
		return n.String()
	case *parse.PipeNode:
		if len(n.Cmds) == 1 {
			return pathOf(n.Cmds[0])
		}
	case *parse.CommandNode:
		return pathOfCommand(n.Args)
	}
	return ""
}

func pathOfCommand(args []parse.Node) string {
	if len(args) == 1 {
		return pathOf(args[0])
	}
	if function := args[0].String(); function != "index" && function != "optional" {
		return ""
	}
	path := strings.TrimSuffix(pathOf(args[1]), ".")
	for _, key := range args[2:] {
		path += "." + strings.Trim(key.String(), "\"`")
	}
	return path
}
