package render

import (
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"
)

// eachNode visits the nodes of type N in a tree.
func eachNode[N parse.Node](node parse.Node, visit func(N)) {
	if n, ok := node.(N); ok {
		visit(n)
	}
	for _, child := range childrenOf(node) {
		eachNode(child, visit)
	}
}

func childrenOf(node parse.Node) (children []parse.Node) {
	switch n := node.(type) {
	case *parse.ListNode:
		return n.Nodes
	case *parse.CommandNode:
		return n.Args
	case *parse.ActionNode:
		return []parse.Node{n.Pipe}
	case *parse.ChainNode:
		return []parse.Node{n.Node}
	case *parse.IfNode:
		return childrenOf(&n.BranchNode)
	case *parse.WithNode:
		return childrenOf(&n.BranchNode)
	case *parse.RangeNode:
		return childrenOf(&n.BranchNode)
	case *parse.BranchNode:
		children = []parse.Node{n.Pipe, n.List}
		if n.ElseList != nil {
			children = append(children, n.ElseList)
		}
	case *parse.TemplateNode:
		if n.Pipe != nil {
			children = append(children, n.Pipe)
		}
	case *parse.PipeNode:
		for _, command := range n.Cmds {
			children = append(children, command)
		}
	}
	return children
}

// placeOf returns the file, the line and the column of a node of a tree.
func placeOf(tree *parse.Tree, n parse.Node) string {
	place, _ := tree.ErrorContext(n)
	return place
}

func startOf(tree *parse.Tree) string { return placeOf(tree, tree.Root) }

func stringNode(pos parse.Pos, text string) *parse.StringNode {
	return &parse.StringNode{NodeType: parse.NodeString, Pos: pos, Quoted: strconv.Quote(text), Text: text}
}

// actionNode comes from the parser, because an action cannot be printed without a tree, which has the delimiters.
// The text of that tree reaches as far as pos, because the context of an error is cut from it.
func actionNode(pos parse.Pos, pipe *parse.PipeNode) *parse.ActionNode {
	parsed := template.Must(template.New("").Parse("{{.}}" + strings.Repeat(" ", int(pos))))
	action := parsed.Root.Nodes[0].(*parse.ActionNode)
	action.Pos = pos
	action.Pipe = pipe
	return action
}

// callNode calls a function with constant texts.
func callNode(pos parse.Pos, function string, texts ...string) *parse.CommandNode {
	args := []parse.Node{parse.NewIdentifier(function).SetPos(pos)}
	for _, text := range texts {
		args = append(args, stringNode(pos, text))
	}
	return &parse.CommandNode{NodeType: parse.NodeCommand, Pos: pos, Args: args}
}
