package render_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLineBreaksBecomeTagsOnlyInText(t *testing.T) {
	t.Parallel()
	const fields = `{"link":" https://x.test/?a=1&t=abc\r\n","path":"/a\n","token":"a&b\n","blanks":" \thttps://x.test/a b ","note":"a<b\nc","notes":["a&\nb","c"]}`
	for markup, want := range map[string]string{
		`<a href="{{.link}}">`:                                        `<a href="https://x.test/?a=1&amp;t=abc">`,
		`<a href="{{printf "%s#top" .link}}">`:                        `<a href="https://x.test/?a=1&amp;t=abc#top">`,
		`<img src="https://x.test{{.path}}?t={{.token}}">`:            `<img src="https://x.test/a?t=a%26b">`,
		`<a href="mailto:?body={{.note}}">`:                           `<a href="mailto:?body=a%3cb%0ac">`,
		`<a href="https://x.test/?t={{urlquery .note}}">`:             `<a href="https://x.test/?t=a%3Cb%0Ac">`,
		`<title>{{.note}}</title><img alt="{{.note}}">`:               "<title>a&lt;b\nc</title><img alt=\"a&lt;b\nc\">",
		`<script type="application/ld+json">{{.note}}</script>`:       `<script type="application/ld+json">"a\u003cb\nc"</script>`,
		`<a href="{{.blanks}}">`:                                      `<a href="https://x.test/a%20b">`,
		`<PRE class="log">{{.note}}</PRE>{{.note}}`:                   `<PRE class="log">a&lt;b<br>c</PRE>a&lt;b<br>c`,
		`<p style="white-space: pre-wrap">{{.note}}</p>`:              `<p style="white-space: pre-wrap">a&lt;b<br>c</p>`,
		`{{join .notes}}`:                                             "a&amp;<br>\nb, c",
		`{{if not .note}}{{else}}{{range .notes}}{{.}}{{end}}{{end}}`: "a&amp;<br>\nbc",

		`{{define "n"}}{{.note}}{{end}}{{template "n" .}}<a href="https://x.test?{{template "n" .}}">`: "a&lt;b<br>\nc<a href=\"https://x.test?a%3cb%0ac\">",
	} {
		r := files{"reset.en.txt": textFile("s", "<{{.link}}>{{.path}}{{.blanks}}{{.token}}{{.note}}{{join .notes}}"), "reset.en.html": markup}.renderer(t)
		got := content(t, r, reset(fields))
		assert.Equal(t, want, got.HTML, markup)
		assert.Contains(t, got.Text, "<https://x.test/?a=1&t=abc>")
	}
}
