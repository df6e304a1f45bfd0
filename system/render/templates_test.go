package render_test

import (
	"bytes"
	"encoding/json"
	netmail "net/mail"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

type files map[string]string

func (f files) write(t *testing.T) string {
	dir := t.TempDir()
	for name, text := range f {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return dir
}

func (f files) renderer(t *testing.T) *render.Renderer { return rendererOf(t, f.write(t)) }

func rendererOf(t *testing.T, dir string) *render.Renderer {
	templates, err := render.LoadTemplates(dir)
	require.NoError(t, err)
	r, err := render.NewRenderer(render.RendererConfig{From: "a@example.org", Templates: templates})
	require.NoError(t, err)
	return r
}

// textFile has its body on line 2.
func textFile(subject, body string) string {
	return `{{define "subject"}}` + subject + "{{end}}\n" + `{{define "body"}}` + body + "{{end}}\n"
}

func reset(fields contract.Fields) render.Rendering {
	return render.Rendering{Template: "reset", DedupeKey: "k", To: "bob@example.com", Date: rendering().Date, Fields: fields}
}

func content(t *testing.T, r *render.Renderer, in render.Rendering) render.Content {
	t.Helper()
	c, err := r.Content(in)
	require.NoError(t, err)
	return c
}

func TestFieldsStayText(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("{{.note}}", "{{.note}}"), "reset.en.html": `<p>{{.note}}</p><a href="{{.link}}">`}.renderer(t)
	m, err := r.Render(reset(`{"note":"<b>{{.link}}\r\nBcc: e@x.org","link":"http://x/\"><b>"}`))
	require.NoError(t, err)
	p := parse(t, m.Bytes)
	require.Equal(t, "<b>{{.link}} Bcc: e@x.org", subject(t, p.header))
	require.Empty(t, p.header.Get("Bcc")+p.header.Get("List-Unsubscribe"))
	require.Equal(t, "<b>{{.link}}\r\nBcc: e@x.org", p.text)
	require.Equal(t, "<p>&lt;b&gt;{{.link}}<br>\r\nBcc: e@x.org</p><a href=\"http://x/%22%3e%3cb%3e\">", p.html)
}

func TestHTMLForOutlookStays(t *testing.T) {
	t.Parallel()
	const page = `<!--[if gte mso 9]><td>{{.note}}</td><![endif]--><!--[if !mso]><!--><p>{{template "end"}}</p><!--<![endif]-->`
	r := files{"reset.en.txt": textFile("s", "b"), "reset.en.html": page + `<!-- a note -->{{define "end"}}Bye{{end}}`}.renderer(t)
	want := strings.NewReplacer("{{.note}}", "--&gt;", `{{template "end"}}`, "Bye").Replace(page)
	require.Equal(t, want, content(t, r, reset(`{"note":"-->"}`)).HTML)
}

func TestWhatFieldsShow(t *testing.T) {
	t.Parallel()
	const data = `{"n":[19.90,12345678901234567890,1e3],"no":false,"user":{"name":"Ann"},"nothing":null,"first name":"Bo"}`
	for body, want := range map[string]string{
		"{{join .n}}": "19.90, 12345678901234567890, 1e3", "{{index .n 0}}": "19.90",
		"{{.user.name}}": "Ann", `{{index . "first name"}}`: "Bo", "{{if .no}}a{{else}}b{{end}}": "b",
		`{{with optional . "coupon"}}a{{else}}b{{end}}`: "b", `{{printf "%4s" .user.name}}`: " Ann",
	} {
		require.Equal(t, want, content(t, files{"reset.en.txt": textFile("s", body)}.renderer(t), reset(data)).Text, body)
	}
	for body, want := range map[string]string{
		"{{.code}}": `"code" is missing`, "{{.nothing}}": `"nothing" is missing`, "{{.user.age}}": `"age" is missing`,
		`{{index . "code"}}`: `"code" is missing`, `{{printf "%.2f" (index .n 0)}}`: "does not fit",
	} {
		_, err := files{"reset.en.txt": textFile("s", body)}.renderer(t).Render(reset(data))
		require.ErrorContains(t, err, want, body)
		require.ErrorContains(t, err, "reset.en.txt:2:", body)
		require.ErrorAs(t, err, new(*provider.PermanentError))
	}
}

func TestCheckNamesWhatDoesNotFit(t *testing.T) {
	t.Parallel()
	templates := files{"reset.en.txt": textFile("s", "{{range .items}}{{.name}}{{$.code}}{{end}}.")}.renderer(t).Templates()
	require.Equal(t, []string{"code", "items"}, templates.Fields("reset"))
	require.NoError(t, templates.Check("reset", "", `{"items":[],"code":1}`))
	require.ErrorContains(t, templates.Check("reset", "", `{"items":[],"cdoe":1}`), `no field "cdoe"`)
	require.ErrorContains(t, templates.Check("reset", "", `{}`), `"items" is missing`)
	require.ErrorContains(t, templates.Check("reset", "", `[]`), "JSON object")
	require.ErrorContains(t, templates.Check("rest", "", `{}`), `no template "rest"`)
}

func TestMistakesAreFoundAtTheStart(t *testing.T) {
	t.Parallel()
	good := textFile("s", "b")
	for want, folder := range map[string]files{
		`reset.en.txt:2: function "code" not defined; a field is written {{.code}}`: {"reset.en.txt": textFile("s", "{{code}}")},

		"reset.en.txt:1: has no subject":      {"reset.en.txt": "Hello"},
		"reset.en.txt:4: this is outside":     {"reset.en.txt": good + "\nRegards\n"},
		`has no {{define "footer"}}`:          {"reset.en.txt": textFile("s", `{{template "footer"}}`)},
		`write {{template "end" .}}`:          {"reset.en.txt": textFile("s", `{{template "end"}}`) + `{{define "end"}}{{.}}{{end}}`},
		`function "keep" not defined`:         {"reset.en.txt": good, "reset.en.html": "{{keep .note}}"},
		"reset.en.txt:2: is not UTF-8":        {"reset.en.txt": textFile("s", "Gr\xfc\xdfe")},
		"reset.en.html:2: the file ends":      {"reset.en.txt": good, "reset.en.html": "<p>\n<a href=\"{{.link}}>"},
		"reset.en.html: needs a .txt":         {"reset.en.html": "<p>"},
		"reset.txt: the name must be":         {"reset.txt": good},
		"same template and locale":            {"reset.pt-BR.txt": good, "reset.pt_br.txt": good},
		"is spelt ticket-confirmed":           {"Ticket_Confirmed.en.txt": good},
		"a ticket has no field code":          {"ticket-confirmed.en.txt": textFile("s", "{{if not .Name}}{{.code}}{{end}}")},
		"can't evaluate field Event":          {"ticket-confirmed.en.txt": textFile("s", "{{with .Name}}{{.Event}}{{end}}")},
		"offer.en.txt: must show":             {"offer.en.txt": good},
		"news.en.html: must show":             {"news.en.txt": textFile("s", "{{.Unsubscribe}}"), "news.en.html": "<p>"},
		"has no file with a name such as":     {"emails/reset.en.txt": good},
		"must be a file of at most 512 KiB":   {"reset.en.txt": good + strings.Repeat(" ", 512<<10)},
		"for a booking that has only its id)": {"ticket-confirmed.en.txt": textFile("{{.Event}}", "b")},
	} {
		_, err := render.LoadTemplates(folder.write(t))
		require.ErrorContains(t, err, want)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	plain := textFile("Grüße", "one\ntwo\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	require.NoError(t, err)
	configMap := files{"..2026_01_01/reset.en.txt": plain}.write(t)
	require.NoError(t, os.Symlink("..2026_01_01", filepath.Join(configMap, "..data")))
	require.NoError(t, os.Symlink("..data/reset.en.txt", filepath.Join(configMap, "reset.en.txt")))
	for name, dir := range map[string]string{
		"Notepad":   files{"reset.EN.TXT": "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n")}.write(t),
		"UTF-16":    files{"reset.en.txt": utf16}.write(t),
		"ConfigMap": configMap,
		"leftovers": files{"reset.en.txt": plain, "reset.en.txt~": "{{", ".#reset.en.txt": "{{", "._reset.en.txt": "\x00", "reset.en.txt.bak": "{{", "README.txt": "{{"}.write(t),
	} {
		require.Equal(t, render.Content{Subject: "Grüße", Text: "one\ntwo\n"}, content(t, rendererOf(t, dir), reset("")), name)
	}
}

func TestOwnTicketWithoutHTMLIsPlainText(t *testing.T) {
	t.Parallel()
	r := files{"ticket-confirmed.en.txt": textFile("Order {{.BookingID}}", "Seats {{join .Seats}}")}.renderer(t)
	m, err := r.Render(rendering())
	require.NoError(t, err)
	got, err := netmail.ReadMessage(bytes.NewReader(m.Bytes))
	require.NoError(t, err)
	require.Equal(t, "Order b-42", got.Header.Get("Subject"))
	require.Contains(t, got.Header.Get("Content-Type"), "text/plain")
	require.Contains(t, string(m.Bytes), "\r\n\r\nSeats A1, A2")
	m, err = r.RenderResend(rendering())
	require.NoError(t, err)
	require.NotContains(t, string(m.Bytes), `"html"`)
}

func TestOwnCampaignTemplate(t *testing.T) {
	t.Parallel()
	r := files{"news.en.txt": textFile("News", "{{.Name}} {{.price}} {{.Unsubscribe}}"), "reset.en.txt": textFile("s", "b")}.renderer(t)
	require.Equal(t, []string{"news", "offer"}, r.Templates().Campaigns())
	stored, err := json.Marshal(contract.CampaignMail{Template: "news", Data: contract.CampaignData{Name: "Bob", Fields: `{"price":9.50}`}})
	require.NoError(t, err)
	require.Contains(t, string(stored), `"fields":{"price":"9.50"}`, "jsonb would spell some numbers anew")
	row, err := contract.DecodeCampaignMail(stored)
	require.NoError(t, err)
	require.NoError(t, r.Templates().CheckCampaign("news", row.Data))
	in := offer()
	in.Template, in.Campaign = row.Template, row.Data
	m, err := r.Render(in)
	require.NoError(t, err)
	require.Contains(t, string(m.Bytes), "Bob 9.50 https://")
	require.Contains(t, string(m.Bytes), "List-Unsubscribe-Post")

	require.ErrorContains(t, r.Templates().CheckCampaign("news", contract.CampaignData{}), `"price" is missing`)
	require.ErrorContains(t, r.Templates().CheckCampaign("news", contract.CampaignData{Fields: `{"price":"\u0000"}`}), "U+0000")
	require.ErrorContains(t, r.Templates().CheckCampaign("reset", row.Data), "use one of: news, offer")
	require.ErrorContains(t, r.Templates().CheckCampaign("offer", contract.CampaignData{Headline: "\u200b", Text: "t"}), `"Headline" is missing`)
	in.Template = "reset"
	_, err = r.Render(in)
	require.ErrorContains(t, err, "no campaign may use it")
}

func TestChoiceOfLocale(t *testing.T) {
	t.Parallel()
	f := textFile("s", "b")
	templates := files{"a.en.txt": f, "a.pt_BR.txt": f, "a.pt-PT.txt": f, "one.de.txt": f, "two.de.txt": f, "two.fr.txt": f}.renderer(t).Templates()
	for _, c := range []struct {
		template, wanted, used string
		ok                     bool
	}{
		{"offer", "vi ", "vi", true},
		{"offer", "\u00a0VI_vn.UTF-8", "vi", true},
		{"offer", "", "en", true},
		{"offer", "de", "en", false},
		{"offer", "../vi", "en", false},
		{"a", "pt pt", "pt-pt", true},
		{"a", "pt", "pt-br", true},
		{"one", "", "de", true},
		{"two", "it", "", false},
	} {
		used, ok := templates.Locale(c.template, c.wanted)
		require.Equal(t, []any{c.used, c.ok}, []any{used, ok}, "%+v", c)
	}
}

func TestTextOfACampaignKeepsItsShape(t *testing.T) {
	t.Parallel()
	const scotland = "🏴\U000E0067\U000E0062\U000E0073\U000E0063\U000E0074\U000E007F"
	for text, want := range map[string]string{
		"a\nb\r\nc\rd\ve\u2028f": "a\nb\nc\nd\ne\nf", "a\n \nb\n\u00a0\u200b\t\n\nc\u2029d": "a\n\nb\n\nc\n\nd",
		"Weihnachts\u00adangebot SAVE\u200b2\u2060\ufeff\x1f0": "Weihnachtsangebot SAVE20", "می\u200cخواهد " + scotland: "می\u200cخواهد " + scotland,
	} {
		in := offer()
		in.Campaign.Text = text
		c := content(t, renderer(t), in)
		require.Contains(t, c.Text, ",\n\n"+want+"\n\nSee")
		require.Contains(t, c.HTML, "<p>"+strings.NewReplacer("\n\n", "</p>\n<p>", "\n", "<br>\n").Replace(want)+"</p>")
	}
}

func TestSenderWithAName(t *testing.T) {
	t.Parallel()
	for from, name := range map[string]string{
		"My Shop <a@example.org>": "My Shop", "Shop, Inc. <a@example.org>": "Shop, Inc.", `"Müller, \"Söhne\"" <a@example.org>`: `Müller, "Söhne"`,
		"=?utf-8?q?Caf=C3=A9?= <a@example.org>": "Café", " <a@example.org> ": "", strings.Repeat("Vé ", 40) + "x<a@example.org>": strings.Repeat("Vé ", 40) + "x",
	} {
		r, err := render.NewRenderer(render.RendererConfig{From: from})
		require.NoError(t, err, from)
		m, err := r.Render(rendering())
		require.NoError(t, err)
		require.Equal(t, "a@example.org", m.From)
		resend, err := r.RenderResend(rendering())
		require.NoError(t, err)
		var body struct{ From string }
		require.NoError(t, json.Unmarshal(resend.Bytes, &body))
		for _, header := range []string{parse(t, m.Bytes).header.Get("From"), body.From} {
			got, err := netmail.ParseAddress(header)
			require.NoError(t, err, header)
			require.Equal(t, netmail.Address{Name: name, Address: "a@example.org"}, *got)
		}
	}
	for _, bad := range []string{"Shop", "Shop a@example.org", "A <a@example.org>, B <b@example.org>", "A\r\nBcc: x <a@example.org>"} {
		_, _, err := render.ParseFrom(bad)
		require.Error(t, err, bad)
	}
}
