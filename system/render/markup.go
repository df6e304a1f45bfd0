package render

import (
	"bytes"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"io"
	"maps"
	"regexp"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"mailproof/system/contract"
)

// parseMarkup makes the HTML template of a file from its parsed text, which it does not change.
//
// html/template escapes a private copy of each {{define}} that is called inside a tag or a style, unless a template
// has the name of that copy already. [fitToContext] needs those too, so each round supplies the copies that the round
// before has named. Most files need one round.
func (r rules) parseMarkup(f templateFile, text *texttemplate.Template) (*htmltemplate.Template, error) {
	if text.Tree == nil || parse.IsEmptyTree(text.Root) {
		return nil, fmt.Errorf(`%s:1: shows nothing; write the HTML without a {{define}} around it, `+
			`call a layout with {{template "layout" .}}, or remove the file. %s`, f.path, ifShared)
	}
	trees := treesOf(text)
	if err := checkPathsAreWhole(trees); err != nil {
		return nil, err
	}
	for {
		markup, err := r.escape(f, trees)
		if err != nil {
			return nil, err
		}
		if copies := privateCopies(markup, trees); len(copies) > 0 {
			maps.Copy(trees, copies)
			continue
		}
		actions := actionNames(text)
		inText := lineBreakFunc(f)
		for _, t := range markup.Templates() {
			eachNode(t.Tree.Root, unmaskMarkup)
			fitToContext(t.Tree.Root, f.sourceOf(t.Tree), inText, actions[t.Tree.ParseName])
		}
		return markup, nil
	}
}

// escape lets html/template add its escapers to copies of the trees.
func (r rules) escape(f templateFile, trees map[string]*parse.Tree) (*htmltemplate.Template, error) {
	set := htmltemplate.New(f.path).Funcs(r.funcs()).Funcs(r.contextFuncs()).Option("missingkey=error")
	if f.template == contract.TemplateTicketConfirmed {
		set.Funcs(map[string]any{"print": fmt.Sprint, "printEncoded": fmt.Sprint}) // a ticket may show its list as {{html .Seats}}
	}
	for name, original := range trees {
		tree := original.Copy()
		f.guard(tree, trees)
		eachNode(tree.Root, maskMarkup)
		eachNode(tree.Root, disarm("html"))
		if _, err := set.AddParseTree(name, tree); err != nil {
			return nil, plainError(err)
		}
	}
	markup := set.Lookup(f.path)
	// The first execution decides how each field is escaped, whatever the data is.
	bad, ok := errors.AsType[*htmltemplate.Error](markup.Execute(io.Discard, map[string]any{}))
	switch {
	case !ok:
		return markup, nil
	case bad.ErrorCode == htmltemplate.ErrEndContext:
		return nil, endsInside(f)
	}
	return nil, plainError(bad)
}

func endsInside(f templateFile) error {
	lastLine := 1 + strings.Count(strings.TrimRight(f.source, "\n"), "\n")
	err := fmt.Errorf("%s:%d: the file ends inside a tag, a quotation or a comment", f.path, lastLine)
	if len(f.sharedSources) > 0 {
		return fmt.Errorf("%w, which may begin in %s", err, strings.Join(f.sharedPaths(), " or "))
	}
	return err
}

// privateCopies returns the trees that html/template has copied, by the names of the copies.
func privateCopies(markup *htmltemplate.Template, trees map[string]*parse.Tree) map[string]*parse.Tree {
	copies := map[string]*parse.Tree{}
	for _, t := range markup.Templates() {
		eachNode(t.Tree.Root, func(call *parse.TemplateNode) {
			original, _, _ := strings.Cut(call.Name, "$htmltemplate_")
			if trees[call.Name] == nil && trees[original] != nil {
				copies[call.Name] = trees[original]
			}
		})
	}
	return copies
}

// disarm makes an escaping function print its arguments as they are. It is for values that html/template escapes
// anyway, and that would be escaped twice or lose their <br>.
func disarm(escaper string) func(*parse.IdentifierNode) {
	return func(function *parse.IdentifierNode) {
		if function.Ident == escaper {
			function.Ident = "print"
		}
	}
}

// fragileMarkup is what html/template would remove as a comment, or show to the reader as text.
var fragileMarkup = regexp.MustCompile(`(?i)` + strings.Join([]string{
	`<!--\s*\[if[\s(]*![^\]<]*\]>\s*<!--(\s*<!\[)?`,       // for all but Outlook: the second comment ends the first
	`<!--\s*\[if\b[^\]<]*(\]\s*(--)?>(\s*<!--\s*-->)?|$)`, // any other condition, which may go on in an action
	`<!--\s*(<!)?\[endif\]`,
	`<!---?>`,         // a whole comment, whose end html/template does not see
	`<!\[|<[!?][a-z]`, // <![if !mso]>, <![CDATA[, declarations and <?xml
}, "|"))

// maskedBracket stands for the "<" of fragile markup while html/template reads the file. [decodeText] allows it in no
// file, and it is replaced before any data is rendered.
const maskedBracket = "\x00"

func maskMarkup(n *parse.TextNode) {
	n.Text = fragileMarkup.ReplaceAllFunc(n.Text, func(markup []byte) []byte {
		return bytes.ReplaceAll(markup, []byte("<"), []byte(maskedBracket))
	})
}

func unmaskMarkup(n *parse.TextNode) {
	n.Text = bytes.ReplaceAll(n.Text, []byte(maskedBracket), []byte("<"))
}
