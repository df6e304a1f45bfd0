package render

import (
	"cmp"
	"fmt"
	"maps"
	texttemplate "text/template"
	"text/template/parse"
)

// parsedFile is what a file reads of the data, in any of its branches.
type parsedFile struct {
	path     string
	fields   map[string]string // where each field is first read: file, line and column
	builtIn  bool
	readsAll bool // the data is used as a whole, so fields may be incomplete

	sharedPaths []string // of the shared files that it uses
}

// scope says whether "." and "$" are the whole data.
type scope struct{ dot, dollar bool }

type inspector struct {
	parsedFile
	file    *texttemplate.Template // has all that it calls: see [link]
	tree    *parse.Tree            // the one that is walked
	visited map[string]bool
	err     error
}

func inspect(file *texttemplate.Template, entries []string) (parsedFile, error) {
	in := inspector{parsedFile: parsedFile{path: file.Name(), fields: map[string]string{}}, file: file, visited: map[string]bool{}}
	for _, name := range entries {
		in.enter(name, scope{true, true})
	}
	return in.parsedFile, in.err
}

func (in *inspector) enter(name string, s scope) {
	caller := in.tree
	in.tree = in.file.Lookup(name).Tree
	in.walk(in.tree.Root, s)
	in.tree = caller
}

func (in *inspector) place(n parse.Node) string { return placeOf(in.tree, n) }

func (in *inspector) reads(field string, n parse.Node) {
	in.fields[field] = cmp.Or(in.fields[field], in.place(n))
}

func (in *inspector) walk(node parse.Node, s scope) {
	switch n := node.(type) {
	case *parse.ListNode:
		for i := 0; n != nil && i < len(n.Nodes); i++ {
			in.walk(n.Nodes[i], s)
		}
	case *parse.PipeNode:
		for i := 0; n != nil && i < len(n.Cmds); i++ {
			in.command(n.Cmds[i].Args, s)
		}
	case *parse.ActionNode:
		in.walk(n.Pipe, s)
	case *parse.ChainNode:
		in.walk(n.Node, s)
	case *parse.IfNode:
		in.branch(n.BranchNode, s, s.dot)
	case *parse.WithNode:
		in.branch(n.BranchNode, s, s.whole(n.Pipe))
	case *parse.RangeNode:
		in.branch(n.BranchNode, s, false)
	case *parse.TemplateNode:
		in.call(n, s)
	case *parse.FieldNode:
		if s.dot {
			in.reads(n.Ident[0], n)
		}
	case *parse.VariableNode:
		if s.dollar && n.Ident[0] == "$" && len(n.Ident) > 1 {
			in.reads(n.Ident[1], n)
		}
	}
}

func (s scope) whole(n parse.Node) bool {
	return s.dot && n.String() == "." || s.dollar && n.String() == "$"
}

func (in *inspector) branch(n parse.BranchNode, s scope, dotInside bool) {
	in.walk(n.Pipe, s)
	in.walk(n.List, scope{dotInside, s.dollar})
	in.walk(n.ElseList, s)
}

func (in *inspector) command(args []parse.Node, s scope) {
	if name := args[0].String(); len(args) >= 3 && (name == "index" || name == "optional") && s.whole(args[1]) {
		if key, ok := args[2].(*parse.StringNode); ok {
			in.reads(key.Text, key)
			args = args[3:]
		}
	}
	for _, arg := range args {
		in.readsAll = in.readsAll || s.whole(arg)
		in.walk(arg, s)
	}
}

func (in *inspector) call(n *parse.TemplateNode, s scope) {
	whole := n.Pipe != nil && s.whole(n.Pipe)
	if !whole {
		in.walk(n.Pipe, s)
	}
	visit := fmt.Sprint(whole, n.Name)
	if n.Pipe == nil && needsData(in.file, n.Name, in.visited) {
		in.err = cmp.Or(in.err, fmt.Errorf("%s: %q gets no fields; write {{template %[2]q .}}", in.place(n), n.Name))
	} else if !in.visited[visit] {
		in.visited[visit] = true
		in.enter(n.Name, scope{whole, whole})
	}
}

func needsData(file *texttemplate.Template, name string, visited map[string]bool) bool {
	if visited["without data "+name] {
		return false
	}
	visited["without data "+name] = true
	in := inspector{parsedFile: parsedFile{fields: map[string]string{}}, file: file, visited: maps.Clone(visited)}
	in.enter(name, scope{true, true})
	return in.readsAll || len(in.fields) > 0
}
