package content

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"

	"mailproof/fakes/decode"
)

const (
	asText = "Content-Type: text/plain; charset=utf-8\n\n"
	asHTML = "Content-Type: text/html; charset=utf-8\n\n"
)

func read(raw string) *Email { return Of(decode.Email([]byte(raw))) }

func TestHTMLThatIsShownAsTextIsAFlaw(t *testing.T) {
	for _, raw := range []string{
		asText + "<!DOCTYPE html><title>Hi</title>", asText + "<p>Thank you</p>\n", asText + "Hi,<br>thanks<br/>Ann",
		asText + `Click <a href="https://x.test/">here</a>.`, "\n<h1>Hi</h1> Order <b>1</b> is paid.",
		asHTML + "<div>&lt;p&gt;Thank &lt;b&gt;you&lt;/b&gt;&lt;/p&gt;</div>",
	} {
		require.NotEmpty(t, read(raw).Flaws.Markup, raw)
	}
}

func TestTemplateSyntaxIsAFlaw(t *testing.T) {
	for _, raw := range []string{
		asText + "Hi {{ user.name }},", asText + "Hi {{.Name}}", asText + "{% if paid %}Thanks", asText + "Hi <%= name %>", asText + "Hi ${name}",
		asText + "Hi #{name}", asText + "Hallo %{name}", asText + "Hi {name},", asText + "Order {0}", asText + "Hi %(name)s", asText + "Hi %s, thanks",
		asText + "Hi %!s(MISSING)", asText + "Hi [object Object]", asText + "{{名前}}様",
		asText + "こんにちは{name}様", asText + "Hallo {Vorname}", asText + "Привет, {имя}!", asText + "https://x.test/?token={token}",
		"Subject: Order {{id}}\n\nHi", asHTML + `<a href="https://x.test/%7B%7Btoken%7D%7D">Go</a>`, asHTML + `<a href="{{ url }}">Go</a>`,
		asHTML + `<a href="%7B%7B.link%7D%7D">Go</a>`, asHTML + `<a href="{{.link}}">Go</a>`, asHTML + `<a href="%7b%7b-%20$.Link%20-%7d%7d">Go</a>`,
		asHTML + `<a href="https://x.test/?t=%7B%7B.token%20%7C%20urlquery%7D%7D">Go</a>`, asText + "https://x.test/?t=%7B%7Burlquery+.token%7D%7D",
		asHTML + `<a href="&#123;&#123;.link&#125;&#125;">Go</a>`, asText + "https://click.test/?to=%257B%257B.link%257D%257D",
	} {
		require.NotEmpty(t, read(raw).Flaws.Template, raw)
	}
}

func TestUTF8ReadAsLatin1IsAFlaw(t *testing.T) {
	for _, text := range []string{"Grüße", "Merci à vous", "Dziękujemy", "Спасибо", "ご注文", "شكرا", "It’s paid", "5 €", "£5", "Thanks 🎉", "MÜLLER"} {
		twice, err := charmap.ISO8859_1.NewDecoder().String(text)
		require.NoError(t, err)
		require.NotEmpty(t, read(asText+twice).Flaws.Garbled, twice)
		require.NotEmpty(t, read("Content-Type: text/html; charset=iso-8859-1\n\n"+text).Flaws.Garbled, text)
		require.Zero(t, read(asText+text).Flaws, text)
	}
	require.Equal(t, "M\uFFFDller", read(asText+"Herr M\uFFFDller").Flaws.Garbled)
}

func TestCorrectEmailsHaveNoFlaw(t *testing.T) {
	for _, raw := range []string{
		asText + "Ann <a@x.test>, <b@x.test> wrote <https://x.test/a>: 1 < 2 > 0, and <b>this</b> is bold",
		asText + "Use `{{ name }}` or\n```\n<p>a</p><p>b</p>\n```", asHTML + "Use <code>${HOME}</code>",
		asHTML + "<style>@media x{a{color:red}}</style><!-- {{ note }} --><p>Ann wrote: &lt;b&gt;hi&lt;/b&gt;</p>",
		"Content-Type: multipart/alternative; boundary=b\n\n--b\n\n<p>Hi</p>\n--b\n" + asHTML + "<p>Hi</p>\n--b--\n",
		"Content-Type: multipart/alternative; boundary=b\n\n--b\n\nPut {{ a }}\n--b\n" + asHTML + "Put <code>{{ a }}</code>\n--b--\n",
		asText + `GET /users/{id} gives {"a":{"b":1}}; 20% off, %20 indirim, 5 %d'acompte, https://x.test/%s%d0`,
		asHTML + `<a href="https://x.test/?filter=%7B%22a%22%3A%7B%22b%22%3A1.5%7D%7D">Go</a>`,
		asText + "{{{ pm:unsubscribe }}} {{amazonSESUnsubscribeUrl}} {{{RESEND_UNSUBSCRIBE_URL}}} %recipient.name% *|UNSUB|* <%asm_group_unsubscribe_url%>",
		asHTML + `<a href="{{unsubscribe}}">Stop</a>`, "X-MC-MergeVars: {}\n\nHi {{name}}", "X-Mailproof-Template: a\n\n" + `{"body":"<p>{{a}}</p><p>b</p>"}`,
		asText + "„Viel Spaß“, «\u00a0Commande confirmée, expédié\u00a0», “IRMÃ”, NÃO, Âge, ÉTÉ\u00a0!, Úžasné, ĐÃ\u00a0GỬI, voilà…», Það",
	} {
		require.Zero(t, read(raw).Flaws, raw)
	}
}

func TestAnImageWithoutItsPartIsAFlaw(t *testing.T) {
	withLogo := func(page string) string {
		return "Content-Type: multipart/related; boundary=b\n\n--b\n" + asHTML + page + "\n--b\nContent-Type: image/gif\nContent-ID: <Logo@x>\n\nGIF\n--b--\n"
	}
	for page, want := range map[string]string{
		`<img src="cid:code">`: "cid:code", `<td background=cid:a>`: "cid:a", `<p style="background:url('cid:b')">`: "cid:b",
		`<img src="cid:logo%40x">`: "", `<p>(cid:12)</p><!-- <img src="cid:old"> --><img src="https://x.test/?id=cid:1">`: "",
	} {
		require.Equal(t, want, read(withLogo(page)).Flaws.Picture, page)
	}
}

func TestPunctuationThatTouchesALinkIsNoted(t *testing.T) {
	for text, want := range map[string]string{
		"Open https://x.test/a.": "https://x.test/a.", "At https://x.test/a, or call": "https://x.test/a,",
		"Open https://x.test/a .": "", "Open <https://x.test/a>.": "", "https://x.test/a and https://x.test/a.pdf": "",
	} {
		require.Equal(t, want, read(asText+text).Flaws.TouchedLink, text)
	}
}
