package render

import (
	"errors"
	"fmt"
	"slices"
	"text/template/parse"
)

// guardFunc ends each action that prints: Go would put "map[a:1]" into the email.
const guardFunc = "asText"

// null is a null in a list. It is false in a condition, and cannot be printed.
type null string

// checkText refuses what is no text, number or boolean.
func checkText(values ...any) error {
	for _, value := range values {
		switch value.(type) {
		case map[string]any:
			return errors.New("is an object, and cannot be shown as text")
		case list:
			return errors.New("is a list, and cannot be shown as text without join or range")
		case null, nil:
			return errors.New("is null, and cannot be shown as text")
		}
	}
	return nil
}

func asText(action string, value any) (any, error) {
	if err := checkText(value); err != nil {
		return nil, fmt.Errorf("%s %w", action, err)
	}
	return value, nil
}

// ofTexts guards a function that makes text of its arguments.
func ofTexts(f func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		if err := checkText(args...); err != nil {
			return "", fmt.Errorf("a value %w", err)
		}
		return f(args...), nil
	}
}

func joinTexts(l list) (string, error) {
	if err := checkText(l...); err != nil {
		return "", fmt.Errorf("an item %w", err)
	}
	return l.String(), nil
}

// eachAction visits the actions of a list. within names the range or with around them.
func eachAction(nodes *parse.ListNode, within string, visit func(n *parse.ActionNode, name string)) {
	if nodes == nil {
		return
	}
	branch := func(n parse.BranchNode, inside string) {
		eachAction(n.List, inside, visit)
		eachAction(n.ElseList, within, visit)
	}
	for _, node := range nodes.Nodes {
		switch n := node.(type) {
		case *parse.IfNode:
			branch(n.BranchNode, within)
		case *parse.WithNode:
			branch(n.BranchNode, " in {{with "+n.Pipe.String()+"}}"+within)
		case *parse.RangeNode:
			branch(n.BranchNode, " in {{range "+n.Pipe.String()+"}}"+within)
		case *parse.ActionNode:
			visit(n, n.String()+within)
		}
	}
}

func guardAction(n *parse.ActionNode, name string) {
	call := func(value ...parse.Node) *parse.CommandNode {
		command := callNode(n.Pos, guardFunc, name)
		command.Args = append(command.Args, value...)
		return command
	}
	switch last := n.Pipe.Cmds[len(n.Pipe.Cmds)-1].Args; {
	case len(n.Pipe.Decl) > 0: // prints nothing
	case slices.Contains([]string{"html", "urlquery"}, last[0].String()):
		// html/template wants these at the end, and makes text of their arguments before it calls them.
		for i := 1; i < len(last); i++ {
			last[i] = &parse.PipeNode{NodeType: parse.NodePipe, Pos: n.Pos, Cmds: []*parse.CommandNode{call(last[i])}}
		}
	default:
		n.Pipe.Cmds = append(n.Pipe.Cmds, call())
	}
}
