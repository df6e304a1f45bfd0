package learn

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/fakes/ledger"
)

// mismatch is an error that shows in what the mail server has read. libfaketime does not cause it, so
// its run is not repeated without libfaketime.
type mismatch struct{ error }

func (m mismatch) Unwrap() error { return m.error }

// refusedAddress quotes the first sender or recipient that the mail server has refused permanently, "" if there is none.
func refusedAddress(r *facts.Record) string {
	for _, c := range r.Connections {
		for i := 1; i < len(c.Lines); i++ {
			command, reply := c.Lines[i-1], c.Lines[i]
			verb, _, _ := strings.Cut(strings.ToUpper(command.Text), " ")
			namesAddress := command.Kind == ledger.LineClient && (verb == "RCPT" || verb == "MAIL")
			if !namesAddress || reply.Kind != ledger.LineServer || !strings.HasPrefix(reply.Text, "5") {
				continue
			}
			text := fmt.Sprintf("no email arrived: the application sent %.200q, and the mail server refused that with %q.", command.Text, reply.Text)
			if strings.Contains(command.Text, "$") {
				text += "\nA variable was not replaced: a shell does not replace $EMAIL in single quotes."
			}
			return text
		}
	}
	return ""
}

// wrongCustomers explains a run in which emails arrived, but none that the file promises.
func wrongCustomers(r *facts.Record, f application.File) error {
	received := r.Recipients()
	if f.Expect == "" {
		advice := "Let order use $EMAIL."
		if strings.Contains(f.Order, "EMAIL") {
			advice = "order has $EMAIL, so the application changes the address or ignores it."
		}
		return fmt.Errorf(`no email arrived at $EMAIL, such as %s, but at %s.
%s If the application always sends to the same address, write workload instead of order`, r.Orders[0].Email, judge.Some(received), advice)
	}
	arrived := facts.Filter(r.Rows, func(a ledger.Attempt) bool { return a.Stored })
	for _, line := range r.Listed {
		if a, ok := facts.Find(arrived, func(a ledger.Attempt) bool { return facts.RecipientOf(a) == line.Recipient }); ok {
			return fmt.Errorf(`the emails arrived, but none with the subject that expect printed. For %s:
  expect printed: %q
  arrived:        %q
Either the application sends the wrong subject, or expect prints something else behind the recipient`, line.Recipient, line.Name, a.Subject)
		}
	}
	return fmt.Errorf(`none of the emails that expect printed arrived, but others did.
  expect printed: %s
  arrived:        %s
Either the application sends to the wrong recipients, or expect prints the wrong ones`,
		strings.TrimSpace(r.Listed[0].Recipient+" "+r.Listed[0].Name), arrived[0].Recipient+" "+arrived[0].Subject)
}

// nothingArrived says first what the mail server has seen: if it saw an email, its address is right.
func nothingArrived(r *facts.Record, within time.Duration) string {
	if i := slices.IndexFunc(r.Rows, func(a ledger.Attempt) bool { return a.Code >= 400 }); i >= 0 {
		return fmt.Sprintf("the mail server refused an email with %q, and none arrived within %s.", r.Rows[i].Reply, within)
	}
	switch {
	case slices.ContainsFunc(r.Rows, func(a ledger.Attempt) bool { return a.Stage == "mail" }):
		return fmt.Sprintf("the application reached the mail server, but named no recipient, so no email arrived within %s.", within)
	case len(r.Rows) > 0:
		return fmt.Sprintf("the application reached the mail server, but finished no email within %s.", within)
	case r.Pending != nil && *r.Pending > 0:
		return fmt.Sprintf("the emails were queued, and nothing sent them: after %s, pending still counts %d, and no attempt was seen.\n%s", within, *r.Pending, judge.AddSender)
	}
	text := fmt.Sprintf(`no email arrived within %s, neither at $SMTP_HOST:$SMTP_PORT nor at the API of a provider.
Check that env gives the application the address of its mail server, and that processes has the worker that sends.`, within)
	if len(r.Orders) > 0 && strings.HasSuffix(r.Orders[0].Email, "example.com") {
		text += "\nSome applications send nothing to addresses that end with example.com. Then add this line to the file: domain: shop.example"
	}
	return text
}

// noRecipient explains an output of expect of which no line begins with an address.
func noRecipient(printed string, arrived int) error {
	if printed == "" {
		return fmt.Errorf("expect printed nothing, but %s arrived", judge.Emails(arrived))
	}
	lines := strings.Split(printed, "\n")
	i := max(0, slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "@") }))
	return fmt.Errorf(`no line that expect printed begins with a recipient: line %d is %.200q.
Print the address in the first column, and behind it nothing or the subject`, i+1, strings.TrimSpace(lines[i]))
}
