package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"net"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	texttemplate "text/template"

	"github.com/riverqueue/river"
	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
)

// Sender renders notifyd's templates and sends over kept connections.
type Sender struct {
	river.WorkerDefaults[Offer]
	client *mail.Client
	kept   chan *smtp.Client                 // nil stands for one that is not open
	text   map[string]*texttemplate.Template // by name, such as offer.en
	html   map[string]*htmltemplate.Template
}

func newSender(server, templates string, connections int) (*Sender, error) {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		return nil, err
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return nil, err
	}
	s := &Sender{kept: make(chan *smtp.Client, connections), text: map[string]*texttemplate.Template{}, html: map[string]*htmltemplate.Template{}}
	if s.client, err = mail.NewClient(host, mail.WithTLSPolicy(mail.NoTLS), mail.WithPort(number), mail.WithoutNoop(), mail.WithoutRset()); err != nil {
		return nil, err
	}
	for range connections {
		s.kept <- nil
	}
	funcs := map[string]any{"join": func(list []string) string { return strings.Join(list, ", ") }}
	for _, name := range []string{"offer.en", "offer.vi", "ticket-confirmed.en", "ticket-confirmed.vi"} {
		file := filepath.Join(templates, name)
		if s.text[name], err = texttemplate.New(name + ".txt").Funcs(funcs).ParseFiles(file + ".txt"); err != nil {
			return nil, err
		}
		if s.html[name], err = htmltemplate.New(name + ".html").Funcs(funcs).ParseFiles(file + ".html"); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Sender) Work(ctx context.Context, job *river.Job[Offer]) error {
	message, err := s.compose(job.Args)
	if err != nil {
		return river.JobCancel(err)
	}
	return s.send(ctx, message)
}

func (s *Sender) send(ctx context.Context, message *mail.Msg) (err error) {
	conn := <-s.kept
	defer func() { s.kept <- conn }()
	if conn == nil {
		if conn, err = s.client.DialToSMTPClientWithContext(ctx); err != nil {
			return err
		}
	}
	if err = s.client.SendWithSMTPClient(conn, message); err != nil {
		err, conn = errors.Join(err, conn.Close()), nil
	}
	return err
}

func language(locale string) string {
	if strings.HasPrefix(strings.ToLower(locale), "vi") {
		return "vi"
	}
	return "en"
}

func (s *Sender) compose(o Offer) (*mail.Msg, error) {
	name := "offer." + language(o.Data.Locale)
	sum := sha256.Sum256([]byte(o.To))
	key := fmt.Sprintf("campaign:%s:%x", o.Campaign, sum[:16])
	unsubscribe := fmt.Sprintf("https://example.test/unsubscribe?key=%s&sig=%x", url.QueryEscape(key), sum[16:])
	fields := map[string]any{
		"Headline": o.Data.Headline, "Name": o.Data.Name, "Link": o.Data.Link, "Unsubscribe": unsubscribe,
		"Paragraphs": strings.Split(strings.ReplaceAll(o.Data.Text, "\r", ""), "\n\n"),
	}
	m := mail.NewMsg()
	m.Subject(o.Data.Headline)
	m.SetGenHeader("X-Dedupe-Key", key)
	m.SetGenHeader(mail.HeaderListUnsubscribe, "<"+unsubscribe+">")
	m.SetGenHeader(mail.HeaderListUnsubscribePost, "List-Unsubscribe=One-Click")
	return m, errors.Join(
		m.From("tickets@example.test"), m.To(o.To),
		m.SetBodyTextTemplate(s.text[name].Lookup("body"), fields), m.AddAlternativeHTMLTemplate(s.html[name], fields),
	)
}
