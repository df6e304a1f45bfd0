// Package previewcmd has the command "preview" of notifyd and monolithd, which checks and shows templates.
package previewcmd

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/contract"
	"mailproof/system/render"
)

// unsubscribeVariable is notifyd's, because only that sends campaigns.
const unsubscribeVariable = "NOTIFYD_UNSUBSCRIBE_URL"

type preview struct {
	program                               string
	folder, locale, data, format, channel string
}

// Command returns "preview" for notifyd or monolithd. It reads the variables of that program, and writes its result to out.
func Command(program string, out io.Writer) *cobra.Command {
	p := preview{program: program}
	names := strings.NewReplacer("$program", program, "$PROGRAM", strings.ToUpper(program))
	cmd := &cobra.Command{
		Use: "preview [TEMPLATE]", Short: "Check the templates, and list them or show one email or SMS; sends nothing", Args: cobra.MaximumNArgs(1),
		Long: names.Replace("It needs no server and no setting. It uses $PROGRAM_TEMPLATES, $PROGRAM_FALLBACK_LOCALE and $PROGRAM_MAIL_FROM\n" +
			"if they are set, and for a campaign's template " + unsubscribeVariable + ".\n" +
			"The data is a booking for ticket-confirmed, the \"data\" of one recipient for a campaign's template,\n" +
			"and the fields themselves for any other."),
		Example: names.Replace(`  $program preview --templates emails
  $program preview reset --templates emails --data '{"code":"004217"}'
  $program preview reset --templates emails --channel sms --data '{"code":"004217"}'
  $program preview ticket-confirmed --locale vi --data booking.json --format html > ticket.html`),
		RunE: func(cmd *cobra.Command, args []string) error {
			templates, err := p.load(cmd)
			if err != nil {
				return err
			}
			text := listTemplates(templates, "") + listTemplates(templates.SMS(), " (SMS)")
			if len(args) == 1 {
				if text, err = p.email(cmd, templates, args[0]); err != nil {
					return err
				}
			}
			_, err = io.WriteString(out, text)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&p.folder, "templates", "", names.Replace("folder of your templates, instead of $PROGRAM_TEMPLATES"))
	f.StringVar(&p.locale, "locale", "", "language of the recipient, such as vi or pt-BR")
	f.StringVar(&p.data, "data", "{}", "a JSON object, or the file that has it; - reads stdin")
	f.StringVar(&p.format, "format", "text", "text: subject and plain text; html; eml: the whole email, for a mail client")
	f.StringVar(&p.channel, "channel", "", "email or sms; without it: email, unless the template has only an SMS")
	return cmd
}

func variable(program, name string) string { return strings.ToUpper(program) + "_" + name }

// load warns if only the other program has a folder.
func (p preview) load(cmd *cobra.Command) (*render.Templates, error) {
	folder := cmp.Or(p.folder, os.Getenv(variable(p.program, "TEMPLATES")))
	for _, other := range []string{"notifyd", "monolithd"} {
		if folder == "" && os.Getenv(variable(other, "TEMPLATES")) != "" {
			cmd.PrintErrf("these are the built-in templates; for those of %s, run %s preview\n", variable(other, "TEMPLATES"), other)
		}
	}
	return render.LoadTemplatesWithFallback(folder, os.Getenv(variable(p.program, "FALLBACK_LOCALE")))
}

func listTemplates(t *render.Templates, kind string) string {
	var b strings.Builder
	for _, name := range t.Names() {
		fmt.Fprintf(&b, "%s\n  locales: %s\n  fields:  %s\n", name+kind, strings.Join(t.Locales(name), ", "), cmp.Or(strings.Join(t.Fields(name), ", "), "none"))
	}
	return b.String()
}

func (p preview) email(cmd *cobra.Command, templates *render.Templates, name string) (string, error) {
	r, err := render.NewRenderer(render.RendererConfig{
		From:           cmp.Or(os.Getenv(variable(p.program, "MAIL_FROM")), "tickets@example.test"),
		UnsubscribeURL: os.Getenv(unsubscribeVariable), Templates: templates,
		Log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)),
	})
	if err != nil {
		return "", err
	}
	data, err := p.readData(cmd.InOrStdin())
	if err != nil {
		return "", fmt.Errorf("--data: %w", err)
	}
	channel, err := p.channelOf(templates, name)
	if err != nil {
		return "", err
	}
	in, err := templates.SampleFor(channel, name, p.locale, data)
	if err != nil {
		return "", err
	}
	if channel == contract.SMS {
		templates = templates.SMS()
	}
	if used, ok := templates.Locale(name, in.WantedLocale()); !ok {
		cmd.PrintErrf("%s has no locale %q: this recipient gets %s\n", name, in.WantedLocale(), used)
	}
	if channel == contract.SMS {
		return p.sms(cmd, r, in)
	}
	in.To, in.Date = cmp.Or(in.Data.Recipient, "reader@example.test"), time.Now()
	return p.render(r, in)
}

func (p preview) channelOf(t *render.Templates, name string) (contract.Channel, error) {
	switch c := contract.Channel(strings.ToUpper(p.channel)); {
	case c == contract.Email, c == contract.SMS:
		return c, nil
	case c != "":
		return "", fmt.Errorf("--channel is %q, must be email or sms", p.channel)
	case len(t.Locales(name)) == 0 && len(t.SMS().Locales(name)) > 0:
		return contract.SMS, nil
	}
	return contract.Email, nil
}

// sms returns the text, and says on stderr what it costs.
func (p preview) sms(cmd *cobra.Command, r *render.Renderer, in render.Rendering) (string, error) {
	if p.format != "text" {
		return "", fmt.Errorf("--format is %q, but an SMS is only text", p.format)
	}
	content, err := r.Content(in)
	if err != nil {
		return "", err
	}
	n, outside := render.Segments(content.Text)
	cmd.PrintErrf("segments: %d\n", n)
	if outside != 0 {
		cmd.PrintErrf("%q is not in the GSM alphabet, so a segment holds 70 characters instead of 160\n", outside)
	}
	return content.Text + "\n", nil
}

func (p preview) readData(stdin io.Reader) ([]byte, error) {
	if text := strings.TrimSpace(p.data); strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
		return []byte(text), nil
	}
	if p.data != "-" {
		f, err := os.Open(p.data)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }() // only read
		stdin = f
	}
	const most = 1 << 20
	data, err := io.ReadAll(io.LimitReader(stdin, most+1))
	if len(data) > most {
		return nil, fmt.Errorf("has more than %d bytes", most)
	}
	return data, err
}

func (p preview) render(r *render.Renderer, in render.Rendering) (string, error) {
	if p.format == "eml" {
		m, err := r.Render(in)
		return strings.ReplaceAll(string(m.Bytes), "\r\n", "\n"), err
	}
	content, err := r.Content(in)
	switch {
	case err != nil:
		return "", err
	case p.format == "text":
		return "Subject: " + content.Subject + "\n\n" + strings.TrimSuffix(content.Text, "\n") + "\n", nil
	case p.format == "html" && content.HTML == "":
		return "", fmt.Errorf("%s has no .html file in this locale: the email is plain text", in.Template)
	case p.format == "html":
		return content.HTML, nil
	}
	return "", fmt.Errorf("--format is %q, must be text, html or eml", p.format)
}
