package render

import (
	"bytes"
	"errors"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

// A leftover is text that looks as if it were filled in, but is sent as it is: an action that a tool has encoded, or a
// placeholder of another system. It makes its file invalid.

const (
	maxLeftovers = 20 // that are named for one file
	// declaredFile lists the placeholders that the provider fills in, one on each line. It lies beside the templates.
	declaredFile = "provider-placeholders"
	// notText stands for the bytes of a file that are not sent as they are.
	notText = "\x00"
)

// foreignSyntax is that of another system. The first group of its pattern is the placeholder.
type foreignSyntax struct {
	system  string
	pattern *regexp.Regexp
	// plainOnly is true if the encoded form of the syntax occurs in ordinary URLs.
	plainOnly bool
}

var foreignSyntaxes = []foreignSyntax{
	{system: "Mailchimp", pattern: regexp.MustCompile(`(\*\|\pL[^|]{0,80}\|\*)`)},
	{system: "Jinja, Liquid or Twig", pattern: regexp.MustCompile(`(\{%[-+~]?\s*[a-z_]+(?:[-+~]?%\}|\s.*?%\}|\s.*|$)|\{#\s[^{}]*\s#\})`)},
	{system: "SendGrid, ERB or PHP", pattern: regexp.MustCompile(`(<%[=-]?\s*[\pL_@].{0,120}?%>|\[%\s*\pL.{0,80}?%\]|<\?(?:=|php\s).{0,120}?\?>)`)},
	{system: "JavaScript, Java, Ruby or Python", pattern: regexp.MustCompile(`(\$!?\{\s*[\pL_][^{}]{0,80}\}|[#%]\{@?[\pL_][\pL\d_.]*\}|%\([\pL_]\w*\)[sd])`)},
	{system: "Salesforce", pattern: regexp.MustCompile(`(\{!\s*\pL[\w.]*\s*\})`)},
	{system: "Go, with one brace too few", plainOnly: true, pattern: regexp.MustCompile(`(?:^|[\s>"=/])(\{\s*\.\pL[\w.]*\s*\})`)},
	{system: "Mailjet or Campaign Monitor", pattern: regexp.MustCompile(`(\[\[\s*\pL[\w.:]+(?:"[^"]*")?\s*\]\]|\[\w+,\s*fallback=[^\]]*\])`)},
	// Between hyphens or brackets, an ordinary word is no placeholder.
	{system: "SendGrid", plainOnly: true, pattern: regexp.MustCompile(
		`(?:^|[\s>"])(-(?:(?i:(?:first|last|user)?name|email|link|url|code|token)|[a-zA-Z]+(?:_[a-zA-Z]+)+|[a-z]+(?:[A-Z][a-z]+)+)-)(?:$|[\s<",.!?:])`)},
	{system: "SendGrid or Campaign Monitor", plainOnly: true, pattern: regexp.MustCompile(`(?i)href=["']?(\[[a-z]\w+\])`)},
	// After a letter, braces are CSS or TeX.
	{system: "Python, C# or Smarty", plainOnly: true, pattern: regexp.MustCompile(`(?:^|[^\\^$#%{}!\p{Latin}\d])(\{(?:\$?[\pL_][\pL\d_.]+|\d)\})`)},
}

var (
	// doubleBraces cannot be in the text of a parsed template, unless they were encoded.
	doubleBraces = regexp.MustCompile(`\{\{.{1,200}?\}\}`)
	// betweenPercents has the name as its second group, and what follows as its third. After a digit, % is a unit.
	betweenPercents = regexp.MustCompile(`(?:^|[^\d%])(%%?([A-Za-z][\w.]{2,60})%%?)(\w{0,2})`)
	hexPair         = regexp.MustCompile(`^[[:xdigit:]]{2}`)
	encodedASCII    = regexp.MustCompile(`%[2-7][[:xdigit:]]`)
	// htmlComment has a group if it begins a conditional comment, whose content Outlook shows.
	htmlComment = regexp.MustCompile(`(?is)<!--(\s*\[if\b)|<!--.*?-->`)
)

// readDeclared returns the lines of [declaredFile], the longest first: one may be a part of another.
func readDeclared(folder string) (declared []string, err error) {
	text, err := readBeside(folder, declaredFile)
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line != "#" && !strings.HasPrefix(line, "# ") {
			declared = append(declared, line)
		}
	}
	slices.SortFunc(declared, func(a, b string) int { return len(b) - len(a) })
	return declared, err
}

func withoutDeclared(text string, declared []string) string {
	for _, placeholder := range declared {
		text = strings.ReplaceAll(text, placeholder, blank(placeholder))
	}
	return text
}

// checkLiteralText refuses the leftovers and the dead links of a file that parses.
func checkLiteralText(f templateFile, declared []string) error {
	text := withoutDeclared(literalText(f), declared)
	problems := leftovers(f, text)
	if f.html {
		problems = append(problems, linksWithoutScheme(f, text)...)
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
}

func leftovers(f templateFile, text string) (problems []string) {
	for i, line := range strings.Split(text, "\n") {
		for _, leftover := range leftoversInLine(line) {
			problem := fmt.Sprintf("%s:%d: %s", f.path, i+1, leftover.problem())
			if slices.Contains(problems, problem) {
				continue
			}
			if len(problems) == maxLeftovers {
				return append(problems, fmt.Sprintf("%s:%d: further placeholders follow, which are not listed", f.path, i+1))
			}
			problems = append(problems, problem)
		}
	}
	return problems
}

// ifMeant ends the error about a leftover.
func ifMeant(placeholder string) string {
	return fmt.Sprintf("To send it as text, write {{%s}}. If your provider fills it in, add it as a line to the file %s beside the templates",
		shown(placeholder), declaredFile)
}

// literalText is the source with [notText] in place of its actions and its HTML comments. It has the same lines.
func literalText(f templateFile) string {
	trees := map[string]*parse.Tree{}
	parser := parse.New(f.path)
	parser.Mode = parse.SkipFuncCheck
	if _, err := parser.Parse(f.source, "", "", trees); err != nil {
		return "" // loading the file has reported it
	}
	text := []byte(blank(f.source))
	for _, tree := range trees {
		eachNode(tree.Root, func(n *parse.TextNode) { copy(text[n.Pos:], n.Text) })
	}
	if !f.html {
		return string(text)
	}
	for _, at := range htmlComment.FindAllSubmatchIndex(text, -1) {
		isConditional := at[2] >= 0
		if !isConditional {
			copy(text[at[0]:], blank(string(text[at[0]:at[1]])))
		}
	}
	return string(text)
}

// blank keeps the length of a text and its line breaks.
func blank(text string) string {
	out := bytes.Repeat([]byte(notText), len(text))
	for i := range len(text) {
		if text[i] == '\n' {
			out[i] = '\n'
		}
	}
	return string(out)
}

// leftover is one of a line. Its system is empty for an action in double braces.
type leftover struct{ placeholder, system string }

// problem is for a leftover in a template.
func (l leftover) problem() string {
	if l.system == "" {
		return shown(l.placeholder) + " is percent-encoded or HTML-escaped, as by a CSS inliner or an editor, so it would not be filled in; " +
			"write it with plain braces. " + ifMeant(l.placeholder)
	}
	return fmt.Sprintf("%s looks like a placeholder of %s, and would not be filled in; write a field as {{.name}}. %s",
		shown(l.placeholder), l.system, ifMeant(l.placeholder))
}

func leftoversInLine(line string) (found []leftover) {
	decoded := decodeTwice(line)
	for _, action := range doubleBraces.FindAllString(decoded, -1) {
		found = append(found, leftover{placeholder: action})
	}
	decoded = doubleBraces.ReplaceAllString(decoded, notText)
	for _, syntax := range foreignSyntaxes {
		searched := decoded
		if syntax.plainOnly {
			searched = line
		}
		for _, groups := range syntax.pattern.FindAllStringSubmatch(searched, -1) {
			found = append(found, leftover{groups[1], syntax.system})
		}
	}
	for _, groups := range betweenPercents.FindAllStringSubmatch(line, -1) {
		isPercentEncoding := hexPair.MatchString(groups[2]) && hexPair.MatchString(groups[3]) // as in %A9tage%20
		if !isPercentEncoding {
			found = append(found, leftover{groups[1], "Mailgun, SendGrid or Salesforce"})
		}
	}
	return found
}

// decodeTwice undoes HTML escapes, and the percent-encoding of ASCII. A link inside a link is encoded twice.
func decodeTwice(text string) string {
	for range 2 {
		text = encodedASCII.ReplaceAllStringFunc(html.UnescapeString(text), func(encoded string) string {
			character, _ := url.PathUnescape(encoded) // the pattern allows only valid ones
			return character
		})
	}
	return text
}

func shown(placeholder string) string {
	parts := strings.FieldsFunc(placeholder, func(r rune) bool { return string(r) == notText })
	return fmt.Sprintf("%.80q", strings.Join(parts, "…"))
}
