package people

import (
	"context"
	"fmt"
	"strings"

	"mailproof/harness/targets"
)

// wrongSetting must keep the service from starting. set has NAME=value, and named is a part of the error.
type wrongSetting struct{ set, named string }

const (
	resend = "TRANSPORT=resend RESEND_API_KEY=re_x "
	smtp   = "TRANSPORT=smtp RESEND_API_KEY= SMTP_ADDR=127.0.0.1:25 SMTP_TLS= SMTP_USER= SMTP_PASSWORD= " +
		"SMTP_OAUTH_TOKEN_URL= SMTP_OAUTH_TOKEN_FILE= SMTP_OAUTH_CLIENT_ID= SMTP_OAUTH_CLIENT_SECRET= SMTP_OAUTH_REFRESH_TOKEN= SMTP_OAUTH_SCOPE= "
	oauth = smtp + "SMTP_USER=ann SMTP_OAUTH_TOKEN_URL=https://login.example.test/token "
)

// wrongSettings are those of both services. "config" connects to nothing.
func wrongSettings() []wrongSetting {
	return []wrongSetting{
		{"SMTP_ADRESS=127.0.0.1:25", "SMTP_ADRESS"},
		{"MAIL_FROM=shop", "MAIL_FROM"},
		{"MAIL_FROM=shop@bücher.test", "ASCII"},
		{"MAIL_FROM=" + strings.Repeat("n", 201) + "<shop@example.test>", "MAIL_FROM"},
		{"MAIL_FROM=\"a@example.test\"<shop@example.test> MAX_ATTEMPTS=-1", "MAX_ATTEMPTS"},
		{"RETRY_DELAYS=0s LEASE=0s", "RETRY_DELAYS"},
		{"TRANSPORT=pigeon", "TRANSPORT"},
		{"TRANSPORT=resend RESEND_API_KEY=", "RESEND_API_KEY"},
		{resend + "RESEND_URL=http://api.example.test", "http"},
		{resend + "RESEND_URL=https://api.example.test/?a=1", "URL"},
		{resend + "RESEND_URL=api.example.test", "https://"},
		{resend + "RESEND_URL=https://%zz", "URL"},
		{resend + "RESEND_API_KEY=re_é", "API"},
		{"MAIL_FROM=Shop>Opera<shop@example.test>", "MAIL_FROM"},
		{"TEMPLATES=/no/such/folder", "/no/such/folder"},
		{smtp + "SMTP_ADDR=", "SMTP_ADDR"},
		{smtp + "SMTP_ADDR=127.0.0.1", "port"},
		{oauth + "SMTP_USER=", "SMTP_USER"},
		{oauth + "SMTP_PASSWORD=secret", "SMTP_PASSWORD"},
		{"PROVIDER_LOG_URL=ftp://logs.example.test", "http"},
		{smtp + "SMTP_HELO=no_name! SMTP_USER=ann", "SMTP_HELO"},
		{smtp + "SMTP_PASSWORD=secret", "user and password"},
		{smtp + "SMTP_ADDR=mail.example.test:25 SMTP_USER=ann SMTP_PASSWORD=secret", "TLS"},
		{oauth, "client id"},
		{oauth + "SMTP_OAUTH_CLIENT_ID=shop", "client secret"},
		{oauth + "SMTP_OAUTH_TOKEN_FILE=/token", "not both"},
		{oauth + "SMTP_OAUTH_TOKEN_URL=http://login.example.test SMTP_OAUTH_CLIENT_ID=shop SMTP_OAUTH_CLIENT_SECRET=secret", "https"},
	}
}

func wrongPipelineSettings() []wrongSetting {
	return []wrongSetting{
		{"UNSUBSCRIBE_URL=ftp://shop.example.test", "UNSUBSCRIBE_URL"},
		{"TWILIO_URL=https://api.example.test TWILIO_ACCOUNT_SID=shop", "TWILIO_ACCOUNT_SID"},
		{"TWILIO_URL=https://api.example.test TWILIO_FROM=0151-1234-5678", "TWILIO_FROM"},
		{"KAFKA_SASL=SCRAM-SHA-512 KAFKA_USER=ann", "KAFKA_PASSWORD"},
		{"KAFKA_SASL=ROT13", "KAFKA_SASL"},
		{"KAFKA_SASL=PLAIN KAFKA_USER=ann KAFKA_PASSWORD=secret", "KAFKA_TLS"},
		{"KAFKA_SASL=SCRAM-SHA-256", "KAFKA_USER"},
		{resend + "RESEND_WEBHOOK_SECRET=secret", "RESEND_WEBHOOK_SECRET"},
	}
}

// wrongTemplate is a file that must keep the service from starting: see docs/system/templates.md.
type wrongTemplate struct{ name, content string }

const subject = `{{define "subject"}}Hello{{end}}`

func body(text string) string { return subject + `{{define "body"}}` + text + `{{end}}` }

func wrongTemplates() []wrongTemplate {
	return []wrongTemplate{
		{"reset.txt", body("x")},
		{"a.en.txt", body("Zo\xeb")},
		{"b.en.txt", subject},
		{"c.en.txt", body("x") + "outside"},
		{"d.en.txt", body("{{.code")},
		{"e.en.sms", " "},
		{"f.en.html", "<p>no plain text</p>"},
		{"g.en.txt", body(strings.Repeat("x", 513<<10))},
		{"h.en.txt", body("x") + `{{define "resend-note"}}{{.code}}{{end}}`},
		{"i.en.txt", body(`{{template "footer" .}}`)},
		{"j.en.txt", body(`{{template "footer"}}`) + `{{define "footer"}}{{.shop}}{{end}}`},
		{"k.en.txt", body("Dear *|FNAME|*")},
		{"good.en.html", `<a href="www.shop.example.test">x</a>`},
		{"good.EN.txt", body("x")},
		{"good.en.html", `<a href="{{.link}}`},
		{"good.en.html", `{{define "body"}}<p>x</p>{{end}}`},
		{"good.en.html", `<p>{{.code</p>`},
		{"ticket-confirmed.en.txt", body("{{index .Seats 0}}")},
		{"ticket-confirmed.en.txt", body("{{.Sets}}")},
		{"offer.en.txt", body("no unsubscribe link")},
		{"ticket_confirmed.en.txt", body("x")},
	}
}

// ChangeSettings checks settings and templates with mistakes, as an operator does before a restart, and compares previews
// with the emails that customers must get.
func ChangeSettings(ctx context.Context, p *Person) {
	all := wrongSettings()
	// The run's own policies could be a second mistake, because Resend rules out at-least-once.
	defaultPolicies := "POLICY= "
	if p.pipeline() {
		all = append(all, wrongPipelineSettings()...)
		defaultPolicies = "TICKET_POLICY= MARKETING_POLICY= "
	}
	for _, wrong := range all {
		settings := map[string]string{}
		for one := range strings.FieldsSeq(defaultPolicies + wrong.set) {
			name, value, _ := strings.Cut(one, "=")
			settings[name] = value
		}
		p.expect(ctx, p.offline(settings, "config"), refused(0, wrong.named))
	}
	right := map[string]string{"MAIL_FROM": "Shop, Inc. <shop@example.test>", "SMTP_HELO": "shop.example.test", "POLICY": ""}
	if p.pipeline() {
		delete(right, "POLICY")
	}
	p.expect(ctx, p.offline(right, "config"), done("Shop, Inc."))
	if !p.pipeline() {
		return // monolithd reads templates and previews them with the same code
	}
	for _, wrong := range wrongTemplates() {
		name, _, _ := strings.Cut(wrong.name, ".")
		p.expect(ctx, p.preview(map[string]string{wrong.name: wrong.content, "good.en.txt": body("x")}), refused(0, name+"."))
	}
	p.expect(ctx, p.preview(map[string]string{}), refused(0, "has no file"))
	p.previewOwn(ctx)
	builtIn := map[string]string{"TEMPLATES": ""} // and not the user's
	email, request := p.Desk.Ticket(fmt.Sprint("b", p.Rand.Uint32()))
	p.expect(ctx, p.offline(builtIn, "preview", "ticket-confirmed", "--data", marshal(request, false)), done(email.Headers["Subject"], email.Text))
	v := p.invoice("preview")
	p.expect(ctx, p.offline(nil, "preview", targets.InvoiceTemplate, "--data", marshal(v.request()["data"], false)), done(p.asks(v, "").Email.Text))
	p.expect(ctx, p.offline(builtIn, "preview", "offer", "--locale", "en", "--format", "eml", "--data", `{"headline":"Half price","text":"Tonight only."}`), done("Subject: Half price", "List-Unsubscribe"))
	name := pick(p.Rand, "Ann", "Nguyễn", strings.Repeat("long ", 40)+"name")
	p.expect(ctx, p.offline(nil, "preview", targets.CodeTemplate, "--locale", "en", "--channel", "sms", "--data", marshal(object{"name": name, "code": "1"}, false)), done(name+": your code is 1."))
}

// preview reads a folder that has these files, beside some that are no templates.
func (p *Person) preview(files map[string]string, args ...string) step {
	return step{fmt.Sprintf("preview %q of the files %.200q", args, files), func(ctx context.Context) answer {
		files["README.txt"], files["good.en.txt~"] = "{{", "{{"
		folder, err := p.Desk.Folder(files)
		if err != nil {
			return answer{text: err.Error()}
		}
		return p.offline(map[string]string{"FALLBACK_LOCALE": ""}, append([]string{"preview", "--templates", folder}, args...)...).do(ctx)
	}}
}

// offline is a command that needs no server. If it fails, only its error counts: "config" also prints every name.
func (p *Person) offline(settings map[string]string, args ...string) step {
	return step{fmt.Sprint(args, " with ", settings), func(ctx context.Context) answer {
		out, err := p.Desk.Command(ctx, settings, args...)
		if err != nil {
			return answer{text: err.Error(), sure: ctx.Err() == nil}
		}
		return answer{done: true, text: string(out)}
	}}
}
