package render_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"mailproof/system/contract"
	"mailproof/system/render"
)

const callLayout = `{{template "layout" .}}`

func define(name, text string) string { return `{{define "` + name + `"}}` + text + "{{end}}" }

func (f files) and(more files) files {
	all := maps.Clone(f)
	maps.Copy(all, more)
	return all
}

// withLayout has the layout on line 2 of its file, further on than the template's file is long.
func withLayout(layout string) files {
	return withHTML(callLayout).and(files{"_layout.html": "{{/*" + strings.Repeat(" ", 200) + "*/}}\n" + define("layout", layout)})
}

func TestSharedFilesServeEachKindAndLocale(t *testing.T) {
	t.Parallel()
	folder := files{
		"_layout.html": define("layout", `<h1>{{block "title" .}}Shop{{end}}</h1>{{block "content" .}}{{end}}{{template "bye" .}}`),
		"_plain.html":  define("plain", `{{block "content" .}}{{end}}`),
		"_words.html":  define("bye", "<p>Bye {{.v}}</p>"), "_words.pt.html": define("bye", "<p>Adeus</p>"), "_words.pt_BR.html": define("bye", "<p>Tchau</p>"),
		"_words.txt": define("bye", "Bye {{.v}}"), "_words.pt.txt": define("bye", "Adeus"), "_words.sms": define("bye", "CU"),
		"reset.en.sms": `{{template "bye"}}`,
	}
	for _, locale := range []string{"en", "pt-PT", "pt-BR"} {
		folder["reset."+locale+".txt"] = textFile("s", `{{template "bye" .}}`)
		folder["reset."+locale+".html"] = callLayout + define("content", locale)
	}
	folder["reset.en.html"] += define("title", "Reset")
	r := folder.renderer(t)
	require.Equal(t, []string{"offer", "reset", "ticket-confirmed"}, r.Templates().Names())
	require.Equal(t, []string{"v"}, r.Templates().Fields("reset"))
	in := withValue("<A>")
	for locale, want := range map[string]render.Content{
		"en":    {Subject: "s", Text: "Bye <A>", HTML: "<h1>Reset</h1>en<p>Bye &lt;A&gt;</p>"},
		"pt-PT": {Subject: "s", Text: "Adeus", HTML: "<h1>Shop</h1>pt-PT<p>Adeus</p>"},
		"pt-BR": {Subject: "s", Text: "Adeus", HTML: "<h1>Shop</h1>pt-BR<p>Tchau</p>"},
	} {
		in.Locale = locale
		assert.Equal(t, want, content(t, r, in))
	}
	in.Channel = contract.SMS
	assert.Equal(t, "CU", content(t, r, in).Text)
}

func TestASharedPartRendersAsAnOwnOne(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ markup, value string }{
		{`<a href="https://a/{{.v | urlquery}}">`, "b c"},
		{`<pre>{{.v}}</pre>`, "a\nb"},
		{`{{if .v}}yes{{else}}no{{end}}`, "0.00"},
		{`{{with $n := .v}}yes{{else}}{{$n}}{{end}}`, "0"},
		{`<!--[if mso]>{{.v}}<![endif]--><!-- note -->`, "-->"},
		{`{{if eq .v 1234567890123456789}}same{{end}}`, "1234567890123456789"},
	} {
		want := content(t, withHTML(c.markup).renderer(t), withValue(c.value))
		assert.Equal(t, want, content(t, withLayout(c.markup).renderer(t), withValue(c.value)), c)
	}
	r := files{"reset.en.txt": textFile("s", callLayout), "_a.txt": strings.Repeat("\n", 200) + define("layout", "https://a/{{urlquery .v}}")}.renderer(t)
	assert.Equal(t, "https://a/b%20c", content(t, r, withValue("b c")).Text)
}

func TestARefusedValueNamesTheSharedFileWithoutItsFolder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ markup, value, want string }{
		{`{{.v}}{{.code}}`, "a", `the field "code" is missing`},
		{`<a href="{{.v}}">`, "www.shop.test", `{{.v}} in {{template "layout" .}} begins a link`},
		{`<a href="{{template "url" .}}">{{end}}{{define "url"}}{{.v}}`, "other:x", "scheme is not allowed"},
		{`<a href="{{"https://a/?a"}}&t={{.v}}">`, "a#b", "urlquery"},
		{`{{if .v}}won{{end}}`, "no", "neither true nor false"},
	} {
		err := withLayout(c.markup).renderer(t).Templates().CheckRequest(withValue(c.value))
		assert.Regexp(t, `^_layout\.html:2:`, err, c)
		assert.ErrorContains(t, err, c.want)
	}
}

func TestMistakesAboutSharedFilesAreFoundAtTheStart(t *testing.T) {
	t.Parallel()
	layout := define("layout", "<p>")
	caller := withHTML(callLayout)
	ticket := files{"ticket-confirmed.en.txt": textFile("s", "b"), "ticket-confirmed.en.html": callLayout}
	for _, c := range []struct {
		folder files
		want   string
	}{
		{caller.and(files{"layout.html": layout}), `^layout.html: the name must be .* _layout.html`},
		{caller.and(files{"layout.en.html": layout}), `^layout.en.html:1: shows nothing.* begin its name with _`},
		{caller.and(files{"layout.tmpl": layout}), `^reset.en.html:1:\d+: .* no {{define "layout"}}.* _layout.html`},
		{caller.and(files{"partials/_layout.html": layout}), `not in a subfolder`},
		{caller.and(files{"_layout.html": "\n<html>"}), `^_layout.html:2: a shared file has only definitions`},
		{caller.and(files{"_layout.html": ""}), `no shared file has it`},
		{caller.and(files{"_layout.de.html": layout}), `that of _layout.de.html is for another locale`},
		{caller.and(files{"_layout.txt": layout}), `that of _layout.txt .* shared .html file`},
		{caller.and(files{"_a.html": layout, "_b.html": layout}), `^_b.html:1:\d+: "layout" is also defined at _a.html:1`},
		{withHTML("<p>").and(files{"_a.txt": define("resend-note", "Again")}), `^_a.txt:1:\d+: each template defines its own "resend-note"`},
		{files{"_layout.html": layout}, `has no file with a name such as`},
		{withLayout(`{{.v`), `^_layout.html:2: `},
		{withLayout(`*|FNAME|*`), `^_layout.html:2: .*Mailchimp`},
		{withLayout(`<a href="shop.test">`), `^_layout.html:2: the link .* has no scheme`},
		{withLayout(`<a href="`), `^reset.en.html:1: the file ends inside .* _layout.html`},
		{withLayout(`{{template "content" .}}`), `^_layout.html:2:\d+: reset.en.html has no {{define "content"}}`},
		{withLayout(`{{.v}}`).and(files{"reset.en.html": `{{template "layout"}}`}), `gets no fields`},
		{withLayout(`{{block "content" .}}{{end}}`).and(files{"reset.en.html": callLayout + define("contnet", "a")}), `^reset.en.html:1:\d+: nothing calls "contnet"`},
		{withLayout(`{{template "content" .}}`).and(files{"reset.en.html": callLayout + define("content", callLayout)}), `never end: content calls layout calls content`},
		{withLayout(`{{.Unsubscribe}}`), `^reset.en.txt: must show .* because of _layout.html:2`},
		{withLayout(`{{.code}}`).and(ticket), `^_layout.html:2:\d+: a ticket has no field code`},
	} {
		assert.Regexp(t, c.want, strings.Join(problemsOf(t, c.folder), "\n"))
	}
}

func TestASharedDefinitionMayCallItselfForAPartOfItsData(t *testing.T) {
	t.Parallel()
	r := withLayout(`{{.v}}{{range .below}}` + callLayout + `{{end}}`).renderer(t)
	require.Equal(t, "ab", content(t, r, reset(`{"v":"a","below":[{"v":"b","below":[]}]}`)).HTML)
}

func TestSharedFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	layout := define("layout", "Grüße\r\n<img\r\nsrc='logo.gif'>") + "\r\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(layout)
	require.NoError(t, err)
	for name, saved := range map[string]string{"_Layout.HTM": "\ufeff" + layout, "_layout.EN.html": utf16} {
		r := withHTML(callLayout).and(files{name: saved, "logo.gif": "GIF89a", "._layout.html": "\x00", "_layout.html~": "{{"}).renderer(t)
		assert.Equal(t, "Grüße\n<img\nsrc='data:image/gif;base64,R0lGODlh'>", content(t, r, reset("")).HTML, name)
	}
}
