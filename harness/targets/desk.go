package targets

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/guardian"
)

// Desk is how a person reaches a system that runs: by its commands, and over HTTP.
type Desk struct {
	p *Pipeline
	// Service sends the emails: notifyd or monolithd.
	Service  string
	from, db string
}

// Desk returns the desk of the pipeline.
func (p *Pipeline) Desk() Desk {
	if p.monolith {
		return Desk{p, "monolithd", "orders@example.test", monolithDB}
	}
	return Desk{p, "notifyd", "tickets@example.test", notifyDB}
}

// Desk returns the desk of monolithd.
func (m *Monolith) Desk() Desk { return m.p.Desk() }

// Bookings returns the desk of the pipeline's booking service.
func (d Desk) Bookings() Desk { return Desk{d.p, "bookingd", d.from, bookingDB} }

// Command runs a command of the service in its environment. settings change that, by their names without the
// prefix. The error of a command that fails is the end of its standard error.
func (d Desk) Command(ctx context.Context, settings map[string]string, args ...string) ([]byte, error) {
	prog := d.p.programs[slices.IndexFunc(d.p.programs, func(prog *program) bool { return prog.name == d.Service+"-1" })]
	command := prog.command
	command.Args, command.Env = args, slices.Clone(command.Env)
	for name, value := range settings {
		name = strings.ToUpper(d.Service) + "_" + name + "="
		command.Env = append(slices.DeleteFunc(command.Env, func(kv string) bool { return strings.HasPrefix(kv, name) }), name+value)
	}
	out, err := prog.run(ctx, d.p.cfg.LogDir, command)
	if exit, ok := errors.AsType[*guardian.ExitError](err); ok {
		err = errors.New(exit.Stderr)
	}
	return out, err
}

// Folder writes files into a new folder beside the logs, and returns its path.
func (d Desk) Folder(files map[string]string) (string, error) {
	all := filepath.Join(d.p.cfg.LogDir, "handed-in")
	if err := os.MkdirAll(all, 0o755); err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(all, "")
	for name, content := range files {
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, name), []byte(content), 0o644)
		}
	}
	return folder, err
}

// Call makes a request to the processes of the service in turn; below /bookings, to those of bookingd.
func (d Desk) Call(ctx context.Context, method, path string, body []byte) (status int, said []byte, err error) {
	service := d.Service
	if strings.HasPrefix(path, "/bookings") {
		service = "bookingd"
	}
	return d.p.exchange(ctx, method, d.p.nextOf(service, (*program).addr), path, body)
}

// Produce writes an event to the topic of the pipeline, as another service does.
func (d Desk) Produce(ctx context.Context, key string, body []byte) error {
	return d.p.produce(ctx, key, body)
}

// State is that of an email's row, in the words of package evidence; "" if there is none.
func (d Desk) State(ctx context.Context, key string) (string, error) {
	states, err := query(ctx, d.p.dbs[d.db], "state of an email", `SELECT lower(status) FROM notifications WHERE dedupe_key = $1`, pgx.RowTo[string], key)
	return cmp.Or(states...), err
}

// CampaignKey is the dedupe key of one recipient's email in a campaign.
func (d Desk) CampaignKey(id, recipient string) string { return d.p.CampaignKey(id, recipient) }

// Envelope is an email of the service without its text and its HTML.
func (d Desk) Envelope(subject string) evidence.Email { return envelope(d.from, d.smtp(), "", subject) }

// Offer is the email of the template offer.
func (d Desk) Offer(name, locale, headline, text, link string) evidence.Email {
	return offer(d.smtp(), evidence.TheSignature, offerData{Name: name, Locale: localeShown(locale, d.p.cfg.FallbackLocale), Headline: headline, Text: text, Link: link})
}

// Ticket returns the email of a booking, and the fields that its customer has entered for it.
func (d Desk) Ticket(booking string) (email *evidence.Email, fields map[string]any) {
	fields = requestOf(booking, "")
	delete(fields, "recipient")
	delete(fields, futureField)
	return ticket(d.from, d.smtp(), booking, d.p.cfg.FallbackLocale), fields
}

func (d Desk) smtp() bool { return d.p.cfg.ResendURL == "" }
