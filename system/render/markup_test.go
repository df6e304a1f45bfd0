package render_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func withHTML(markup string) files {
	return files{"reset.en.txt": textFile("s", "b"), "reset.en.html": markup, "link-schemes": "# our app\r\nMyShop://\r\n"}
}

func withValue(v string) render.Rendering { return reset(contract.Fields(fmt.Sprintf(`{"v":%q}`, v))) }

func TestValuesReachTheHTML(t *testing.T) {
	t.Parallel()
	const link = `<a href="{{.v}}">`
	for _, c := range []struct{ markup, value, want string }{
		{link, "tel:+15550100", `<a href="tel:&#43;15550100">`},
		{link, " SMS:123?body=a b", `<a href="SMS:123?body=a%20b">`},
		{link, "webcal://shop.test/a.ics", `<a href="webcal://shop.test/a.ics">`},
		{link, `myshop://reset?t="><b>`, `<a href="myshop://reset?t=%22%3e%3cb%3e">`},
		{link + "{{.v}}", "http://a/ZgotmplZ", `<a href="http://a/ZgotmplZ">http://a/ZgotmplZ`},
		{link, "#top", `<a href="#top">`},
		{`<a href="{{"https://a"}}{{if true}}{{.v}}{{end}}">`, "/b", `<a href="https://a/b">`},
		{`<a href="{{.v}}://a">`, "https", `<a href="https://a">`},
		{`<a href="http{{if .v}}s{{end}}://a">`, "1", `<a href="https://a">`},
		{`<a href="https://a/{{.v | urlquery}}">`, "b c+", `<a href="https://a/b%20c%2B">`},
		{`<a href="{{printf "https://a/?t=%s" (urlquery .v)}}">`, "b c+", `<a href="https://a/?t=b&#43;c%2B">`},
		{`<a href="{{printf "%s?t=%s" .v "b"}}">`, "https://a/b+c", `<a href="https://a/b&#43;c?t=b">`},
		{`{{$t := urlquery .v}}<a href="https://a/?t={{$t}}">`, "b", `<a href="https://a/?t=b">`},
		{`<a href="https://a/?next={{.v}}">`, "tel:1&2", `<a href="https://a/?next=tel%3a1%262">`},
		{`<a href="{{"https://a/?a"}}&t={{.v | urlquery}}">`, "a+b", `<a href="https://a/?a&t=a%2Bb">`},
		{`{{define "a"}}{{template "b" .}}{{end}}{{define "b"}}{{.v}}{{end}}<a href="{{template "a" .}}">`, "tel:1", `<a href="tel:1">`},
		{`{{.v | html}} {{$x := html .v}}{{$x}}`, "<\n", "&lt;<br>\n &lt;<br>\n"},
		{`<script type="application/ld+json">"{{js .v}}"</script>`, "O'Hara", `<script type="application/ld+json">"O\u0027Hara"</script>`},
		{`<{{.v}}> {{.v}}`, "![if x]", `&lt;![if x]> ![if x]`},
	} {
		r := withHTML(c.markup).renderer(t)
		assert.NoError(t, r.Templates().CheckRequest(withValue(c.value)), c)
		assert.Equal(t, c.want, content(t, r, withValue(c.value)).HTML, c)
	}
}

func TestSpoiltValuesRefuseNewMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ markup, value, cause, stored string }{
		{`<a href="{{.v}}">`, "other://reset", "link-schemes", ""},
		{`<a href="{{.v}}">`, "javascript:x", "scheme", ""},
		{`{{with .v}}<img src="{{.}}">{{end}}`, "data:image/png;base64,AA==", "scheme", ""},
		{`{{define "u"}}{{.v}}{{end}}<a href="{{template "u" .}}">`, "other:x", "scheme", ""},
		{`<p style="background:url('{{.v}}')">`, "other:x", "scheme", ""},
		{`<a href="{{.v}}">`, "www.shop.test/a", "no scheme", "www.shop.test/a"},
		{`<a href='{{if false}}https://a{{else}}{{.v}}{{end}}'>`, "/a?b=c:d", "no scheme", "/a"},
		{`<a href="{{.v}}">`, "", "no scheme", `href=""`},
		{`<p style="color:{{.v}}">`, "rgb(0, 80, 160)", "CSS", "ZgotmplZ"},
		{`<img srcset="{{.v}}">`, "/a.png 1x, /b.png 1.5x", "srcset", "ZgotmplZ"},
		{`<td {{.v}}>`, "onclick", "attribute", "ZgotmplZ"},
		{`<img alt={{.v}}>`, "", "quotes", "ZgotmplZ"},
		{`<a href="{{"https://a/?a"}}&amp;t={{ .v }}">`, "a#b", "urlquery", "t=a#b"},
		{`<{{.v}}>a</{{.v}}>`, "h1", "tag", "&lt;h1>"},
	} {
		folder := withHTML(c.markup)
		folder["news.en.txt"] = textFile("s", "{{.Unsubscribe}}")
		folder["news.en.html"] = c.markup + "{{.Unsubscribe}}"
		r := folder.renderer(t)
		in := withValue(c.value)
		refusal := `\.en\.html:1:\d+: \{\{.*\.v\}\} .*` + c.cause
		assert.Regexp(t, refusal, r.Templates().CheckRequest(in), c)
		assert.Regexp(t, refusal, r.Templates().CheckCampaign("news", contract.CampaignData{Fields: in.Fields}), c)
		stored, err := r.Content(in)
		assert.Equal(t, c.stored == "", err != nil, c) // with a dead link, it is not sent
		assert.Contains(t, stored.HTML, c.stored, c)
	}
}

func TestAValueThatWouldSpoilAQueryIsRefused(t *testing.T) {
	t.Parallel()
	for _, markup := range []string{
		`<a href="{{printf "https://shop.test/?t=%s" .v}}">`,
		`<a href="{{.v | printf "%s?a=1&t=%v" "https://shop.test/"}}">`,
		`<a href="{{print "https://shop.test/?t=" .v}}">`,
		`{{$t := urlquery .v}}<a href="https://shop.test/?t={{$t}}">`,
	} {
		templates := withHTML(markup).renderer(t).Templates()
		assert.NoError(t, templates.CheckRequest(withValue("ab")), markup)
		assert.Regexp(t, `reset\.en\.html:1:.*urlquery`, templates.CheckRequest(withValue("a+b")), markup)
	}
}

func TestASpaceInThePathOfAPlainTextLink(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("s", "https://a/{{urlquery .v}}?q={{urlquery .v}}")}.renderer(t)
	require.Equal(t, "https://a/b%20c?q=b+c", content(t, r, withValue("b c")).Text)
}

func TestAFixedLinkWithoutASchemeStopsTheStart(t *testing.T) {
	t.Parallel()
	for _, link := range []string{`"www.shop.test/a"`, `'/reset?t={{.v}}'`, `shop.test`, `"//shop.test"`, `"www.{{.v}}.test"`} {
		_, err := render.LoadTemplates(withHTML("<p>\n<A class=b\nHREF=" + link + ">").write(t))
		assert.Regexp(t, `reset\.en\.html:3: the link .* has no scheme`, err, link)
	}
}

func TestSchemesThatRunCodeCannotBeAllowed(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"javascript", "JavaScript:", "vbscript", "data", "java\tscript", "*"} {
		folder := withHTML("<p>")
		folder["link-schemes"] = "myshop\n" + scheme
		_, err := render.LoadTemplates(folder.write(t))
		assert.ErrorContains(t, err, "link-schemes:2:", scheme)
	}
}

// ownMarkup is as email editors and Word write it. Each X stands for some content.
var ownMarkup = []string{
	`<![if !mso]>X<![endif]>`,
	`<?xml version="1.0" encoding="UTF-8"?>X`,
	`<?xml:namespace prefix = o ns = "urn:schemas-microsoft-com:office:office" /><o:p>X</o:p>`,
	`<![CDATA[ a ]]>X`,
	`<!doctype html>X`,
	`<!--[if !mso]><!-->X<!--<![endif]-->`,
	`<!--[if !mso]><!---->X<!-- <![endif]-->`,
	"<!--[if !mso]>\n<!-- others -->X<!--\n<![endif]-->",
	`<!--[if !supportLists]-->X<!--[endif]-->`,
	"<!--[IF (gte mso 9)|\n(IE)]><table><![ENDIF]-->X",
	`<!-- [if mso]><table><![endif]-->X`,
	`<!--[if mso]><table><![endif] -->X`,
	`<style><!--[if mso]>p{margin:0}<![endif]--></style>X`,
	`<p title="<![endif]-->">X</p>`,
	`<!-->X`,
}

func TestOwnMarkupIsUnchanged(t *testing.T) {
	t.Parallel()
	for _, markup := range append([]string{`<!--[if gte mso X]><td>X</td><![endif]-->`}, ownMarkup...) {
		r := withHTML(strings.ReplaceAll(markup, "X", "{{.v}}") + "<!-- a note -->").renderer(t)
		assert.Equal(t, strings.ReplaceAll(markup, "X", "&lt;![endif]--&gt;"), content(t, r, withValue("<![endif]-->")).HTML)
	}
}

func TestTicketMayEscapeItsSeats(t *testing.T) {
	t.Parallel()
	r := files{"ticket-confirmed.en.txt": textFile("s", "b"), "ticket-confirmed.en.html": "{{html .Seats}}"}.renderer(t)
	require.Equal(t, "A1, A2", content(t, r, rendering()).HTML)
}

func TestBuiltInTemplatesRenderAsIn2d12db98(t *testing.T) {
	t.Parallel()
	const text = "Zoë <b> & \"O'Hara\"\n+1\n\n<![if x]> ZgotmplZ"
	ticket := contract.EventData{Name: text, Event: text, Seats: []string{"A1", text}, Amount: "19.90", Currency: "EUR"}
	r := rendererOf(t, "")
	sum := sha256.New()
	for _, in := range []render.Rendering{
		{Template: "ticket-confirmed", To: "bob@example.com"},
		{Template: "ticket-confirmed", To: "bob@example.com", Data: ticket},
		{Template: "ticket-confirmed", To: "+4915112345678", Data: ticket, Channel: contract.SMS},
		{Template: "offer", To: "bob@example.com", Campaign: contract.CampaignData{Headline: "H", Text: "T"}},
		{Template: "offer", To: "bob@example.com", Campaign: contract.CampaignData{Headline: text, Text: text, Name: text, Link: "https://x.test/é?a=1&b=+#c"}},
	} {
		in.DedupeKey, in.BookingID = "k", "b1"
		in.Date = time.Unix(1e9, 0).UTC()
		for _, in.Locale = range []string{"en", "vi"} {
			for _, render := range []func(render.Rendering) (provider.Message, error){r.Render, r.RenderResend} {
				m, err := render(in)
				require.NoError(t, err)
				sum.Write(m.Bytes)
			}
		}
	}
	require.Equal(t, "017063d1b785106fefc2509cd4801ac0dfe5dddf990401456e2d7fc1b3c67c81", fmt.Sprintf("%x", sum.Sum(nil)))
}

// After a crash, a build of another Go may render an email again, and Resend refuses a repeated key with another body.
// The expected value is that of 90a51c68, built with Go 1.26.
func TestEmailsAreTheSameWithEachGo(t *testing.T) {
	t.Parallel()
	const text = `é <b>&'\"\\\/ \u2028\u2029\u0085\ufeff \b\f\r\n\t\u0001\u007f \ud83d\ude00\ud800 \ufffd`
	r := files{
		"reset.en.txt":          textFile("{{.v}}", "{{.v}} {{slice .v 0 1}} {{range .n}}{{.}} {{end}}\u2028\x7f\f"),
		"provider-placeholders": "/?v=", // lets the link without a scheme pass, with which the expected value was made
		"reset.en.html": `<a href="/?v={{.v}}" title="{{.v}}">{{.v}}</a>` +
			`<script type="application/ld+json">[{{.v}}, "{{.v}}"]</script>`,
	}.renderer(t)
	request := reset(`{"v":"` + text + `","n":[1e21,1E-7,-0,0.10]}`)
	request.To = "bob@Bücher.test"
	request.Name = "Zoë \xff <&>"
	ticket := rendering()
	ticket.Data.Name = "a\xff\xe2\x82b"
	offer := render.Rendering{
		Template: "offer", DedupeKey: "k", To: "bob@example.com",
		Campaign: contract.CampaignData{Headline: "H\xff", Text: "T\xff\u2028"},
	}
	sum := sha256.New()
	for _, in := range []render.Rendering{request, ticket, offer} {
		in.Date = time.Unix(1e9, 0).UTC()
		for _, render := range []func(render.Rendering) (provider.Message, error){r.Render, r.RenderResend} {
			m, err := render(in)
			require.NoError(t, err)
			sum.Write(m.Bytes)
		}
	}
	require.Equal(t, "47233bf55235f5bb57e14f6c55bced68a01a9fee3a88faf071371faf734f20cc", fmt.Sprintf("%x", sum.Sum(nil)))
}
