package trace

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// advise returns the commands that fit the states. A message that waits or has arrived needs none.
func advise(s Report) []Advice {
	if len(s.Mails) == 0 && len(s.Deleted) == 0 {
		return adviseOnMissing(s)
	}
	var all []Advice
	for _, m := range s.Mails {
		if m.discarded || m.Erased || isSentAgain(s, m) {
			continue
		}
		add := func(text, command string) {
			key := m.DedupeKey
			if strings.HasPrefix(command, "send-again") { // it refuses the key of a copy
				key, _, _ = strings.Cut(key, again)
			}
			command = s.program() + " " + strings.Replace(command, "KEY", shellWord(key), 1)
			all = append(all, Advice{Key: m.DedupeKey, Text: text, Command: command})
		}
		switch status := delivery.Status(m.Status); {
		case status == delivery.Unknown:
			add("To find out from the provider's log whether it arrived:", "unknown reconcile --key KEY")
			add("If that cannot tell, and the recipient has it:", `unknown sent KEY --why "the recipient has it"`)
			add("If the provider never accepted it:", `unknown not-sent KEY --why "the provider does not have it"`)
			if !m.Facts.IsCancelled() {
				add("If nobody can tell, replace it by a copy, at the risk of a duplicate:", `send-again KEY --note --why "the recipient does not have it"`)
			}
		case m.Facts.IsCancelled():
		case status == delivery.Dead:
			if !m.Facts.HasMalformedRecipient() {
				add("Once the cause is fixed, send it:", `dlq replay --key KEY --why "the cause is fixed"`)
			}
			if contract.MailType(m.Type) != contract.Marketing {
				add("If the address is wrong, send a copy to the right one:", `send-again KEY --to ADDRESS --why "the address was wrong"`)
			}
			add("If it cannot be fixed, discard it:", `dlq discard --key KEY --why "it cannot be delivered"`)
		case m.tone == Bad && contract.MailType(m.Type) != contract.Marketing: // it bounced or expired
			add("If the address works and the message is still useful:", `send-again KEY --why "it did not arrive"`)
			if status == delivery.Sent {
				add("If the address is wrong, send a copy to the right one:", `send-again KEY --to ADDRESS --why "the address was wrong"`)
			}
		}
	}
	return all
}

// isSentAgain reports that the message has a later sending, whose state counts instead.
func isSentAgain(s Report, m Mail) bool {
	first, _, _ := strings.Cut(m.DedupeKey, again)
	return slices.ContainsFunc(s.Mails, func(other Mail) bool {
		return strings.HasPrefix(other.DedupeKey, first+again) && other.Created.After(m.Created)
	})
}

var ticketKey = regexp.MustCompile(`^ticket:(.+?)(:v\d+)?(:sms)?(:resend:\d+)?$`)

func adviseOnMissing(s Report) []Advice {
	if s.monolith || ParseQuery(s.Asked).Address != "" {
		return nil
	}
	parked := Advice{Text: "To see whether its event could not be handled:", Command: "notifyd parked list"}
	if contract.IsRequestKey(s.Asked) || strings.HasPrefix(s.Asked, "campaign:") {
		return []Advice{parked}
	}
	booking := ticketKey.ReplaceAllString(s.Asked, "$1")
	return []Advice{
		{Text: "To see whether the booking's event was written and published:", Command: "bookingd outbox find -- " + shellWord(booking)},
		parked,
	}
}

var plainWord = regexp.MustCompile(`^[\w.:@+/=-]+$`)

func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
