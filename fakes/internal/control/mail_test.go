package control

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

func TestEachPictureReplacesItsOwnURL(t *testing.T) {
	var all []decode.Attachment
	for i, id := range []string{"logo", "logo-footer", "a+b==@x", "my logo (1).png", "a&b", "ann's", "c%40d", "=?utf-8?q?=3Cgr=C3=BCn=3E?="} {
		all = append(all, decode.Attachment{ID: id, Type: "image/png", Data: []byte{0, 0, byte(i)}})
	}
	for html, want := range map[string]string{
		`<img src="cid:logo"><img src='cid:logo-footer'>`:                  `<img src="@A"><img src='@B'>`,
		`<img src=CID:Logo alt=x> cid:logo`:                                `<img src=@A alt=x> cid:logo`,
		`<img src="cid:a+b%3D%3D%40x">`:                                    `<img src="@C">`,
		`<img src="cid:my logo (1).png">`:                                  `<img src="@D">`,
		`<img src="cid:a&amp;b">`:                                          `<img src="@E">`,
		`<p style="a:url(cid:logo); b:url(&quot;cid:a&amp;b&quot;)">`:      `<p style="a:url(@A); b:url(&quot;@E&quot;)">`,
		`<style>p{a:url( "cid:ann's" )}</style>`:                           `<style>p{a:url( "@F" )}</style>`,
		`<img srcset="cid:logo 1x, cid:c@d 2x" src="cid:grün">`:            `<img srcset="@A 1x, @G 2x" src="@H">`,
		`src="cid:foo" <img alt="url(cid:foo)"><!-- <img src=cid:foo> -->`: `src="cid:foo" <img alt="url(cid:foo)"><!-- <img src=cid:foo> -->`,
	} {
		got, problem := forFrame(decode.Message{HTML: html, Attachments: all})
		require.Equal(t, strings.ReplaceAll(want, "@", "data:image/png;base64,AAA"), got)
		require.Empty(t, problem)
	}
	got, problem := forFrame(decode.Message{HTML: `<img src="cid:logo2">`, Attachments: all})
	require.Equal(t, `<img src="cid:logo2">`, got)
	require.Contains(t, problem, "cid:logo2")
}

func TestTheHTMLOpensNoConnection(t *testing.T) {
	got, _ := forFrame(decode.Message{HTML: `<LINK rel=preconnect href=//127.0.0.1:1><iframe/src=//127.0.0.1:1>`})
	require.NotRegexp(t, `(?i)<(link|iframe)`, got)
}

func TestLinksOpenInANewTabAndCarryNoScript(t *testing.T) {
	const blank, self = ` target="_blank" rel="noopener noreferrer">`, ` target="_self" rel="noopener noreferrer">`
	for html, want := range map[string]string{
		`<A HREF='/r?a=1&amp;b=2&copy=3' Target=_top rel=opener>x</A>`: `<a href="/r?a=1&amp;b=2&amp;copy=3"` + blank + `x</A>`,
		`<area href=myapp://open>`:                                     `<area href="myapp://open"` + blank,
		`<noscript><a href=/r></noscript>`:                             `<noscript><a href="/r"` + blank + `</noscript>`,
		`<a href="#end">`:                                              `<a href="#end"` + self,
		"<a href=' Java\tScript:alert(1)'>":                            `<a` + self,
		`<a href="&#100;ata:text/html,x">`:                             `<a` + self,
		`<!--[if mso]><a href=x><![endif]--><P>&x <b`:                  `<!--[if mso]><a href=x><![endif]--><P>&x <b`,
	} {
		got, _ := forFrame(decode.Message{HTML: html})
		require.Equal(t, want, got)
	}
}

func TestRemoteImagesLoadOnlyOnRequest(t *testing.T) {
	f := start(t)
	f.mails[1] = []byte("Content-Type: text/html\r\n\r\nhi")
	images := func(query string) []string {
		resp, err := f.Client().Get(f.URL + "/mails/1/html" + query)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		_, sources, _ := strings.Cut(resp.Header.Get("Content-Security-Policy"), "img-src")
		return strings.Fields(sources)
	}
	require.Equal(t, []string{
		"data:", "http://localhost:*", "http://*.localhost:*", "http://127.0.0.1:*",
		"https://localhost:*", "https://*.localhost:*", "https://127.0.0.1:*",
	}, images(""))
	require.Equal(t, []string{"data:", "http:", "https:"}, images("?images=all"))
}

func TestAnInvitationAndAnAttachedEmailCanBeRead(t *testing.T) {
	f := start(t)
	f.mails[1] = []byte("Reply-To: =?koi8-r?q?=E4=C1?= <a@x.test>\nX-Mailer: m\nContent-Type: multipart/mixed; boundary=b\n\n" +
		"--b\nContent-Type: text/calendar; charset=latin1\n\nSUMMARY:K\xf6ln\n" +
		"--b\nContent-Type: message/rfc822\n\nSubject: =?utf-8?q?caf=C3=A9?=\n\ninner\n--b--\n")
	var v view
	f.get("/mails/1", &v)
	require.Equal(t, [][2]string{{"Reply-To", "Да <a@x.test>"}}, v.Headers)
	require.Contains(t, v.OtherHeaders, [2]string{"X-Mailer", "m"})
	require.Equal(t, "SUMMARY:Köln", v.Attachments[0].Text)
	require.Equal(t, "Subject: café\n\ninner", v.Attachments[1].Text)
	require.Equal(t, "SUMMARY:K\xf6ln", f.do("GET", "/mails/1/attachments/0", "", 200))
}
