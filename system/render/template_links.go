package render

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

// An email has no address of its own, so a link or an image without a scheme leads nowhere.

const (
	noSchemeAdvice      = "has no scheme, so it leads nowhere in an email; begin it with https://"
	beginsWithoutScheme = "begins a link and " + noSchemeAdvice
	noFileAdvice        = noSchemeAdvice + `, or attach a file with <img src="PATH">, whose src has no action`
)

// These patterns end where a URL begins.
const (
	valueOpens    = `\s*=\s*["']?\s*`
	cssImageOpens = `\b(?:background|list-style)(?:-image)?\s*:[^;{}<>"']*?\burl\(\s*(?:["']|&quot;|&#3[49];)?\s*`
)

var (
	// fixedURLs have the text with which a URL of an HTML file begins, and then [notText] if an action follows.
	fixedURLs = []struct {
		what, advice string
		pattern      *regexp.Regexp
	}{
		{"link", noSchemeAdvice, regexp.MustCompile(`(?i)<(?:a|area|v:\w+)\s(?:[^<>]*\s)?href` + valueOpens + `([^"'\s>\x00]+\x00?)`)},
		{"image", noFileAdvice, regexp.MustCompile(`(?i)<(?:img|source|video|v:\w+)\s(?:[^<>]*\s)?src` + valueOpens + `([^"'\s>\x00]+\x00?)`)},
		{"image", noFileAdvice, regexp.MustCompile(`(?i)<\w+\s(?:[^<>]*\s)?(?:srcset|background|poster)` + valueOpens + `([^"'\s>\x00]+\x00?)`)},
		{"image", noFileAdvice, regexp.MustCompile(`(?i)` + cssImageOpens + `([^"'\s)&\x00][^"'\s)\x00]*\x00?)`)},
	}
	// goodStart is a scheme, the beginning of one, or a place in the email.
	goodStart = regexp.MustCompile(`^(#|[A-Za-z][A-Za-z0-9+.-]*(:|&#58;)|[A-Za-z]+\x00)`)
	urlOpens  = regexp.MustCompile(`(?i)(\s(href|src|srcset|background|poster)` + valueOpens + `|` + cssImageOpens + `)$`)
	// queryParameter ends the text before a value in a query.
	queryParameter = regexp.MustCompile(`[?&][\w.-]+=$`)
	// pathSegment ends the text before a value in a path.
	pathSegment  = regexp.MustCompile(`/[^\s"'?#=&<>{}]*$`)
	encodedTwice = regexp.MustCompile(`%25|%2b`)
	// imagePath begins a text.
	imagePath = regexp.MustCompile(`(?i)^\s*[^\s"':#<>]+\.(png|jpe?g|gif)\b`)
)

// isSchemeless is for a value that has passed the filter of html/template. A place in the email, as in #top, needs no scheme.
func isSchemeless(link string) bool {
	at := strings.IndexAny(link, ":/#")
	return at < 0 || link[at] == '/' || (link[at] == '#' && at > 0)
}

// linksWithoutScheme checks the links and images whose URLs begin in the [literalText] of an HTML file.
func linksWithoutScheme(f templateFile, text string) (problems []string) {
	for _, fixed := range fixedURLs {
		for _, at := range fixed.pattern.FindAllStringSubmatchIndex(text, -1) {
			link := text[at[2]:at[3]]
			if !lacksScheme(link) {
				continue
			}
			line := 1 + strings.Count(text[:at[2]], "\n")
			problems = append(problems, fmt.Sprintf("%s:%d: the %s %s %s", f.path, line, fixed.what, shown(link), fixed.advice))
		}
	}
	return problems
}

// lacksScheme is false for a placeholder, which has an error of its own.
func lacksScheme(link string) bool {
	return !goodStart.MatchString(link) && len(leftoversInLine(`href="`+link)) == 0
}

// checkPathsAreWhole refuses the path of an image that a condition or a call puts into an attribute, as in
// src="{{if .vip}}gold.png{{end}}". No file would be attached for it.
func checkPathsAreWhole(trees map[string]*parse.Tree) error {
	var problems []error
	beginsURL := map[string]bool{} // by the name of a tree
	var check func(tree *parse.Tree, atStart bool)
	check = func(tree *parse.Tree, atStart bool) {
		starts := map[parse.Pos]bool{}
		findLinkStarts(tree.Root, atStart, starts)
		eachNode(tree.Root, func(n *parse.TextNode) {
			if path := imagePath.Find(n.Text); starts[n.Pos] && path != nil {
				problems = append(problems, fmt.Errorf("%s: the image %s %s", placeOf(tree, n), shown(string(path)), noFileAdvice))
			}
		})
		eachNode(tree.Root, func(call *parse.TemplateNode) {
			if starts[call.Pos] && trees[call.Name] != nil && !beginsURL[call.Name] {
				beginsURL[call.Name] = true
				check(trees[call.Name], true)
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(trees)) {
		check(trees[name], false)
	}
	return errors.Join(problems...)
}

// findLinkStarts notes each action, text and call that begins a link or the URL of an image. atStart says whether the list itself
// does, and the result whether what follows it does.
func findLinkStarts(nodes *parse.ListNode, atStart bool, starts map[parse.Pos]bool) bool {
	if nodes == nil {
		return atStart
	}
	branch := func(n parse.BranchNode) bool {
		afterList := findLinkStarts(n.List, atStart, starts)
		return findLinkStarts(n.ElseList, atStart, starts) && afterList
	}
	for i, node := range nodes.Nodes {
		switch n := node.(type) {
		case *parse.TextNode:
			starts[n.Pos] = atStart
			atStart = urlOpens.Match(n.Text)
		case *parse.IfNode:
			atStart = branch(n.BranchNode)
		case *parse.WithNode:
			atStart = branch(n.BranchNode)
		case *parse.RangeNode:
			atStart = false
			branch(n.BranchNode)
		case *parse.TemplateNode:
			starts[n.Pos] = atStart
			atStart = false
		case *parse.ActionNode:
			if len(n.Pipe.Decl) == 0 {
				isScheme := i+1 < len(nodes.Nodes) && strings.HasPrefix(nodes.Nodes[i+1].String(), ":")
				starts[n.Pos] = atStart && !isScheme
				atStart = false
			}
		}
	}
	return atStart
}

// encodedVariables returns the variables that are assigned the result of urlquery.
func encodedVariables(nodes *parse.ListNode) (names []string) {
	eachNode(nodes, func(pipe *parse.PipeNode) {
		if len(pipe.Decl) > 0 && pipe.Cmds[len(pipe.Cmds)-1].Args[0].String() == "urlquery" {
			names = append(names, pipe.Decl[0].String())
		}
	})
	return names
}

// linkFacts are what [addFlawChecks] needs to know about the links of a tree.
type linkFacts struct {
	starts  map[parse.Pos]bool
	encoded []string
}

func linkFactsOf(nodes *parse.ListNode) linkFacts {
	facts := linkFacts{starts: map[parse.Pos]bool{}, encoded: encodedVariables(nodes)}
	findLinkStarts(nodes, false, facts.starts)
	return facts
}

func (l linkFacts) printsEncoded(n *parse.ActionNode) bool {
	return slices.Contains(l.encoded, n.Pipe.Cmds[0].String())
}

// inPath writes a space as %20. The + of urlquery is one only in a query.
func inPath(encoded string) string { return strings.ReplaceAll(encoded, "+", "%20") }

// fitToPath follows the urlquery of an action in a path with [inPath]. An HTML file must be escaped already.
func fitToPath(n *parse.ActionNode, source string) {
	at := slices.IndexFunc(n.Pipe.Cmds, func(c *parse.CommandNode) bool { return c.Args[0].String() == "urlquery" })
	if at >= 0 && len(n.Pipe.Decl) == 0 && pathSegment.MatchString(textBefore(n, source)) {
		n.Pipe.Cmds = slices.Insert(n.Pipe.Cmds, at+1, callNode(n.Pos, "inPath"))
	}
}

// trustEncoded lets print and printf take + for a space in each pipeline that uses the result of urlquery.
func trustEncoded(root *parse.ListNode) {
	encoded := append(encodedVariables(root), "urlquery")
	eachNode(root, func(pipe *parse.PipeNode) {
		encodes := false
		eachNode(pipe, func(c *parse.CommandNode) {
			encodes = encodes || slices.ContainsFunc(c.Args, func(arg parse.Node) bool { return slices.Contains(encoded, arg.String()) })
		})
		for _, command := range pipe.Cmds {
			function, isCall := command.Args[0].(*parse.IdentifierNode)
			if encodes && isCall && slices.Contains([]string{"print", "printf"}, function.Ident) {
				function.Ident += "Encoded"
			}
		}
	})
}

const spoilsQuery = "a value in the query of a link has &, + or #, which would change the link; pass it through urlquery"

// print finds a value that spoils the link which it is joined to.
func (r rules) print(args ...any) (string, error) {
	out, err := ofTexts(fmt.Sprint)(args...)
	for i := 1; i < len(args) && err == nil; i++ {
		if queryParameter.MatchString(fmt.Sprint(args[i-1])) && r.isUnencoded(args[i]) {
			err = r.flaw(spoilsQuery)
		}
	}
	return out, err
}

func (r rules) isUnencoded(value any) bool {
	text, _ := value.(string)
	if r.plusIsSpace {
		text = inPath(text)
	}
	return hasQuerySyntax(text)
}

// spoilsLink reports that printf puts an unencoded value into a query. The format must fit its values.
func (r rules) spoilsLink(format string, args []any) bool {
	marked := slices.Clone(args)
	for i, arg := range args {
		if r.isUnencoded(arg) {
			marked[i] = notText
		} else if _, isText := arg.(string); isText {
			marked[i] = "x"
		}
	}
	pieces := strings.Split(fmt.Sprintf(format, marked...), notText)
	return slices.ContainsFunc(pieces[:len(pieces)-1], queryParameter.MatchString)
}
