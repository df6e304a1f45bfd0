package inbox

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
	"mailproof/fakes/ledger"
)

func TestOpenChoosesTheLinkAndTheCode(t *testing.T) {
	const plain, page = "Subject: Hi\n\n", "Content-Type: text/html\n\n"
	const token = "0f8fad5b-d9cb-469f-a165-70867728950"
	// § differs between customers.
	for name, c := range map[string]struct{ mail, link, code string }{
		"the own link, not the shared one": {mail: plain + "Log in at https://a.test/login or https://a.test/t/§", link: "https://a.test/t/1"},
		"not the web version":              {mail: plain + "View https://a.test/v/§\nConfirm: https://a.test/t/§", link: "https://a.test/t/1"},
		"never an unsubscribe link":        {mail: plain + "https://a.test/unsubscribe/§\nTo opt out: https://a.test/u/§"},
		"nor the one of the header":        {mail: "List-Unsubscribe: <https://a.test/u/§>\n\nhttps://a.test/u/§ https://a.test/t/§", link: "https://a.test/t/1"},
		"a page with a logo and a pixel": {link: "https://a.test/t?a=b&c=1", mail: page + `<a href="https://a.test/"><img src="https://a.test/logo.png"></a>
			<img src="https://a.test/p/§.gif"><a href="https://a.test/u/§">Unsubscribe</a> <a href="https://a.test/t?a=b&amp;c=§">Go</a>`},
		"the link after a long unsubscribe link": {link: "https://a.test/t/" + token + "1", mail: plain +
			"Mute: https://a.test/unsubscribe/" + token + token + "§\nRead the answer: https://a.test/t/" + token + "§\nhttps://a.test/"},
		"the own token, not the own address": {mail: plain + "Log in: https://a.test/login?user=§ oder https://a.test/t/" + token + "§", link: "https://a.test/t/" + token + "1"},
		"not a token that all get":           {mail: plain + "https://a.test/?c=" + token + "&u=§ https://a.test/t/" + token + "§", link: "https://a.test/t/" + token + "1"},
		"words of an earlier sentence":       {mail: plain + "You can cancel at any time. Your ticket:\n\nhttps://a.test/t/§ https://a.test/", link: "https://a.test/t/1"},
		"an anchor in another language":      {mail: page + `<a href='https://a.test/u/§'><b>Abmelden</b></a> <a href=https://a.test/t/§>Weiter</a>`, link: "https://a.test/t/1"},
		"the code, not the order's number":   {mail: plain + "Order 10000§ from 2026. Your code is 73519§", code: "735191"},
		"too long for a variable":            {mail: plain + "https://a.test/" + strings.Repeat("x", longestValue)},
	} {
		t.Run(name, func(t *testing.T) {
			var b Inbox
			for n := range int64(3) {
				b.Add(ledger.Attempt{ID: n, Recipient: fmt.Sprint(n, "@a.test")}, []byte(strings.ReplaceAll(c.mail, "§", fmt.Sprint(n))))
			}
			link, code := b.Choose(1)
			require.Equal(t, [2]string{c.link, c.code}, [2]string{link, code})
		})
	}
}

func TestSpoilingChangesOnlyTheSecret(t *testing.T) {
	// § differs between customers.
	for name, c := range map[string]struct{ text, want string }{
		"a token, not the id":       {"https://a.test/u/§/t/0f8fad5bd9cb469f§", "https://a.test/u/1/t/0f8fad5bd9cb569f1"},
		"not a token that all have": {"https://a.test/0f8fad5bd9cb469f?k=ABCDE§", "https://a.test/0f8fad5bd9cb469f?k=ABCEE1"},
		"not the address":           {"https://a.test/t?to=customer§%40a.test&k=k7c§", "https://a.test/t?to=customer1%40a.test&k=k7d1"},
		"a code":                    {"Your code is 73519§", "735291"},
		"nothing of one's own":      {"https://a.test/login", "https://a.test/login"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, encode := range []func(string) string{
				func(text string) string { return "\n" + text },
				func(text string) string {
					quoted := strings.ReplaceAll(text, "=", "=3D")
					return "Content-Transfer-Encoding: quoted-printable\n\n" + quoted[:len(quoted)-2] + "=\r\n" + quoted[len(quoted)-2:]
				},
				func(text string) string {
					encoded := base64.StdEncoding.EncodeToString([]byte("Hello, and welcome to the shop. " + text))
					return "Content-Transfer-Encoding: base64\n\n" + encoded[:44] + "\r\n" + encoded[44:] + "\r\n"
				},
			} {
				mail := func(n int64) []byte {
					return []byte("Subject: Hi\n" + encode(strings.ReplaceAll(c.text, "§", fmt.Sprint(n))))
				}
				var b Inbox
				for n := range int64(4) {
					b.Add(ledger.Attempt{ID: n, Recipient: fmt.Sprint(n, "@a.test")}, mail(n))
				}
				wrong := b.Spoil(1)
				link, code := b.Choose(1)
				require.Equal(t, c.want, wrong.Link(link)+wrong.Code(code))
				file := decode.Email(wrong.Email(mail(1)))
				codes, _ := file.Codes()
				require.Contains(t, append(file.Links(), codes...), c.want)
			}
		})
	}
}
