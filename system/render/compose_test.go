package render

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	netmail "net/mail"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	gomail "github.com/wneessen/go-mail"
	"pgregory.net/rapid"

	"mailproof/system/contract"
)

// composeWithGoMail is the oracle: earlier releases wrote their emails with go-mail.
func (r *Renderer) composeWithGoMail(in Rendering, p parts) ([]byte, error) {
	sum := sha256.Sum256([]byte(in.DedupeKey))
	id := hex.EncodeToString(sum[:16])
	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent(), gomail.WithBoundary(p.boundary(id)))
	msg.FromMailAddress(&netmail.Address{Name: r.fromName, Address: r.from})
	msg.ToMailAddress(&netmail.Address{Name: strings.ReplaceAll(p.name, `\`, "/"), Address: in.To})
	msg.Subject(literal(p.subject))
	msg.SetMessageIDWithValue(id + "@" + r.domain)
	msg.SetDateWithValue(in.Date.UTC())
	msg.SetGenHeader("Auto-Submitted", "auto-generated")
	msg.SetGenHeader(contract.MailHeaderDedupeKey, in.DedupeKey)
	msg.SetGenHeader(contract.MailHeaderResendIdempotencyKey, in.DedupeKey)
	for _, h := range p.listHeaders() {
		msg.SetGenHeader(gomail.Header(h[0]), h[1])
	}
	msg.SetBodyString(gomail.TypeTextPlain, p.text)
	if p.markup != "" {
		msg.AddAlternativeString(gomail.TypeTextHTML, p.markup)
	}
	var out bytes.Buffer
	if _, err := msg.WriteTo(&out); err != nil {
		return nil, err
	}
	head, body, _ := strings.Cut(out.String(), "\r\n\r\n")
	for _, name := range []string{"Message-ID", contract.MailHeaderDedupeKey, contract.MailHeaderResendIdempotencyKey, "List-Unsubscribe"} {
		head = strings.Replace(head, "\r\n"+name+":\r\n ", "\r\n"+name+": ", 1)
	}
	return attach([]byte(head+"\r\n\r\n"+body), p.files, id), nil
}

func TestComposeWritesTheBytesOfGoMail(t *testing.T) {
	t.Parallel()
	text := rapid.OneOf(rapid.String(), rapid.StringMatching(`([a-z]{1,6} ){10,40}`), rapid.StringMatching(`[a-z]{55,80}`),
		rapid.StringMatching(`([ -~]|[ \t\r\n.ệ🎫]|=\?){40,120}`))
	address := rapid.StringMatching(`[a-zé+]{1,30}@[a-z]{1,60}\.test`)
	name, path, key := rapid.StringMatching(`[a-zệ ,.]{0,90}`), rapid.StringMatching(`[a-zệ ?&=#]{0,40}`), rapid.StringMatching(`[!-~]{1,9}|[!-~]{40,256}`)
	rapid.Check(t, func(t *rapid.T) {
		r, err := NewRenderer(RendererConfig{
			From: name.Draw(t, "sender") + "<" + address.Draw(t, "from") + ">", UnsubscribeURL: "https://bücher.test/" + path.Draw(t, "path"),
		})
		require.NoError(t, err)
		in := Rendering{DedupeKey: key.Draw(t, "key"), To: address.Draw(t, "to"), Date: time.Unix(int64(rapid.Uint32().Draw(t, "date")), 0).In(time.FixedZone("", 3600))}
		p := parts{name: oneLine(text.Draw(t, "name")), subject: oneLine(text.Draw(t, "subject")), text: text.Draw(t, "text")}
		if rapid.Bool().Draw(t, "has HTML") {
			p.markup = text.Draw(t, "HTML")
		}
		if rapid.Bool().Draw(t, "marketing") {
			p.unsubscribe, err = r.unsubscribe(in)
			require.NoError(t, err)
		}
		if rapid.Bool().Draw(t, "has a file") {
			p.files = []file{{Filename: "a.pdf", ContentType: anyBytes, Content: []byte("content")}}
		}
		p.to.address = in.To
		want, err := r.composeWithGoMail(in, p)
		require.NoError(t, err)
		got, err := r.compose(in, p)
		require.NoError(t, err)
		// go-mail begins a header on its second line if the first word is long. All else is the same.
		for _, name := range []string{"Subject", "From", "To"} {
			if bytes.Contains(want, []byte("\r\n"+name+":\r\n")) {
				header := regexp.MustCompile(`\r\n` + name + `:.*(\n .*)*`)
				want = bytes.Replace(want, header.Find(want), header.Find(got), 1)
			}
		}
		require.Equal(t, string(want), string(got))
	})
}

func BenchmarkRender(b *testing.B) {
	r, err := NewRenderer(RendererConfig{From: "tickets@example.org"})
	require.NoError(b, err)
	for _, in := range []Rendering{
		{Template: contract.TemplateTicketConfirmed, BookingID: "b-42", Data: contract.EventData{Name: "Bob", Event: "Final", Seats: []string{"A1"}, Amount: "90.00"}},
		{Template: contract.TemplateOffer, Campaign: contract.CampaignData{Name: "Bob", Headline: "Half price", Text: "Tonight only.", Link: "https://example.org/"}},
	} {
		in.DedupeKey, in.To, in.Date = "key", "bob@example.com", time.Now()
		for name, compose := range map[string]func(Rendering, parts) ([]byte, error){"own": r.compose, "go-mail": r.composeWithGoMail} {
			b.Run(in.Template+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if _, err := r.render(in, compose); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
