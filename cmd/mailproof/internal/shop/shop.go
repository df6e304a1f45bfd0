// Package shop is the application that "mailproof demo" tests. For each order it sends a receipt and
// a ticket. The buggy shop has two common bugs; the fixed one has neither.
//
// Its database is two files. Each line of "orders" is an order, and each line of "done" is work that
// is not done again after a restart. It knows nothing about the test: it imports nothing of this module.
package shop

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/smtp"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// pause is the time before another attempt, and between two looks for new orders.
const pause = 20 * time.Millisecond

type email struct{ to, subject string }

type shop struct {
	dir, server string
	done        map[string]bool // by an earlier process
}

// buggy treats an order as one job, as a simple job queue does.
func (s *shop) buggy(ctx context.Context, order string, receipt, ticket email) error {
	if s.done[order] {
		return nil
	}
	// The first bug: the job leaves the queue before its emails are sent.
	if err := s.note(order); err != nil {
		return err
	}
	// The second bug: after an error, the whole job is repeated.
	return retry(ctx, func() error {
		if err := s.send(receipt); err != nil {
			return err
		}
		return s.send(ticket)
	})
}

// fixed repeats only the email that failed, and notes it after the mail server has accepted it.
func (s *shop) fixed(ctx context.Context, _ string, receipt, ticket email) error {
	for _, e := range []email{receipt, ticket} {
		if s.done[e.subject] {
			continue
		}
		if err := retry(ctx, func() error { return s.send(e) }); err != nil {
			return err
		}
		if err := s.note(e.subject); err != nil {
			return err
		}
	}
	return nil
}

// Work sends the emails of the orders in dir to a mail server, until ctx ends.
func Work(ctx context.Context, dir, server string, fixed bool) error {
	s := &shop{dir: dir, server: server, done: map[string]bool{}}
	done, err := s.lines("done")
	if err != nil {
		return err
	}
	for _, work := range done {
		s.done[work] = true
	}
	handle := s.buggy
	if fixed {
		handle = s.fixed
	}
	for seen := 0; sleep(ctx) == nil; {
		orders, err := s.lines("orders")
		if err != nil {
			return err
		}
		for ; seen < len(orders) && ctx.Err() == nil; seen++ {
			n, to, _ := strings.Cut(orders[seen], " ")
			if err := handle(ctx, n, email{to, "Receipt for order " + n}, email{to, "Ticket for order " + n}); err != nil {
				return err
			}
		}
	}
	return nil
}

// lines reads a file, without a last line that is still being written.
func (s *shop) lines(name string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1], err
}

func (s *shop) note(work string) error {
	f, err := os.OpenFile(filepath.Join(s.dir, "done"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(work + "\n")
	return errors.Join(err, f.Close())
}

func retry(ctx context.Context, do func() error) error {
	for err := do(); err != nil; err = do() {
		log.Printf("trying again after: %v", err)
		if err := sleep(ctx); err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context) error {
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// send is not [smtp.SendMail], which also returns an error if only the QUIT after an accepted email fails.
func (s *shop) send(e email) error {
	c, err := smtp.Dial(s.server)
	if err != nil {
		return err
	}
	defer func() { _, _ = c.Quit(), c.Close() }()
	const from = "shop@example.com"
	if err := c.Mail(from); err != nil {
		return err
	}
	if err := c.Rcpt(e.to); err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "From: %s\nTo: %s\nSubject: %s\n\n%[3]s. Thank you!\n", from, e.to, e.subject)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	log.Printf("sent %q to %s", e.subject, e.to)
	return nil
}
