package people

import (
	"context"
	"strings"
)

// ownTemplates use what docs/system/templates.md describes.
func ownTemplates() map[string]string {
	return map[string]string{
		"seat.en.txt":     `{{define "subject"}}{{.title}}{{end}}{{define "body"}}{{(.shop).city}} {{index .seats 1}}{{end}}`,
		"seat.en.html":    `<a href="https://shop.example.test/find?q={{urlquery .title}}">{{html .title}}</a>`,
		"note.en.txt":     body(`{{.text}}{{with optional . "n"}}{{printf "%d" .}}{{end}}`),
		"bill.en.txt":     body(`{{if .due}}overdue{{else}}paid{{end}}`),
		"hello.pt-PT.txt": body("Olá"),
		"hello.de.txt":    body("Hallo"),
		"long.en.sms":     "{{.text}}",
	}
}

// previewOwn compares previews of the operator's own templates with the manual.
func (p *Person) previewOwn(ctx context.Context) {
	const seat = `{"title":"A & B","shop":{"city":"Hanoi"},"seats":["A1","B2"]}`
	for _, c := range []struct {
		args []string
		want wish
	}{
		{[]string{"seat", "--data", seat}, done("A & B", "Hanoi B2")},
		{[]string{"seat", "--format", "html", "--data", seat}, done("%26", ">A &amp; B<")},
		{[]string{"seat", "--data", strings.Replace(seat, "A & B", " ", 1)}, refused(0, "subject is empty")},
		{[]string{"seat", "--data", strings.Replace(seat, "title", "titel", 1)}, refused(0, "titel", "title")},
		{[]string{"seat", "--data", "[1]"}, refused(0, "JSON object")},
		{[]string{"note", "--data", `{"text":""}`}, refused(0, "body is empty")},
		{[]string{"note", "--data", `{"text":"x","n":1}`}, refused(0, "format")},
		{[]string{"bill", "--data", `{"due":0.00}`}, done("paid")},
		{[]string{"bill", "--data", `{"due":"no"}`}, refused(0, "due", "eq")},
		{[]string{"hello", "--locale", "PT_br"}, done("Olá")},
		{[]string{"hello", "--locale", "fr"}, refused(0, "fr", "de")},
		{[]string{"hello", "--channel", "sms"}, refused(0, "hello", "SMS")},
		{[]string{"helo"}, refused(0, "helo", "hello")},
		{[]string{"long", "--channel", "sms", "--data", `{"text":"` + strings.Repeat("€", 81) + `"}`}, done(strings.Repeat("€", 81))},
		{[]string{"long", "--channel", "sms", "--data", `{"text":""}`}, refused(0, "empty")},
		{[]string{"ticket-confirmed", "--data", `{"seat":"A1"}`}, refused(0, "seat", "seats")},
		{[]string{"offer", "--data", `{"title":"Half price"}`}, refused(0, "title", "headline")},
	} {
		p.expect(ctx, p.preview(ownTemplates(), c.args...), c.want)
	}
	for from, shown := range map[string]string{"My Shop": "My Shop", "Shop, Inc.": `"Shop, Inc."`} {
		sender := map[string]string{"MAIL_FROM": from + " <shop@example.test>"}
		p.expect(ctx, p.offline(sender, "preview", "ticket-confirmed", "--format", "eml"), done(shown, "<shop@example.test>"))
	}
}
