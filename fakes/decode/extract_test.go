package decode

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLinks(t *testing.T) {
	for _, c := range [][3]string{
		{"Go to http://127.0.0.1:80/a?t=1&copy=2. Or (https://x.test/b_-), <app://c>", "", "http://127.0.0.1:80/a?t=1&copy=2 https://x.test/b_- app://c"},
		{"shop.test/join/ab12 and/or ann@shop.test/bob", "", "shop.test/join/ab12"},
		{"[http://x.test/a](http://x.test/a) 打开http://x.test/b。谢谢", "", "http://x.test/a http://x.test/b"},
		{"„http://x.test/a“ `http://x.test/b` “http://x.test/c”を «http://x.test/d» ‘http://x.test/l’e’", "", "http://x.test/a http://x.test/b http://x.test/c http://x.test/d http://x.test/l’e"},
		{"*http://x.test/a* _http://x.test/b_ http://x.test/c_ （http://x.test/d）を http://x.test/e\u202f!", "", "http://x.test/a http://x.test/b http://x.test/c_ http://x.test/d http://x.test/e"},
		{`(see http://x.test/a_(b)). "http://x.test/?a=1\u0026b[]"`, "", "http://x.test/a_(b) http://x.test/?a=1&b[]"},
		{"", `<style>a{b:url(http://x.test/c)}</style><img src="http://x.test/i"><a href="mailto:a@x.test">a</a>` +
			`<A HREF='http://x.test/?a=1&amp;b=2'>x.test/short</A> http://x.test/plain`, "http://x.test/?a=1&b=2 http://x.test/plain"},
	} {
		require.Equal(t, strings.Fields(c[2]), Message{Text: c[0], HTML: c[1]}.Links())
	}
}

func TestCodes(t *testing.T) {
	for text, want := range map[string]string{
		"Order 10023: your code is 004211. Shop, 90210 Town":     "004211",
		"Your code for order 10023: KLMNOP":                      "KLMNOP",
		"Room 4711. 123 456 is your login code":                  "123456",
		"验证码123456请勿泄露":                                          "123456",
		"Enter 482913. Shop, San Francisco, CA 94104":            "482913",
		"Enter A7K-9PQ to go on":                                 "A7K-9PQ",
		"Use 482913 to sign in. Promo code: SAVE20":              "482913 SAVE20",
		"Use code SAVE20 for 20% off. Your login code is 482913": "482913 SAVE20",
		"Promo code: SAVE20. Shop, 90210 Town":                   "SAVE20",
		"Your code is 1234 5678":                                 "12345678",
		"Your code is 12 34 56.":                                 "123456",
		"Your code is 123\u00a0456\u00a0789":                     "123456789",
		"Your code: 4829 2026-12-27":                             "4829",
		"Use code **ABCD-EFGH**":                                 "ABCD-EFGH",
		"Your code is *KLMNOP*":                                  "KLMNOP",
		"Verification code\nIMPORTANT 482913":                    "482913",
		"Login: ann\nPassword : qTvmXkPw":                        "qTvmXkPw",
		"Your password is Required":                              "",
		"Your PIN is 2031":                                       "2031",
		"THANKS 2026-12-27 11:30 1999.00 1798370000 in 2026":     "",
		"Code: http://x.test/123456 customer1234@x.test":         "",
	} {
		codes, _ := Message{Text: text, HTML: "<p>" + text}.Codes()
		assert.Equal(t, want, strings.Join(codes, " "), text)
	}
}

func TestCodesInHTML(t *testing.T) {
	for source, want := range map[string]string{
		"<p>Your code</p><table><tr><td>4</td>\n<td>8</td><td>2</td><td>9</td><td>1</td><td><div>3</div></td></tr></table>10 minutes": "482913",
		"Your code: <span>1234</span><span>5678</span>":    "12345678",
		"<p>Your code: 4829</p><p>1600 Main Street</p>":    "4829",
		"<center>Your code: 4829</center>1600 Main Street": "4829",
	} {
		codes, _ := Message{HTML: source}.Codes()
		require.Equal(t, []string{want}, codes, source)
	}
}

func TestTheFirstActionLinkIsTheOneThatAPersonWouldFollow(t *testing.T) {
	const logo, secret = `<a href="https://x.test/?utm_source=email"><img src=l.png alt=Shop></a>`, "0f8fad5bd9cb469fa165"
	a := func(path, text string) string { return `<a href="https://x.test/` + path + `">` + text + "</a> " }
	for name, c := range map[string]struct{ text, html, want string }{
		"after a logo":          {html: logo + a("r/7", "Weiter"), want: "r/7"},
		"after a name":          {html: a("", "Shop") + a("r/7", "Weiter"), want: "r/7"},
		"only a logo":           {html: logo + "Your code is 123456"},
		"only a social profile": {html: `Your code is 123456 <a href="https://www.facebook.com/shop">Facebook</a>`},
		"only an opt-out":       {html: a("u/"+secret, "Unsubscribe")},
		"after a menu":          {html: logo + a("sale", "Sale") + a("login", "Log in") + a("r/7", "Reset your password"), want: "r/7"},
		"a token":               {html: a("login", "Log in") + a("t/"+secret, "続ける"), want: "t/" + secret},
		"a button":              {html: a("sale", "Soldes") + `<a class="btn" href="https://x.test/o/7">Voir</a>`, want: "o/7"},
		"an image as button":    {html: a("sale", "Sale") + a("c/7", `<img alt="Confirm">`), want: "c/7"},
		"a token at the root":   {html: logo + a("?token=7", "<img src=go.png>"), want: "?token=7"},
		"not the web version":   {html: a("v/"+secret, "View in browser") + a("t/"+secret, "Weiter"), want: "t/" + secret},
		"not the help page":     {html: a("help/reset-password", "Help") + a("t/"+secret, "Sign in"), want: "t/" + secret},
		"not the objection":     {html: a("reset/"+secret, "This wasn't me") + a("verify/"+secret, "Yes"), want: "verify/" + secret},
		"all are tracked":       {html: a("c/1"+secret, "<img src=l.png>") + a("c/2"+secret, "Blog") + a("c/3"+secret, "Verify email"), want: "c/3" + secret},
		"plain text":            {text: "Shop ( https://x.test/ )\n\nChoose a new password:\nhttps://x.test/r/7\n\nhttps://x.test/blog", want: "r/7"},
	} {
		got := cmp.Or(Message{Text: c.text, HTML: c.html}.ActionLinks()...)
		assert.Equal(t, c.want, strings.TrimPrefix(got, "https://x.test/"), name)
	}
}
