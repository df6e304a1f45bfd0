package render_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"
	"pgregory.net/rapid"

	"mailproof/system/contract"
	"mailproof/system/render"
)

// snippet is a piece of a template with one field, FIELD. meant is the HTML that its author would write by hand.
type snippet struct {
	source, meant string
	value         any
	refused       bool
}

func drawSnippet(t *rapid.T) snippet {
	pieces := []string{"a", "É", "日本", " ", "<b>", "</p>", "&amp;", `"`, "'", "+", "#", "-->", "<![endif]>", "<?xml", "{{.}}", "ZgotmplZ"}
	text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 4).Draw(t, "text"), "")
	escaped := html.EscapeString(text)
	action := rapid.SampledFrom([]string{
		`{{FIELD}}`, `{{FIELD | html}}`, `{{printf "%s" FIELD}}`, `{{with FIELD}}{{.}}{{end}}`, `{{template "show" FIELD}}`,
	}).Draw(t, "action")
	in := func(format, value, meant string) snippet {
		return snippet{source: fmt.Sprintf(format, action), meant: fmt.Sprintf(format, meant), value: value}
	}
	switch rapid.SampledFrom([]string{"text", "attribute", "query", "link", "colour", "initial", "comparison"}).Draw(t, "kind") {
	case "text":
		return in("<p>1 < 2 %s</p>", text+"\nb", escaped+"<br>\nb")
	case "attribute":
		return in("<img alt='%s'>", text, escaped)
	case "query":
		return in(`<a href="https://x.test/?q=%s">a</a>`, text, url.QueryEscape(text))
	case "link":
		scheme := rapid.SampledFrom([]string{"https", "tel", "sms", "webcal", "myshop", "other", "javascript"}).Draw(t, "scheme")
		link := scheme + "://x.test/?a=1&q=" + url.QueryEscape(text)
		s := in(`<a href="%s">a</a>`, link, html.EscapeString(link))
		s.refused = scheme == "other" || scheme == "javascript"
		return s
	case "colour":
		colour := rapid.SampledFrom([]string{"red", "#0050a0", "rgb(0,80,160)"}).Draw(t, "colour")
		s := in(`<p style="color:%s">a</p>`, colour, colour)
		s.refused = strings.Contains(colour, "(")
		return s
	case "initial":
		return snippet{source: "{{slice FIELD 0 1}}", meant: html.EscapeString(string([]rune(text)[0])), value: text}
	}
	return drawComparison(t)
}

// drawComparison knows its result from whole cents.
func drawComparison(t *rapid.T) snippet {
	a := rapid.IntRange(-20000, 20000).Draw(t, "cents")
	b := a + rapid.IntRange(-20000, 20000).Draw(t, "difference")
	spell := func(cents int) string {
		return fmt.Sprintf(rapid.SampledFrom([]string{`%g`, `%.2f`, `%e`, `"%g"`, `"%.3f"`}).Draw(t, "spelling"), float64(cents)/100)
	}
	return snippet{
		source: fmt.Sprintf("{{lt FIELD %s}} {{le FIELD %[1]s}} {{gt FIELD %[1]s}} {{ge FIELD %[1]s}}", spell(b)),
		meant:  fmt.Sprint(a < b, a <= b, a > b, a >= b),
		value:  json.RawMessage(spell(a)),
	}
}

// tokensOf reads HTML as a browser does, with a parser that shares no code with html/template.
func tokensOf(t *rapid.T, markup string) (tokens []html.Token) {
	z := html.NewTokenizer(strings.NewReader(markup))
	for z.Next() != html.ErrorToken {
		token := z.Token()
		for i, a := range token.Attr {
			if a.Key == "href" {
				link, err := url.Parse(a.Val)
				require.NoError(t, err)
				link.RawQuery = link.Query().Encode()
				token.Attr[i].Val = link.String()
			}
		}
		tokens = append(tokens, token)
	}
	return tokens
}

func TestAnAcceptedEmailReadsAsItsAuthorMeant(t *testing.T) {
	t.Parallel()
	dir := withHTML("").write(t)
	rapid.Check(t, func(t *rapid.T) {
		var source, meant, firstRefused string
		data := map[string]any{}
		for i, s := range rapid.SliceOfN(rapid.Custom(drawSnippet), 1, 5).Draw(t, "snippets") {
			field := fmt.Sprint("f", i)
			around := rapid.SampledFrom(ownMarkup).Draw(t, "markup")
			source += strings.ReplaceAll(around, "X", strings.ReplaceAll(s.source, "FIELD", "."+field))
			meant += strings.ReplaceAll(around, "X", s.meant)
			data[field] = s.value
			if s.refused && firstRefused == "" {
				firstRefused = "." + field
			}
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.html"), []byte(source+`{{define "show"}}{{.}}{{end}}`), 0o644))
		templates, err := render.LoadTemplates(dir)
		require.NoError(t, err)
		fields, err := json.Marshal(data)
		require.NoError(t, err)
		in := reset(contract.Fields(fields))
		if firstRefused != "" {
			require.ErrorContains(t, templates.CheckRequest(in), firstRefused)
			return
		}
		require.NoError(t, templates.CheckRequest(in))
		r, err := render.NewRenderer(render.RendererConfig{From: "a@example.org", Templates: templates})
		require.NoError(t, err)
		m, err := r.Render(in)
		require.NoError(t, err)
		require.Equal(t, tokensOf(t, meant), tokensOf(t, parse(t, m.Bytes).html))
	})
}
