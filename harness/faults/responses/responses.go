// Package responses lists the ways in which a fake provider answers the messages of a scenario. The fault makes its
// rules from this list, and the checks take from it what must become of each message.
package responses

import (
	"slices"
	"strings"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// Response is how the mail server answers an email. Its name begins the recipient's address, so that
// the checks can tell the emails apart.
type Response struct {
	Name  string
	Share int // of all emails, in fiftieths
	// The server's reply; code 0: it accepts.
	Stage    script.Stage
	Code     int
	Enhanced string
	Times    int // to its first attempts only; 0: to all
	// Forms are malformed addresses, as formats for the local part.
	Forms []string
	// SMS is for a number. Twilio is the number of a permanent error.
	SMS    bool
	Twilio string
}

// OfEmails returns the responses to the emails of the faults phase. Reply codes: RFC 5321 section 4.2.2,
// enhanced ones RFC 3463 section 3.
func OfEmails() []Response {
	return []Response{
		{Name: "malformed", Share: 7, Forms: []string{
			"%s", "%s@", "@%s.customers.test", "%s@customers@@customers.test", "%s guest@customers.test",
			"%s@customers..test", "<%s@customers.test>", "%s,guest@customers.test",
			`"%s guest"@customers.test`, // RFC 5322 allows it, and each server reads it in its own way
		}},
		{Name: "unknown-user", Share: 6, Stage: smtp.StageRcpt, Code: 550, Enhanced: "5.1.1"},
		{Name: "bad-mailbox", Share: 5, Stage: smtp.StageRcpt, Code: 550, Enhanced: "5.1.3"},
		{Name: "too-large", Share: 5, Stage: smtp.StageDot, Code: 552, Enhanced: "5.3.4"},
		{Name: "rejected", Share: 5, Stage: smtp.StageDot, Code: 554, Enhanced: "5.7.1"},
		{Name: "greylisted", Share: 6, Stage: smtp.StageRcpt, Code: 451, Enhanced: "4.7.1", Times: 1},
		{Name: "busy", Share: 4, Stage: smtp.StageDot, Code: 452, Enhanced: "4.3.1", Times: 2},
		{Name: "full", Share: 2, Stage: smtp.StageRcpt, Code: 452, Enhanced: "4.2.2"},
		{Name: "welcome", Share: 10},
	}
}

func (f Response) Rule() script.Rule {
	r := script.Rule{
		ID:     f.Name,
		Match:  script.Match{Recipient: f.Name + "*"},
		Action: script.Action{Kind: script.Reply, Stage: f.Stage, Code: f.Code, Enhanced: f.Enhanced, Text: f.Name},
	}
	if f.Twilio != "" {
		r.Action.Code, r.Action.Error = 0, f.Twilio
	}
	if f.Times > 0 {
		r.Match.Nth = script.First(f.Times)
	}
	return r
}

// Permanent reports whether the response is a permanent failure.
func (f Response) Permanent() bool { return f.Forms != nil || f.Code >= 500 || f.Twilio != "" }

// Attempts returns how often the mail server must see the email, and how often it must be claimed.
func (f Response) Attempts(limit int) (seen, claims int) {
	switch {
	case f.Forms != nil:
		return 0, 1 // no server can be asked
	case f.Code == 0 || f.Permanent():
		return 1, 1
	case f.Times > 0:
		return f.Times + 1, f.Times + 1
	default:
		return limit, limit
	}
}

// End is the final state of the email.
func (f Response) End() string {
	if f.Permanent() || f.Code != 0 && f.Times == 0 {
		return "dead"
	}
	return "sent"
}

// For returns the response that an address was made for; ok is false in the baseline.
func For(recipient string) (Response, bool) {
	for _, f := range append(OfEmails(), OfSMS()...) {
		if strings.Contains(recipient, f.Name) {
			return f, true
		}
	}
	return Response{}, false
}

// Among returns the responses with whose name one of the recipients begins.
func Among(all []Response, recipients []string) []Response {
	return slices.DeleteFunc(slices.Clone(all), func(f Response) bool {
		return !slices.ContainsFunc(recipients, func(to string) bool { return strings.HasPrefix(to, f.Name) })
	})
}

// Rules returns the rules of the responses that are no acceptance.
func Rules(all []Response) (rules []script.Rule) {
	for _, f := range all {
		if f.Code != 0 {
			rules = append(rules, f.Rule())
		}
	}
	return rules
}

// Prefixes returns the beginnings of the recipients for which there are [Rules].
func Prefixes(all []Response) (prefixes []string) {
	for _, rule := range Rules(all) {
		prefixes = append(prefixes, rule.ID)
	}
	return prefixes
}

// IsGivenUp reports a recipient whose message no provider will ever take.
func IsGivenUp(recipient string) bool {
	f, ok := For(recipient)
	return ok && f.End() == "dead"
}
