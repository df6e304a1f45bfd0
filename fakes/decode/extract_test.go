package decode

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLinks(t *testing.T) {
	for _, c := range [][3]string{
		{"Go to http://127.0.0.1:80/a?t=1&copy=2. Or (https://x.test/b_-), <app://c>", "", "http://127.0.0.1:80/a?t=1&copy=2 https://x.test/b_- app://c"},
		{"shop.test/join/ab12 and/or ann@shop.test/bob", "", "shop.test/join/ab12"},
		{"[http://x.test/a](http://x.test/a) 打开http://x.test/b。谢谢", "", "http://x.test/a http://x.test/b"},
		{"", `<style>a{b:url(http://x.test/c)}</style><img src="http://x.test/i"><a href="mailto:a@x.test">a</a>` +
			`<A HREF='http://x.test/?a=1&amp;b=2'>x.test/short</A> http://x.test/plain`, "http://x.test/?a=1&b=2 http://x.test/plain"},
	} {
		require.Equal(t, strings.Fields(c[2]), Message{Text: c[0], HTML: c[1]}.Links())
	}
}

func TestCodes(t *testing.T) {
	for text, want := range map[string]string{
		"Order 10023: your code is 004211. Shop, 90210 Town": "004211",
		"Your code for order 10023: KLMNOP":                  "KLMNOP",
		"Room 4711. 123 456 is your login code":              "123456",
		"验证码123456请勿泄露":                                      "123456",
		"Enter A7K-9PQ to go on":                             "A7K-9PQ",
		"Your PIN is 2031":                                   "2031",
		"THANKS 2026-12-27 11:30 1999.00 1798370000 in 2026": "",
		"Code: http://x.test/123456 customer1234@x.test":     "",
	} {
		codes, _ := Message{Text: text, HTML: "<p>" + text}.Codes()
		require.Equal(t, want, strings.Join(codes, " "), text)
	}
}
