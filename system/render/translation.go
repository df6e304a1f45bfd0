package render

import (
	"errors"
	"fmt"
	htmltemplate "html/template"
	"regexp"
	"strings"
	texttemplate "text/template"
	"text/template/parse"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
)

const maxPart = 2 << 20 // bytes of the plain text, and of the HTML

// translation is one template in one locale.
type translation struct {
	text   *texttemplate.Template
	markup *htmltemplate.Template // nil: the email is plain text
	images []folderImage          // those that markup names
	files  []parsedFile
	common encodedLines
	sms    bool   // text is the whole SMS
	note   string // its own words for [Rendering.ResendNote]
	rules  rules
	// lenient has the same files under lenient rules. Its own is nil.
	lenient *translation
}

func newTranslation(schemes []string) *translation {
	return &translation{
		common:  encodedLines{},
		rules:   rules{schemes: schemes},
		lenient: &translation{common: encodedLines{}, rules: rules{schemes: schemes, lenient: true}},
	}
}

// parseFile is for HTML too: html/template parses with text/template, and changes the trees later.
func (r rules) parseFile(f templateFile) (*texttemplate.Template, error) {
	text, err := texttemplate.New(f.path).Funcs(r.funcs()).Option("missingkey=error").Parse(f.source)
	if err != nil {
		return nil, plainError(err)
	}
	for _, t := range text.Templates() {
		eachNode(t.Root, quoteLongConstants)
	}
	return text, nil
}

func (tr *translation) parse(f templateFile, shared definitions) error {
	text, err := tr.rules.parseFile(f)
	if err != nil {
		return err
	}
	f.sharedSources, err = link(f, text, shared)
	if err != nil {
		return err
	}
	tr.common.add(f.source)
	for _, source := range f.sharedSources {
		tr.common.add(source)
	}
	switch {
	case f.html:
		tr.markup, err = tr.rules.parseMarkup(f, text)
	case f.sms:
		tr.text, tr.sms = text, true
		if text.Tree == nil || parse.IsEmptyTree(text.Root) {
			err = fmt.Errorf("%s:1: shows nothing; write the text of the SMS without a {{define}} around it", f.path)
		}
	default:
		tr.text = text
		err = checkTextFile(f, text)
	}
	if err == nil {
		err = tr.readNote(f)
	}
	if err != nil {
		return err
	}
	parsed, err := inspect(text, f.entries())
	parsed.sharedPaths = f.sharedPaths()
	parsed.builtIn = f.builtIn
	tr.files = append(tr.files, parsed)
	trees := treesOf(text)
	for _, tree := range trees {
		f.guard(tree, trees)
	}
	return err
}

func treesOf(file *texttemplate.Template) map[string]*parse.Tree {
	trees := map[string]*parse.Tree{}
	for _, t := range file.Templates() {
		trees[t.Name()] = t.Tree
	}
	return trees
}

// guard changes one of the trees of a file, unless that is built in.
func (f templateFile) guard(tree *parse.Tree, trees map[string]*parse.Tree) {
	if tree == nil || f.builtIn {
		return
	}
	if f.template != contract.TemplateTicketConfirmed { // whose fields have known types
		eachAction(tree.Root, "", guardAction)
	}
	if !f.html { // see [fitToContext]
		eachNode(tree.Root, func(n *parse.ActionNode) { fitToPath(n, f.sourceOf(tree)) })
	}
	trustEncoded(tree.Root)
	guardConditions(tree.Root, trees)
}

func checkTextFile(f templateFile, text *texttemplate.Template) error {
	for _, part := range []string{"subject", "body"} {
		if t := text.Lookup(part); t == nil || parse.IsEmptyTree(t.Root) {
			return fmt.Errorf(`%s:1: has no %s; write {{define %[2]q}}…{{end}}. %s`, f.path, part, ifShared)
		}
	}
	if line := lineOutsideDefinitions(f, text); line > 0 {
		return fmt.Errorf(`%s:%d: this is outside of {{define "subject"}} and {{define "body"}}, and would not be sent`, f.path, line)
	}
	return nil
}

// lineOutsideDefinitions returns the first line that shows something outside of each {{define}}, or 0.
func lineOutsideDefinitions(f templateFile, text *texttemplate.Template) int {
	for _, n := range text.Root.Nodes {
		if rest := strings.TrimLeft(n.String(), " \t\n"); plaintext.Words(plaintext.Visible(rest)) != "" {
			return 1 + strings.Count(f.source[:n.Position()], "\n") + strings.Count(n.String(), "\n") - strings.Count(rest, "\n")
		}
	}
	return 0
}

var (
	missingKey   = regexp.MustCompile(`executing ".*" at <(.*)>: map has no entry for key (".*")$`)
	guardCall    = regexp.MustCompile(`executing ".*" at <.*>: error calling (` + guardFunc + `|refuse\w*): `)
	unknownField = regexp.MustCompile(`function "(\w+)" not defined$`)
)

// plainError begins with the file and the line, and has the words of the documentation.
func plainError(err error) error {
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "template: "), "html/template:")
	text = guardCall.ReplaceAllString(text, "")
	text = unknownField.ReplaceAllString(text, "$0; a field is written {{.$1}}")
	return errors.New(missingKey.ReplaceAllString(text, "the field $2 is missing (for {{$1}})"))
}

// execute renders the fields, which are strings, booleans, lists and maps of them.
func (tr *translation) execute(fields map[string]any) (parts, error) {
	if tr.sms {
		return tr.executeSMS(fields)
	}
	var subject, text, markup boundedText
	err := tr.text.ExecuteTemplate(&subject, "subject", fields)
	if err == nil {
		err = tr.text.ExecuteTemplate(&text, "body", fields)
	}
	if err == nil && tr.markup != nil {
		err = tr.markup.Execute(&markup, fields)
	}
	if err != nil {
		return parts{}, plainError(err)
	}
	p := parts{subject: oneLine(subject.String()), text: text.String(), markup: markup.String(), common: tr.common}
	if p.subject == "" {
		return parts{}, fmt.Errorf("%s: the subject is empty", tr.text.Name())
	}
	if strings.TrimSpace(p.text) == "" {
		return parts{}, fmt.Errorf("%s: the body is empty", tr.text.Name())
	}
	return p, nil
}

type boundedText struct{ strings.Builder }

func (b *boundedText) Write(p []byte) (int, error) {
	if b.Len()+len(p) > maxPart {
		return 0, fmt.Errorf("the text has more than %d MiB", maxPart>>20)
	}
	return b.Builder.Write(p)
}
