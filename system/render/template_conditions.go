package render

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

// A number and a table's cell reach a template as text, and Go takes all text but "" for true. So each value that if,
// with, not, and or or tests passes one of two functions, which make "" of a text that is false:
//
//	{{if .due}}Pay {{.due}}{{end}}  →  {{if asCondition .due}}Pay {{.due}}{{end}}
//	{{if .won}}You have won{{end}}  →  {{if refuseDoubt ".won" .won}}You have won{{end}}
//
// A text such as "no" is meant as text if its branch prints it, and is refused otherwise.
const (
	conditionFunc = "asCondition"
	doubtFunc     = "refuseDoubt"
)

// zero has no leading zeros: 0000 is a code.
const zero = `(0([.,]0*)?|\.0+)`

var (
	falseText = regexp.MustCompile(`(?i)^\s*(false|[-+]?` + zero + `(e[-+]?\d+)?)\s*$`)
	// doubtfulText is a no, a mark of a missing value, or a zero with a unit.
	doubtfulText = regexp.MustCompile(`(?i)^\s*(f|n|no|off|unchecked|disabled|nein|non|nee|nej|nei|nie|não|không|нет|falsch|faux|falso|onwaar|` +
		`none|null|nil|nan|undefined|n/a|\\N|[-–—✗✘❌]|` +
		`-?([A-Z]{0,2}\p{Sc}|[A-Z]{3}\pZ)\pZ?-?` + zero + `|-?` + zero + `(\pZ?[\p{Sc}%]|\pZ[A-Z]{3}))\s*$`)
)

func asCondition(value any) any {
	if text, ok := value.(string); ok && falseText.MatchString(text) {
		return ""
	}
	return value
}

func (r rules) refuseDoubt(operand string, value any) (any, error) {
	if text, ok := value.(string); ok && doubtfulText.MatchString(text) {
		return "", r.flaw(fmt.Sprintf(`%s is %.20q, which is neither true nor false; pass true or false, or compare it, as in {{if eq %[1]s "yes"}}`,
			operand, text))
	}
	return asCondition(value), nil
}

// condition says what is printed after a value was tested.
type condition struct {
	ifTrue, ifFalse mentions
	printsResult    bool // as the dot of a with, or in a variable
}

// conditionGuard changes the conditions of one tree.
type conditionGuard struct {
	trees map[string]*parse.Tree // of the file, by name
	root  *parse.ListNode
}

func guardConditions(root *parse.ListNode, trees map[string]*parse.Tree) {
	g := conditionGuard{trees, root}
	eachNode(root, func(node parse.Node) {
		switch n := node.(type) {
		case *parse.IfNode:
			g.branch(&n.BranchNode)
		case *parse.WithNode:
			g.branch(&n.BranchNode)
		case *parse.PipeNode:
			g.logic(n)
		}
	})
}

func (g conditionGuard) branch(n *parse.BranchNode) {
	isWith := n.NodeType == parse.NodeWith
	inside := search{trees: g.trees, dotMoved: isWith}
	c := condition{ifTrue: inside.in(n.List), ifFalse: search{trees: g.trees}.in(n.ElseList)}
	c.printsResult = c.ifTrue.hasResultOf(n)
	inside.alsoTested = true
	if isWith && isOptional(n.Pipe) && inside.in(n.List).hasResultOf(n) { // it asks whether the field is there
		return
	}
	g.restoreVariable(n)
	g.testPipe(n.Pipe, c)
}

// restoreVariable gives the else of {{with $n := .count}} the value of the field, in place of the "" of a zero.
func (g conditionGuard) restoreVariable(n *parse.BranchNode) {
	if len(n.Pipe.Decl) == 0 || !(search{trees: g.trees, alsoTested: true}).in(n.ElseList)[n.Pipe.Decl[0].String()] {
		return
	}
	assignment := n.Pipe.CopyPipe()
	assignment.IsAssign = true
	n.ElseList.Nodes = slices.Insert(n.ElseList.Nodes, 0, parse.Node(actionNode(n.Pos, assignment)))
}

// logic guards not, and and or outside a condition. An or whose result is printed only supplies a default.
func (g conditionGuard) logic(pipe *parse.PipeNode) {
	unpipe(pipe)
	args := pipe.Cmds[0].Args
	switch args[0].String() {
	case "not":
		g.testEach(args[1:], condition{})
	case "and":
		for i := 1; i < len(args)-1; i++ {
			later := actionNode(0, pipeOf(&parse.CommandNode{Args: args[i+1:]}))
			args[i] = g.test(args[i], condition{ifTrue: search{}.in(&parse.ListNode{Nodes: []parse.Node{later}})})
		}
	case "or":
		if len(pipe.Decl) > 0 && len(args) > 1 && !(search{trees: g.trees}).in(g.root)[pipe.Decl[0].String()] {
			g.testEach(args[1:len(args)-1], condition{})
		}
	}
}

func (g conditionGuard) testPipe(pipe *parse.PipeNode, c condition) {
	unpipe(pipe)
	args := pipe.Cmds[0].Args
	switch function := args[0].String(); {
	case len(pipe.Cmds) > 1:
		pipe.Cmds = guarded(pipeOf(pipe.Cmds...), c).Cmds
	case function == conditionFunc, function == doubtFunc:
	case function == "not":
		g.testEach(args[1:], condition{ifTrue: c.ifFalse, ifFalse: c.ifTrue})
	case function == "and", function == "or":
		g.testEach(args[1:], c)
	case len(args) == 1:
		pipe.Cmds = []*parse.CommandNode{{NodeType: parse.NodeCommand, Pos: pipe.Pos, Args: []parse.Node{g.test(args[0], c)}}}
	default:
		pipe.Cmds = guarded(pipeOf(pipe.Cmds...), c).Cmds
	}
}

func (g conditionGuard) testEach(operands []parse.Node, c condition) {
	for i, operand := range operands {
		operands[i] = g.test(operand, c)
	}
}

// test returns what takes the place of an operand.
func (g conditionGuard) test(operand parse.Node, c condition) parse.Node {
	if pipe, ok := operand.(*parse.PipeNode); ok {
		g.testPipe(pipe, c)
		return pipe
	}
	return guarded(operand, c)
}

func guarded(operand parse.Node, c condition) *parse.PipeNode {
	call := callNode(operand.Position(), conditionFunc)
	if !c.printsResult && !c.ifTrue[pathOf(operand)] {
		name := operand.String()
		if _, ok := operand.(*parse.PipeNode); ok {
			name = "(" + name + ")"
		}
		call = callNode(operand.Position(), doubtFunc, name)
	}
	call.Args = append(call.Args, operand)
	return pipeOf(call)
}

// unpipe writes {{.a | not}} as {{not (.a)}}, so that each operand is an argument.
func unpipe(pipe *parse.PipeNode) {
	for i := len(pipe.Cmds) - 1; i > 0; i-- {
		if command := pipe.Cmds[i]; slices.Contains([]string{"not", "and", "or"}, command.Args[0].String()) {
			command.Args = append(command.Args, pipeOf(pipe.Cmds[:i:i]...))
			pipe.Cmds = pipe.Cmds[i:]
			return
		}
	}
}

func isOptional(pipe *parse.PipeNode) bool {
	last := pipe.Cmds[len(pipe.Cmds)-1]
	return strings.HasPrefix(strings.TrimLeft(last.String(), "("), "optional ")
}

func pipeOf(commands ...*parse.CommandNode) *parse.PipeNode {
	return &parse.PipeNode{NodeType: parse.NodePipe, Pos: commands[0].Pos, Cmds: commands}
}
