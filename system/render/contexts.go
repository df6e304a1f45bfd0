package render

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

var paddedLink = regexp.MustCompile(`^\s*([A-Za-z][A-Za-z0-9+.-]*://\S+)\s*$`)

// trimLink removes the white space around a value that is one link, such as a line read from a file.
func trimLink(s string) string {
	if len(strings.TrimSpace(s)) == len(s) {
		return s
	}
	return paddedLink.ReplaceAllString(s, "$1")
}

// contextFuncs are called by the actions that [fitToContext] has changed. No file can call them: it is parsed without.
func (r rules) contextFuncs() map[string]any {
	return map[string]any{
		"inText":     func(escaped string) string { return strings.ReplaceAll(escaped, "\n", "<br>\n") },
		"inPre":      func(escaped string) string { return strings.ReplaceAll(escaped, "\n", "<br>") },
		"inURL":      trimLineEnds,
		"atURLStart": r.allowScheme,
		"inSrcset":   allowCID,

		"refuse":             func(cause, value string) (string, error) { return value, r.flaw(cause) },
		"refusePlaceholder":  r.refusing(isPlaceholder),
		"refuseQuerySyntax":  r.refusing(hasQuerySyntax),
		"refuseSchemeless":   r.refusing(isSchemeless),
		"refuseEncodedTwice": r.refusing(encodedTwice.MatchString),
		"refuseDeadLink":     rules{}.refusing(isPlaceholder), // never lenient
	}
}

func trimLineEnds(value any) any {
	if s, ok := value.(string); ok {
		return strings.Trim(s, "\n")
	}
	return value
}

// showsLineEnds finds HTML in which a line end after <br> may show as a second break.
var showsLineEnds = regexp.MustCompile(`(?i)<pre[\s>]|white-space(-collapse)?\s*:\s*(pre|break-spaces)`)

// lineBreakFunc names the function for the values in the text of a file, whose layout may have the style.
func lineBreakFunc(f templateFile) string {
	sources := slices.AppendSeq([]string{f.source}, maps.Values(f.sharedSources))
	if slices.ContainsFunc(sources, showsLineEnds.MatchString) {
		return "inPre"
	}
	return "inText"
}

// fitToContext makes the line breaks of a value <br> in text, and drops those around it in a URL.
// The list must be escaped already: html/template shows an action's context only by the escapers that it adds.
func fitToContext(nodes *parse.ListNode, source, inText string, actions map[parse.Pos]string) {
	links := linkFactsOf(nodes)
	eachAction(nodes, "", func(n *parse.ActionNode, _ string) {
		fitToPath(n, source)
		addFlawChecks(n, actions[n.Pos], source, links)
		insert := func(at int, name string) {
			n.Pipe.Cmds = slices.Insert(n.Pipe.Cmds, at, callNode(n.Pos, name))
		}
		for i, cmd := range n.Pipe.Cmds {
			switch cmd.Args[0].String() {
			case "_html_template_htmlescaper":
				insert(i+1, inText)
				return
			case "_html_template_urlfilter":
				insert(i, "atURLStart")
				return
			case "_html_template_jsstrescaper", "_html_template_jsvalescaper":
				eachNode(n, disarm("js"))
				return
			case "_html_template_srcsetescaper":
				insert(i, "inSrcset")
				return
			case "_html_template_urlnormalizer", "_html_template_urlescaper":
				insert(i, "inURL")
				return
			}
		}
	})
}
