package people

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// arrivesWithin is how long an operator waits for emails. Another fault may keep them from their customers.
const arrivesWithin = 8 * time.Second

// stored is an email that the mail server has.
type stored struct{ key, recipient string }

// arrived returns n emails of this person that the mail server has stored, and whose rows are in this state.
func (p *Person) arrived(ctx context.Context, n int, state string) (all []stored) {
	ctx, cancel := context.WithTimeout(ctx, arrivesWithin)
	defer cancel()
	for len(all) < n && sleep.For(ctx, 4*pause) {
		for _, a := range p.Ledger() {
			if one := (stored{a.Key, a.Recipient}); a.Stored && strings.HasPrefix(a.Recipient, p.ID) && !slices.Contains(all, one) {
				if is, _ := p.Desk.State(ctx, a.Key); is == state { // after an error it is read again
					all = append(all, one)
				}
			}
		}
	}
	return all
}

// resendNotes are those of the built-in templates, by the language of the HTML.
func resendNotes() map[string]string {
	return map[string]string{
		"lang=en": "We are sending this message again. If you already have it, please ignore this one.",
		"lang=vi": "Chúng tôi gửi lại thông báo này. Nếu bạn đã nhận được, vui lòng bỏ qua.",
	}
}

// SendAgain lets customers book, and sends their emails again, with and without a note. It also gives the commands that
// must be refused, and those that must change nothing.
func SendAgain(ctx context.Context, p *Person) {
	p.expect(ctx, p.request(http.MethodGet, "/readyz", nil), done())
	v := p.invoice("invoice")
	p.expect(ctx, p.request(http.MethodPost, "/notifications", v.request()), done(), p.asks(v, evidence.ByHTTP))
	p.Book(ctx, 3, "again.test")
	tickets := 0
	for _, m := range p.arrived(ctx, 4, "sent") {
		booking, isTicket := strings.CutPrefix(m.key, "ticket:")
		if !isTicket {
			p.sendAgain(ctx, m, *p.asks(v, evidence.ByHTTP).Email, "This is a copy of your invoice.")
			p.expect(ctx, p.command("dlq", "inspect", v.key), refused(0, "write the whole key", m.key))
			continue
		}
		email, _ := p.Desk.Ticket(booking)
		switch tickets++; tickets {
		case 1:
			p.sendAgain(ctx, m, *email, resendNotes()[email.HTML[0]])
			p.expect(ctx, p.command(audited("send-again", m.key+":resend:1")...), refused(0, "second sending"))
			p.expect(ctx, p.command("trace", booking), done(m.key, m.key+":resend:1"))
		case 2:
			p.sendAgain(ctx, m, *email, "")
			p.expect(ctx, p.command(audited("send-again", booking)...), refused(0, "write the whole key", m.key))
			p.expect(ctx, p.command(audited("dlq", "replay", "--key", m.key)...), done("is SENT, not DEAD").or(refused(0, "is SENT, not DEAD")))
		default:
			p.expect(ctx, p.command(audited("unknown", "sent", m.key)...), refused(0, "is SENT, not UNKNOWN"))
			p.expect(ctx, p.command("erase", m.recipient), done())
			p.expect(ctx, p.command(audited("send-again", m.key)...), refused(0, "erased"))
		}
	}
	p.expect(ctx, p.command(audited("send-again", "ticket:"+p.ID)...), refused(0, "check the spelling"))
	wrong := [][]string{
		{"--why", "send-again", "ticket:" + p.ID, "--actor", "mailproof"},
		{"--all", "dlq", "replay", "--actor", "mailproof", "--why", "no selection"},
		{"--all", "dlq", "discard", "--actor", "mailproof", "--why", "no selection"},
		{"limit", "dlq", "list", "--limit", "10001"},
		{"type", "dlq", "list", "--type", "letter"},
		{"older", "dlq", "list", "--older-than", "yesterday"},
		{"rate", "dlq", "replay", "--all", "--rate", "-1", "--dry-run", "--actor", "mailproof"},
	}
	for _, args := range wrong {
		p.expect(ctx, p.command(args[1:]...), refused(0, strings.TrimLeft(args[0], "-")))
	}
	p.expect(ctx, p.command(audited("dlq", "discard", "--all", "--dry-run")...), done())
}

// SendBouncedAgain sends three tickets again that have bounced.
func SendBouncedAgain(ctx context.Context, p *Person) {
	var keys []string
	for _, a := range p.Ledger() {
		booking, isTicket := strings.CutPrefix(a.Key, "ticket:")
		bounced := a.Stored && strings.Contains(a.Fault, "lifecycle:bounce")
		if !isTicket || !bounced || slices.Contains(keys, a.Key) {
			continue
		}
		email, _ := p.Desk.Ticket(booking)
		p.sendAgain(ctx, stored{a.Key, a.Recipient}, *email, "")
		if keys = append(keys, a.Key); len(keys) == 3 {
			return
		}
	}
}

// sendAgain does not repeat the command if the second email has a row: each run would send another.
func (p *Person) sendAgain(ctx context.Context, m stored, email evidence.Email, note string) {
	second, command := m.key+":resend:1", p.command(audited("send-again", m.key)...)
	if note != "" {
		command = p.command(audited("send-again", m.key, "--note")...)
		email.Text, email.HTML = note+"\n\n"+email.Text, slices.Insert(slices.Clone(email.HTML), noteAt(email), note)
		// A user's template may have another language than the built-in one.
		email.Values = slices.Concat(email.Values, slices.Sorted(maps.Values(resendNotes())))
	}
	p.expect(ctx, step{command.what, func(ctx context.Context) answer {
		switch state, err := p.Desk.State(ctx, second); {
		case err != nil:
			return answer{text: err.Error()}
		case state != "":
			return answer{done: true, text: second}
		}
		return command.do(ctx)
	}}, done(second), evidence.Op{Name: evidence.OpNotify, Key: second, Recipient: m.recipient, Email: &email, Terms: evidence.Terms{Way: evidence.ByCommand}})
}

// noteAt is the first block that a reader sees: a ticket has a title in its head.
func noteAt(email evidence.Email) int {
	if strings.HasPrefix(email.Headers["Subject"], "Invoice") {
		return 1
	}
	return 2
}

// UnknownDomain has the customers of [DecideUnknown]. The reply to their emails must be lost.
const UnknownDomain = "unanswered.test"

// DecideUnknown follows docs/runbooks/reconcile-unknown.md for emails that arrived and are UNKNOWN. Under a
// policy that sends them again there are none.
func DecideUnknown(ctx context.Context, p *Person) {
	p.Book(ctx, 2, UnknownDomain)
	for i, m := range p.arrived(ctx, 2, "unknown") {
		if i == 0 {
			p.expect(ctx, p.command("unknown", "list", "--json"), done())
		}
		// The reconciler may have been faster.
		want := done().or(refused(0, "is SENT, not UNKNOWN"))
		p.expect(ctx, p.command(audited("unknown", "sent", m.key)...), want, evidence.Op{Name: evidence.OpFound, Key: m.key})
		p.expect(ctx, p.command("dlq", "inspect", m.key), done("SENT"))
	}
	p.expect(ctx, p.command("unknown", "reconcile"), done())
}
