package trial

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/internal/sleep"
	"mailproof/internal/textfile"
)

// queries runs the commands that ask the application about its emails: expect, pending and handed-over. Their
// answers go into the record.
type queries struct {
	plan   *Plan
	system *application.System
	rec    *recorder

	printed string // by expect, the last time
}

// readExpect asks the application which emails it has to send. After the clock was moved, orders may
// have expired, so the answer only adds emails that may arrive.
func (q *queries) readExpect(ctx context.Context) error {
	if q.plan.File.Expect == "" {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, q.plan.File.Within)
	defer cancel()
	out, err := q.system.Shell.LoggedOutput(limited, "expect", q.plan.File.Expect)
	first := q.rec.snapshot().Listed == nil
	for err != nil && first && !q.plan.learning() && sleep.For(limited, time.Second) { // the process that it asks may have been killed
		out, err = q.system.Shell.LoggedOutput(limited, "expect", q.plan.File.Expect)
	}
	switch {
	case err == nil:
		q.rec.update(func(r *facts.Record) {
			q.printed = out
			r.List(ofCustomers(linesOf(out), q.plan.File))
		})
	case first:
		return fmt.Errorf("expect: %w", err)
	}
	return nil
}

// noteUnlisted asks expect about the failed orders that have an email, before a repeat or open changes the answer.
func (q *queries) noteUnlisted(ctx context.Context, failed []string) {
	emailed := facts.Filter(failed, func(customer string) bool { return slices.Contains(q.rec.snapshot().Recipients(), customer) })
	if q.plan.File.Expect == "" || len(emailed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, q.plan.File.Within)
	defer cancel()
	out, err := q.system.Shell.LoggedOutput(ctx, "expect", q.plan.File.Expect)
	if err != nil {
		return // it is asked again after the repeats, and must succeed then
	}
	lines := facts.Filter(ofCustomers(linesOf(out), q.plan.File), func(l record.Line) bool { return slices.Contains(emailed, l.Recipient) })
	unlisted := slices.DeleteFunc(emailed, func(customer string) bool {
		return slices.ContainsFunc(lines, func(l record.Line) bool { return l.Recipient == customer })
	})
	q.rec.update(func(r *facts.Record) {
		r.Unlisted = append(r.Unlisted, lines...)
		if len(unlisted) > 0 {
			r.Notes = append(r.Notes, judge.Some(unlisted)+" had an email for a failed order that expect did not list, until mailproof sent the order again. "+
				"If a client may give up instead, that is sent-before-commit.")
		}
	})
}

// readPending asks the application how many emails it still has to send.
func (q *queries) readPending(ctx context.Context) error {
	if q.plan.File.Pending == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.plan.File.Within)
	defer cancel()
	out, err := q.system.Shell.Output(ctx, q.plan.File.Pending)
	if err != nil {
		return fmt.Errorf("pending: %w", err)
	}
	left, err := strconv.Atoi(out)
	if err != nil {
		return fmt.Errorf("pending printed %q, not a number", out)
	}
	q.rec.update(func(r *facts.Record) { r.Pending = &left })
	return nil
}

// readHandedOver asks the application which emails it has handed to an operator.
func (q *queries) readHandedOver(ctx context.Context) error {
	file := q.plan.File
	if file.HandedOver == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, file.Within)
	defer cancel()
	out, err := q.system.Shell.LoggedOutput(ctx, "handed-over", file.HandedOver)
	if err != nil {
		return fmt.Errorf("handed-over: %w", err)
	}
	q.rec.update(func(r *facts.Record) { r.HandedOver = ofCustomers(linesOf(out), file) })
	return nil
}

// linesOf reads a recipient on each line, and behind it what else names the email. Database clients
// put a tab or a bar between the two.
func linesOf(out string) []record.Line {
	lines := []record.Line{}
	for line := range strings.Lines(string(textfile.Decode([]byte(out)))) {
		recipient, name := strings.TrimSpace(line), ""
		if at := strings.IndexAny(recipient, " \t|"); at >= 0 {
			recipient, name = recipient[:at], strings.TrimPrefix(strings.TrimSpace(recipient[at:]), "|")
		}
		if strings.Contains(recipient, "@") || phoneNumber.MatchString(recipient) { // not a heading, or a line that a framework logs
			lines = append(lines, record.Line{Recipient: strings.ToLower(strings.Trim(recipient, "<>")), Name: strings.TrimSpace(name)})
		}
	}
	return lines
}

// phoneNumber is a recipient that expect may print.
var phoneNumber = regexp.MustCompile(`^(whatsapp:)?\+[1-9]\d{6,14}$`)

// ofCustomers names the text messages that expect lists as the ledger does.
func ofCustomers(lines []record.Line, f application.File) []record.Line {
	for i, line := range lines {
		if phoneNumber.MatchString(line.Recipient) {
			lines[i] = record.Line{Recipient: f.Customer(line.Recipient), Name: application.SMS + line.Name}
		}
	}
	return lines
}
