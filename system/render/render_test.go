package render_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	netmail "net/mail"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func renderer(t require.TestingT) *render.Renderer {
	r, err := render.NewRenderer(render.RendererConfig{From: "tickets@example.org"})
	require.NoError(t, err)
	return r
}

func rendering() render.Rendering {
	return render.Rendering{
		Template: contract.TemplateTicketConfirmed, DedupeKey: "ticket:b-42", BookingID: "b-42", To: "bob@example.com",
		Data: contract.EventData{
			Name: "Bob", Locale: "en", Event: "Night <of> Music", Seats: []string{"A1", "A2"}, Amount: "500000", Currency: "VND",
		},
		Date: time.Date(2026, 11, 30, 14, 0, 0, 0, time.FixedZone("ICT", 7*3600)),
	}
}

// parsed is an email as a receiver reads it.
type parsed struct {
	header     netmail.Header
	text, html string
}

func parse(t require.TestingT, raw []byte) parsed {
	m, err := netmail.ReadMessage(bytes.NewReader(raw))
	require.NoError(t, err)
	kind, params, err := mime.ParseMediaType(m.Header.Get("Content-Type"))
	require.NoError(t, err)
	require.Equal(t, "multipart/alternative", kind)
	out := parsed{header: m.Header}
	parts := multipart.NewReader(m.Body, params["boundary"])
	for {
		p, err := parts.NextRawPart()
		if err == io.EOF {
			return out
		}
		require.NoError(t, err)
		var body io.Reader = p
		switch p.Header.Get("Content-Transfer-Encoding") {
		case "quoted-printable":
			body = quotedprintable.NewReader(p)
		case "base64":
			body = base64.NewDecoder(base64.StdEncoding, p)
		}
		b, err := io.ReadAll(body)
		require.NoError(t, err)
		if strings.HasPrefix(p.Header.Get("Content-Type"), "text/plain") {
			out.text = string(b)
		} else {
			require.Contains(t, p.Header.Get("Content-Type"), "text/html")
			out.html = string(b)
		}
	}
}

func subject(t require.TestingT, h netmail.Header) string {
	s, err := new(mime.WordDecoder).DecodeHeader(h.Get("Subject"))
	require.NoError(t, err)
	return s
}

func TestRenderTicket(t *testing.T) {
	t.Parallel()
	r := renderer(t)
	m, err := r.Render(rendering())
	require.NoError(t, err)
	require.Equal(t, "tickets@example.org", m.From)
	require.Equal(t, "bob@example.com", m.To)
	require.Equal(t, "ticket:b-42", m.IdempotencyKey)

	p := parse(t, m.Bytes)
	require.Equal(t, "ticket:b-42", p.header.Get(contract.MailHeaderDedupeKey))
	require.Equal(t, "ticket:b-42", p.header.Get(contract.MailHeaderResendIdempotencyKey))
	require.Regexp(t, "^<[0-9a-f]{32}@example.org>$", p.header.Get("Message-ID"))
	require.Equal(t, "Mon, 30 Nov 2026 07:00:00 +0000", p.header.Get("Date"))
	require.Equal(t, "auto-generated", p.header.Get("Auto-Submitted"))
	require.Contains(t, subject(t, p.header), "Night <of> Music")
	for _, want := range []string{"Bob", "b-42", "Night <of> Music", "A1, A2", "500000 VND"} {
		require.Contains(t, p.text, want)
	}
	require.Contains(t, p.html, "Night &lt;of&gt; Music")
	require.NotContains(t, p.html, "<of>")
	for _, c := range m.Bytes {
		require.Less(t, c, byte(128), "pure ASCII needs no 8BITMIME")
	}
}

// OB-03: what a receiver could recognise a copy by is the same in all attempts;
// a Message-ID made anew each time is the classic way to a second email.
func TestRenderIsStable(t *testing.T) {
	t.Parallel()
	one, err := renderer(t).Render(rendering())
	require.NoError(t, err)
	two, err := renderer(t).Render(rendering())
	require.NoError(t, err)
	require.Equal(t, string(one.Bytes), string(two.Bytes))

	later := rendering()
	later.Date = later.Date.Add(time.Hour)
	other := rendering()
	other.DedupeKey += ":v2"
	id := func(in render.Rendering) string {
		m, err := renderer(t).Render(in)
		require.NoError(t, err)
		return parse(t, m.Bytes).header.Get("Message-ID")
	}
	require.Equal(t, id(rendering()), id(later))
	require.NotEqual(t, id(rendering()), id(other), "a reopened booking's email is another email")
}

func TestRenderLocales(t *testing.T) {
	t.Parallel()
	for locale, want := range map[string]string{
		"en": "Hello", "en-US": "Hello", "vi": "Xin chào", "vi-VN": "Xin chào", "vi_VN": "Xin chào", "VI": "Xin chào", "": "Hello", "fr": "Hello", "../en": "Hello",
	} {
		in := rendering()
		in.Data.Locale = locale
		m, err := renderer(t).Render(in)
		require.NoError(t, err, locale)
		p := parse(t, m.Bytes)
		require.Contains(t, p.text, want, locale)
		require.Contains(t, p.html, want, locale)
	}
}

func TestRenderWithoutOptionalFields(t *testing.T) {
	t.Parallel()
	in := rendering()
	in.Data = contract.EventData{}
	m, err := renderer(t).Render(in)
	require.NoError(t, err)
	p := parse(t, m.Bytes)
	require.NotEmpty(t, subject(t, p.header))
	for _, no := range []string{"Seats", "Paid", "Event", "<no value>", "Hello ,"} {
		require.NotContains(t, p.text+p.html, no)
	}
}

// AC5: what no retry can repair is permanent.
func TestRenderErrorsArePermanent(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*render.Rendering){
		"address":          func(in *render.Rendering) { in.To = "not-an-address" },
		"template":         func(in *render.Rendering) { in.Template = "nope" },
		"empty key":        func(in *render.Rendering) { in.DedupeKey = "" },
		"long key":         func(in *render.Rendering) { in.DedupeKey = strings.Repeat("k", 257) },
		"key with a break": func(in *render.Rendering) { in.DedupeKey = "k\r\nBcc: e@x.org" },
		"key in code":      func(in *render.Rendering) { in.DedupeKey = "=?utf-8?q?ticket:1?=" },
		"no date":          func(in *render.Rendering) { in.Date = time.Time{} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := rendering()
			change(&in)
			_, err := renderer(t).Render(in)
			var permanent *provider.PermanentError
			require.ErrorAs(t, err, &permanent)
			require.Equal(t, provider.StageRender, permanent.Stage)
			require.NotContains(t, err.Error(), "not-an-address")
		})
	}
}

func TestNewRendererChecksItsConfig(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]render.RendererConfig{
		"sender":    {From: "nobody"},
		"no domain": {From: "a@exämple.org"},
		"https":     {From: "a@example.org", UnsubscribeURL: "http://example.org/out"},
	} {
		_, err := render.NewRenderer(cfg)
		require.ErrorContains(t, err, want)
	}
}

// Whoever books, or writes a campaign, chooses these texts. None of them may add a header, a part
// or markup, or move the email to somebody else.
func TestNoTextBecomesAHeader(t *testing.T) {
	t.Parallel()
	evil := rapid.OneOf(
		rapid.String(),
		rapid.SampledFrom([]string{
			"x\r\nBcc: evil@example.net", "x\nX-Dedupe-Key: other", "x\nList-Unsubscribe: <mailto:e@x>", "x\r\r\n\n\r\nbody", "\r\n.\r\nMAIL FROM:<e@x>",
			`"><script>alert(1)</script>`, `Bob" <evil@example.net>, "`, "a,b;c:d<e@f>", "=?utf-8?q?=0D=0ABcc:_e@x?=",
			"--part-", "{{.BookingID}}", "\u2028Bcc: e@x", "\u202Egnp.exe", strings.Repeat("long ", 500), "\x00\x1b[31m", "\xff\xfe", `\À`, `\`, `"\`,
		}),
	)
	ticket := func(rt *rapid.T) render.Rendering {
		in := rendering()
		in.Data.Name = evil.Draw(rt, "name")
		in.Data.Event = evil.Draw(rt, "event")
		in.Data.Seats = rapid.SliceOfN(evil, 0, 3).Draw(rt, "seats")
		in.Data.Amount, in.Data.Currency = evil.Draw(rt, "amount"), evil.Draw(rt, "currency")
		in.BookingID = evil.Draw(rt, "booking")
		return in
	}
	campaign := func(rt *rapid.T) render.Rendering {
		in := offer()
		in.Campaign.Name = evil.Draw(rt, "name")
		in.Campaign.Headline = "h" + evil.Draw(rt, "headline")
		in.Campaign.Text = "t" + evil.Draw(rt, "text") + "\n\n" + evil.Draw(rt, "more")
		return in
	}
	r := renderer(t)
	for _, c := range []struct {
		plain render.Rendering
		draw  func(rt *rapid.T) render.Rendering
	}{{rendering(), ticket}, {offer(), campaign}} {
		plain, err := r.Render(c.plain)
		require.NoError(t, err)
		names := headerNames(parse(t, plain.Bytes).header)
		rapid.Check(t, func(rt *rapid.T) {
			in := c.draw(rt)
			m, err := r.Render(in)
			if in.Template == contract.TemplateOffer && in.Campaign.Validate() != nil { // a NUL: no row can hold it
				require.Error(rt, err)
				return
			}
			require.NoError(rt, err)
			p := parse(rt, m.Bytes)
			require.Equal(rt, names, headerNames(p.header))
			for name, values := range p.header {
				require.Len(rt, values, 1, name)
			}
			require.Equal(rt, in.DedupeKey, p.header.Get(contract.MailHeaderDedupeKey))
			to, err := p.header.AddressList("To")
			require.NoError(rt, err)
			require.Len(rt, to, 1)
			require.Equal(rt, "bob@example.com", to[0].Address)
			require.NotContains(rt, p.html, "<script>")
			for _, line := range bytes.Split(m.Bytes, []byte("\r\n")) {
				require.LessOrEqual(rt, len(line), 998, "RFC 5322 2.1.1")
			}
		})
	}
}

func headerNames(h netmail.Header) []string {
	var out []string
	for name := range h {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

func TestATicketShowsEverything(t *testing.T) {
	t.Parallel()
	r := renderer(t)
	in := rendering()
	in.BookingID = strings.Repeat("b", 256)
	in.Data = contract.EventData{Name: strings.Repeat("n", 1200), Event: strings.Repeat("Final. ", 39) + "Door 7, on 30 May at 19:30."}
	for i := range 120 {
		in.Data.Seats = append(in.Data.Seats, fmt.Sprintf("%0201d", i))
	}
	shown := content(t, r, in)
	for _, value := range append([]string{in.BookingID, in.Data.Name, in.Data.Event}, in.Data.Seats...) {
		require.Contains(t, shown.Text, value)
		require.Contains(t, shown.HTML, value)
	}
	m, err := r.Render(in)
	require.NoError(t, err)
	for line := range bytes.Lines(m.Bytes) {
		require.Less(t, len(line), 1000, "RFC 5321 4.5.3.1.6")
	}
}
