package mail

import (
	"bytes"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"
)

// A leftover is text that looks as if it were filled in, but is sent as it is: an action that a tool has encoded, or a
// placeholder of another system. It is only a warning, because the text may be meant.

const (
	maxLeftovers = 20 // warnings for one file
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

// Warnings names the text in the templates that looks like a placeholder, but is sent as it is: an action that was
// percent-encoded or HTML-escaped, or the syntax of another system. Each warning begins with the file and the line.
func (t *Templates) Warnings() []string {
	if t == nil {
		return nil
	}
	return slices.Concat(t.warnings, t.sms.Warnings())
}

// leftovers returns the warnings for a file that parses.
func leftovers(f templateFile) (warnings []string) {
	for i, line := range strings.Split(literalText(f), "\n") {
		for _, problem := range leftoversInLine(line) {
			warning := fmt.Sprintf("%s:%d: %s", f.path, i+1, problem)
			if slices.Contains(warnings, warning) {
				continue
			}
			if len(warnings) == maxLeftovers {
				return append(warnings, fmt.Sprintf("%s:%d: further placeholders follow, which are not listed", f.path, i+1))
			}
			warnings = append(warnings, warning)
		}
	}
	return warnings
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

func leftoversInLine(line string) (problems []string) {
	foreign := func(placeholder, system string) {
		problems = append(problems, fmt.Sprintf("%s looks like a placeholder of %s, and is sent as it is; write a field as {{.name}}", shown(placeholder), system))
	}
	decoded := decodeTwice(line)
	for _, action := range doubleBraces.FindAllString(decoded, -1) {
		problems = append(problems, shown(action)+" is percent-encoded or HTML-escaped, as by a CSS inliner or an editor, so it is not filled in; write it with plain braces")
	}
	decoded = doubleBraces.ReplaceAllString(decoded, notText)
	for _, syntax := range foreignSyntaxes {
		searched := decoded
		if syntax.plainOnly {
			searched = line
		}
		for _, groups := range syntax.pattern.FindAllStringSubmatch(searched, -1) {
			foreign(groups[1], syntax.system)
		}
	}
	for _, groups := range betweenPercents.FindAllStringSubmatch(line, -1) {
		isPercentEncoding := hexPair.MatchString(groups[2]) && hexPair.MatchString(groups[3]) // as in %A9tage%20
		if !isPercentEncoding {
			foreign(groups[1], "Mailgun, SendGrid or Salesforce")
		}
	}
	return problems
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
