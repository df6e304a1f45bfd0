package render_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/render"
)

// problemsOf returns the lines of the error, without the name of the folder.
func problemsOf(t *testing.T, f files) []string {
	t.Helper()
	dir := f.write(t)
	if _, err := render.LoadTemplates(dir); err != nil {
		return strings.Split(strings.ReplaceAll(err.Error(), dir+"/", ""), "\n")
	}
	return nil
}

func TestAnEncodedActionIsRefused(t *testing.T) {
	for encoded, action := range map[string]string{
		"%7B%7B.link%7D%7D": "{{.link}}", "%7b%7b.link%7d%7d": "{{.link}}", "%7B%7B%20.link%20%7D%7D": "{{ .link }}",
		"https://shop.test/?t=%7B%7B.token%20%7C%20urlquery%7D%7D": "{{.token | urlquery}}", "%7B%7B-%20%24.link%7D%7D": "{{- $.link}}",
		"https://click.test/?to=%257B%257B.link%257D%257D": "{{.link}}", "%7B%7B.link}}": "{{.link}}",
		"&#123;&#123;.link&#125;&#125;": "{{.link}}", "&#x7b;&#x7B;.link&#x7d;&#X7D;": "{{.link}}", "&lbrace;&lcub;.link&rcub;&rbrace;": "{{.link}}",
		"&amp;#123;&amp;#123;.link&amp;#125;&amp;#125;": "{{.link}}", "{&#123;.link}}": "{{.link}}",
	} {
		problems := problemsOf(t, withHTML("<p>{{.name -}}\n\n</p><a href=\""+encoded+"\">Go</a>"))
		require.Len(t, problems, 1, encoded)
		require.Contains(t, problems[0], fmt.Sprintf("reset.en.html:3: %q is percent-encoded or HTML-escaped", action))
	}
}

func TestAPlaceholderOfAnotherSystemIsRefusedInEachPart(t *testing.T) {
	for _, placeholder := range []string{
		"*|FNAME|*", "*|IF:VIP|*", "{% if name %}", "{%- endif -%}", "{%endif%}", "{# note #}", "-firstName-", "-first_name-", "-name-",
		"<%asm_group_unsubscribe_url%>", "<%= @user.name %>", "[%first_name%]", "%recipient.name%", "%unsubscribe_url%", "%ADDRESS%", "%%FirstName%%",
		"${name}", "${ user.name }", "#{name}", "%{name}", "%(name)s", "{name}", "{$name}", "{0}", "[[data:firstname]]", "[firstname,fallback=you]",
		"{!Contact.FirstName}", "{.name}",
	} {
		text := "Hi " + placeholder + ", welcome"
		problems := problemsOf(t, files{
			"a.en.txt": textFile(text, "Text"), "b.en.txt": textFile("Subject", text), "b.en.html": "<p>\n" + text + "</p>", "b.en.sms": text,
		})
		for _, place := range []string{"a.en.txt:", "b.en.txt:", "b.en.html:2:", "b.en.sms:1:"} {
			require.Regexp(t, "(?m)^"+place+`.* "\Q`+placeholder+`\E" looks like a placeholder of`, strings.Join(problems, "\n"))
		}
	}
}

func TestAPlaceholderInALinkIsRefused(t *testing.T) {
	for _, link := range []string{"*%7CUNSUB%7C*", "$%7Blink%7D", "%7B%%20url%20'reset'%20%%7D", "[unsubscribe]", "https://shop.test/reset/{token}", "-link-"} {
		require.Len(t, problemsOf(t, withHTML(`<a href="`+link+`">Go</a>`)), 1, link)
	}
	require.Len(t, problemsOf(t, withHTML(`<!--[if mso]><v:roundrect href="%7B%7B.link%7D%7D"></v:roundrect><![endif]-->`)), 1)
}

func TestOrdinaryTextIsNoPlaceholder(t *testing.T) {
	for _, page := range []string{
		`<style>@media (max-width:600px){#a{width:100%}.b{margin:0 auto}}@keyframes k{0%{opacity:0}100%{opacity:1}}*|*{top:0}` +
			`a[href$=".pdf"]{-webkit-text-size-adjust:100%;-ms-interpolation-mode:bicubic;--brand-color:#fff}u+#body a{color:inherit}p{}</style>`,
		`<table width="100%" style="width:50%;height:50%" class="col-first_name-2 -mt-2"><tr><td>10%-20%, 5%off or 7%, %20 indirim</td></tr></table>`,
		`<a href="https://shop.test/caf%C3%A9/%C3%A9tage%20un/%c3%bcber%c3%a4ll/%CE%B1lpha%20ti%E1%BA%BFng%20?q=%E2%82%ACuro%2C&amp;to=a%40b.test">a</a>`,
		`<a href="https://shop.test/a-name-b/-/x?f=%7B%22a%22%3A%7B%22b%22%3A1%7D%7D&amp;q=%7Bviewer%7D&amp;a%5Bb%5D%5Bc%5D=1&amp;p=100%25sure%25">a</a>`,
		`<p>${{.amount}}, {{.percent}}%, #{{.number}}, -{{.discount}}-, %{{.a}}% and [{{.b}}]</p>`,
		`<p>It is -really- so - name - it, [Unsubscribe], {3F2504E0-4F89}, \frac{ab}{cd}, *bold* | *more*, 1 &lt; 2, &#123; a &#125;</p>`,
		`<!-- *|MC:SUBJECT|*` + "\n" + `${old} --><!--[if !mso]><!--><p>a</p><!--<![endif]-->{{/* {% old %} */}}`,
		`<script type="application/ld+json">{"a":{"b":[["c"]]}}</script>`,
		`<p>Write {{"${HOME}"}} or {{"{{.name}}"}}</p>`,
	} {
		require.Empty(t, problemsOf(t, withHTML(page)), page)
	}
}

func TestNamedPlaceholdersAreLimited(t *testing.T) {
	require.Len(t, problemsOf(t, withHTML(strings.Repeat("*|FNAME|* ", 30))), 1)
	require.Len(t, problemsOf(t, withHTML(strings.Repeat("*|FNAME|*\n", 3))), 3, "each line needs its own fix")
	var page strings.Builder
	for i := range 30 {
		fmt.Fprintf(&page, "*|F%d|*\n", i)
	}
	problems := problemsOf(t, withHTML(page.String()))
	require.Len(t, problems, 21)
	require.Contains(t, problems[20], "reset.en.html:21: further")
}

func TestTheErrorAboutAPlaceholderNamesTwoWaysThatWork(t *testing.T) {
	folder := withHTML(`<a href="%unsubscribe_url%">*|FNAME|* {{.name}}</a>`)
	problems := problemsOf(t, folder)
	require.Len(t, problems, 2)
	require.Contains(t, problems[0], `write {{"*|FNAME|*"}}`)
	require.Contains(t, problems[1], "provider-placeholders")

	folder["provider-placeholders"] = "# Mailgun\r\n%unsubscribe_url%\r\n"
	require.Len(t, problemsOf(t, folder), 1)
	folder["reset.en.html"] = `<a href="%unsubscribe_url%">{{"*|FNAME|*"}} {{.name}}</a>`
	require.Equal(t, `<a href="%unsubscribe_url%">*|FNAME|* Ann</a>`, content(t, folder.renderer(t), reset(`{"name":"Ann"}`)).HTML)
}
