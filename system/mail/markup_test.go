package mail_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/mail"
)

func withHTML(markup string) files {
	return files{"reset.en.txt": textFile("s", "b"), "reset.en.html": markup, "link-schemes": "# our app\r\nMyShop://\r\n"}
}

func withValue(v string) mail.Rendering { return reset(contract.Fields(fmt.Sprintf(`{"v":%q}`, v))) }

func TestValuesReachTheHTML(t *testing.T) {
	t.Parallel()
	const link = `<a href="{{.v}}">`
	for _, c := range []struct{ markup, value, want string }{
		{link, "tel:+15550100", `<a href="tel:&#43;15550100">`},
		{link, " SMS:123?body=a b", `<a href="SMS:123?body=a%20b">`},
		{link, "webcal://shop.test/a.ics", `<a href="webcal://shop.test/a.ics">`},
		{link, `myshop://reset?t="><b>`, `<a href="myshop://reset?t=%22%3e%3cb%3e">`},
		{link + "{{.v}}", "/ZgotmplZ", `<a href="/ZgotmplZ">/ZgotmplZ`},
		{`<a href="/?next={{.v}}">`, "tel:1&2", `<a href="/?next=tel%3a1%262">`},
		{`<a href="{{"/?a"}}&t={{.v | urlquery}}">`, "a+b", `<a href="/?a&t=a%2Bb">`},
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

func TestSpoiltValuesRefuseOnlyNewMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ markup, value, cause, stored string }{
		{`<a href="{{.v}}">`, "other://reset", "link-schemes", "ZgotmplZ"},
		{`<a href="{{.v}}">`, "javascript:x", "scheme", "ZgotmplZ"},
		{`{{with .v}}<img src="{{.}}">{{end}}`, "data:image/png;base64,AA==", "scheme", "ZgotmplZ"},
		{`{{define "u"}}{{.v}}{{end}}<a href="{{template "u" .}}">`, "other:x", "scheme", "ZgotmplZ"},
		{`<p style="background:url('{{.v}}')">`, "other:x", "scheme", "ZgotmplZ"},
		{`<p style="color:{{.v}}">`, "rgb(0, 80, 160)", "CSS", "ZgotmplZ"},
		{`<img srcset="{{.v}}">`, "/a.png 1x, /b.png 1.5x", "srcset", "ZgotmplZ"},
		{`<td {{.v}}>`, "onclick", "attribute", "ZgotmplZ"},
		{`<img alt={{.v}}>`, "", "quotes", "ZgotmplZ"},
		{`<a href="{{"/?a"}}&amp;t={{ .v }}">`, "a#b", "urlquery", "t=a#b"},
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
		assert.Contains(t, content(t, r, in).HTML, c.stored, c)
	}
}

func TestSchemesThatRunCodeCannotBeAllowed(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"javascript", "JavaScript:", "vbscript", "data", "java\tscript", "*"} {
		folder := withHTML("<p>")
		folder["link-schemes"] = "myshop\n" + scheme
		_, err := mail.LoadTemplates(folder.write(t))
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
	r := files{"ticket-confirmed.en.html": "{{html .Seats}}"}.renderer(t)
	require.Equal(t, "A1, A2", content(t, r, rendering()).HTML)
}

func TestBuiltInTemplatesRenderAsIn2d12db98(t *testing.T) {
	t.Parallel()
	const text = "Zoë <b> & \"O'Hara\"\n+1\n\n<![if x]> ZgotmplZ"
	ticket := contract.EventData{Name: text, Event: text, Seats: []string{"A1", text}, Amount: "19.90", Currency: "EUR"}
	r := rendererOf(t, "")
	sum := sha256.New()
	for _, in := range []mail.Rendering{
		{Template: "ticket-confirmed", To: "bob@example.com"},
		{Template: "ticket-confirmed", To: "bob@example.com", Data: ticket},
		{Template: "ticket-confirmed", To: "+4915112345678", Data: ticket, Channel: contract.SMS},
		{Template: "offer", To: "bob@example.com", Campaign: contract.CampaignData{Headline: "H", Text: "T"}},
		{Template: "offer", To: "bob@example.com", Campaign: contract.CampaignData{Headline: text, Text: text, Name: text, Link: "https://x.test/é?a=1&b=+#c"}},
	} {
		in.DedupeKey, in.BookingID = "k", "b1"
		in.Date = time.Unix(1e9, 0).UTC()
		for _, in.Locale = range []string{"en", "vi"} {
			for _, render := range []func(mail.Rendering) (mail.Message, error){r.Render, r.RenderResend} {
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
		"reset.en.txt": textFile("{{.v}}", "{{.v}} {{slice .v 0 1}} {{range .n}}{{.}} {{end}}\u2028\x7f\f"),
		"reset.en.html": `<a href="/?v={{.v}}" title="{{.v}}">{{.v}}</a>` +
			`<script type="application/ld+json">[{{.v}}, "{{.v}}"]</script>`,
	}.renderer(t)
	request := reset(`{"v":"` + text + `","n":[1e21,1E-7,-0,0.10]}`)
	request.To = "bob@Bücher.test"
	request.Name = "Zoë \xff <&>"
	ticket := rendering()
	ticket.Data.Name = "a\xff\xe2\x82b"
	offer := mail.Rendering{
		Template: "offer", DedupeKey: "k", To: "bob@example.com",
		Campaign: contract.CampaignData{Headline: "H\xff", Text: "T\xff\u2028"},
	}
	sum := sha256.New()
	for _, in := range []mail.Rendering{request, ticket, offer} {
		in.Date = time.Unix(1e9, 0).UTC()
		for _, render := range []func(mail.Rendering) (mail.Message, error){r.Render, r.RenderResend} {
			m, err := render(in)
			require.NoError(t, err)
			sum.Write(m.Bytes)
		}
	}
	require.Equal(t, "47233bf55235f5bb57e14f6c55bced68a01a9fee3a88faf071371faf734f20cc", fmt.Sprintf("%x", sum.Sum(nil)))
}
