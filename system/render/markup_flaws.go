package render

import (
	"regexp"
	"slices"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"mailproof/system/platform/plaintext"
)

// placeholder is what a filter of html/template returns in place of a value, or of one URL in a srcset.
var placeholder = regexp.MustCompile(`(^|,)#?ZgotmplZ(,|$)`)

func isPlaceholder(value string) bool {
	return strings.Contains(value, "ZgotmplZ") && placeholder.MatchString(value) // the pattern alone is slow for a long link
}

// placeholderCauses says why each filter does so.
var placeholderCauses = map[string]string{
	"_html_template_urlfilter": "is a URL whose scheme is not allowed; use http, https, mailto, tel, sms, webcal or cid, " +
		"or add your application's scheme to the file " + schemesFile + " beside the templates",
	"_html_template_srcsetescaper":  "is not allowed in a srcset; use http, https or cid URLs, with whole sizes such as 2x",
	"_html_template_cssvaluefilter": "is not allowed in CSS; pass one value without quotes, brackets, slashes or semicolons, such as #0050a0",
	"_html_template_htmlnamefilter": "is not allowed as the name of an attribute; write the name in the template",
	"_html_template_nospaceescaper": "is empty, so its attribute needs quotes in the template",
}

// parameterName ends the text before the token in {{.link}}&token={{.token}}. html/template has seen no "?" there,
// so it does not escape the syntax of a query in the token.
var parameterName = regexp.MustCompile(`&(amp;)?[\w.-]+=$`)

func hasQuerySyntax(value string) bool { return strings.ContainsAny(value, "&+#") }

// actionNames returns the actions of a template as their author wrote them, by their file and position. One in a
// {{define}} also has the calls of that, because they may be what names the field.
func actionNames(file *texttemplate.Template) map[string]map[parse.Pos]string {
	calls := map[string][]string{}
	for _, t := range file.Templates() {
		eachNode(t.Root, func(n *parse.TemplateNode) { calls[n.Name] = append(calls[n.Name], " in "+n.String()) })
	}
	names := map[string]map[parse.Pos]string{}
	for _, t := range file.Templates() {
		if names[t.ParseName] == nil {
			names[t.ParseName] = map[parse.Pos]string{}
		}
		slices.Sort(calls[t.Name()])
		within := strings.Join(slices.Compact(calls[t.Name()]), " or")
		eachAction(t.Root, plaintext.Shorten(within, maxField), func(n *parse.ActionNode, name string) { names[t.ParseName][n.Pos] = name })
	}
	return names
}

// addFlawChecks follows each escaper that can spoil the value of an action with a check, whose error has its name.
func addFlawChecks(n *parse.ActionNode, name, source string, links linkFacts) {
	before := textBefore(n, source)
	var commands []*parse.CommandNode
	for _, command := range n.Pipe.Cmds {
		commands = append(commands, command)
		var check, cause string
		switch escaper := command.Args[0].String(); {
		case escaper == "_html_template_urlfilter":
			check = "refuseDeadLink"
			cause = placeholderCauses[escaper]
		case placeholderCauses[escaper] != "":
			check = "refusePlaceholder"
			cause = placeholderCauses[escaper]
		case escaper == "_html_template_urlnormalizer" && parameterName.MatchString(before):
			check = "refuseQuerySyntax"
			cause = "has &, + or #, which would change the link; end the action with | urlquery"
		case escaper == "_html_template_urlnormalizer" && links.starts[n.Pos]:
			check = "refuseSchemeless"
			cause = beginsWithoutScheme
		case escaper == "_html_template_urlescaper" && links.printsEncoded(n):
			check = "refuseEncodedTwice"
			cause = "would be encoded twice; assign the variable without urlquery"
		case escaper == "_html_template_htmlescaper" && strings.HasSuffix(before, "</"): // <{{.email}}> is meant as text
			check = "refuse"
			cause = "cannot be the name of a tag; choose between whole tags with if"
		default:
			continue
		}
		commands = append(commands, callNode(n.Pos, check, name+" "+cause))
		if command.Args[0].String() == "_html_template_srcsetescaper" && links.starts[n.Pos] { // it has a second check
			commands = append(commands, callNode(n.Pos, "refuseSchemeless", name+" "+beginsWithoutScheme))
		}
	}
	n.Pipe.Cmds = commands
}

// textBefore returns the last bytes of the source before an action.
func textBefore(n *parse.ActionNode, source string) string {
	const maxBytes = 100
	end := strings.LastIndex(source[:n.Pos], "{{")
	return source[max(0, end-maxBytes):end]
}

// refusing returns a function for templates that passes a value on, and finds a flaw in it if it matches.
func (r rules) refusing(matches func(string) bool) func(cause, value string) (string, error) {
	return func(cause, value string) (string, error) {
		if matches(value) {
			return value, r.flaw(cause)
		}
		return value, nil
	}
}
