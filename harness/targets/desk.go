package targets

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/guardian"
)

// Desk is how a person reaches a system that runs: by its commands, and over HTTP.
type Desk struct {
	// Service sends the emails: notifyd or monolithd.
	Service string

	api   api
	model *Model
	db    *pgxpool.Pool // of the service

	bookingDB *pgxpool.Pool // of the pipeline
	topics    *Topics       // of the pipeline
}

// Bookings returns the desk of the pipeline's booking service.
func (d Desk) Bookings() Desk {
	d.Service = "bookingd"
	d.db = d.bookingDB
	return d
}

// Command runs a command of the service in its environment. settings change that, by their names without the
// prefix. The error of a command that fails is the end of its standard error.
func (d Desk) Command(ctx context.Context, settings map[string]string, args ...string) ([]byte, error) {
	prog, err := d.api.services.named(d.Service + "-1")
	if err != nil {
		return nil, err
	}
	command := prog.command
	command.Args, command.Env = args, slices.Clone(command.Env)
	for name, value := range settings {
		name = strings.ToUpper(d.Service) + "_" + name + "="
		command.Env = append(slices.DeleteFunc(command.Env, func(kv string) bool { return strings.HasPrefix(kv, name) }), name+value)
	}
	out, err := prog.run(ctx, d.api.services.logDir, command)
	if exit, ok := errors.AsType[*guardian.ExitError](err); ok {
		err = errors.New(exit.Stderr)
	}
	return out, err
}

// Folder writes files into a new folder beside the logs, and returns its path.
func (d Desk) Folder(files map[string]string) (string, error) {
	all := filepath.Join(d.api.services.logDir, "handed-in")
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
	return d.api.exchange(ctx, method, d.api.next(service), path, body)
}

// Produce writes an event to the topic of the pipeline, as another service does.
func (d Desk) Produce(ctx context.Context, key string, body []byte) error {
	return d.topics.produce(ctx, key, body)
}

// State is that of an email's row, in the words of package evidence; "" if there is none.
func (d Desk) State(ctx context.Context, key string) (string, error) {
	states, err := query(ctx, d.db, "state of an email", `SELECT lower(status) FROM notifications WHERE dedupe_key = $1`, pgx.RowTo[string], key)
	return cmp.Or(states...), err
}

// Envelope is an email of the service without its text and its HTML.
func (d Desk) Envelope(subject string) evidence.Email {
	return envelope(d.model.from, d.model.smtp, "", subject)
}

// Offer is the email of the template offer.
func (d Desk) Offer(name, locale, headline, text, link string) evidence.Email {
	return offer(d.model.smtp, evidence.TheSignature, offerData{Name: name, Locale: localeShown(locale, d.model.fallbackLocale), Headline: headline, Text: text, Link: link})
}

// Ticket returns the email of a booking, and the fields that its customer has entered for it.
func (d Desk) Ticket(booking string) (email *evidence.Email, fields map[string]any) {
	fields = requestOf(booking, "")
	delete(fields, "recipient")
	delete(fields, futureField)
	return d.model.Ticket(booking), fields
}

// Remind asks notifyd or monolithd over HTTP for the reminder of a booking, and writes the answer into o.
func (d Desk) Remind(ctx context.Context, o *evidence.Op, n Notification) {
	o.Email = d.model.notification(n)
	o.Terms.Reminds = ticketKey(n.Booking, 1)
	d.api.call(ctx, o, http.MethodPost, d.api.next(d.Service), "/notifications", n.request())
}
