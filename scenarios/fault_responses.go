package scenarios

import (
	"strings"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// response is how the mail server answers an email. Its name begins the recipient's address, so that
// the checks can tell the emails apart.
type response struct {
	name  string
	share int // of responseShares
	// The server's reply; code 0: it accepts.
	stage    script.Stage
	code     int
	enhanced string
	times    int // to its first attempts only; 0: to all
	// forms are malformed addresses, as formats for the local part.
	forms []string
	// sms is for a number. twilio is the number of a permanent error.
	sms    bool
	twilio string
}

const responseShares = 50

// responses of the emails of the faults phase. Reply codes: RFC 5321 section 4.2.2,
// enhanced ones RFC 3463 section 3.
func responses() []response {
	return []response{
		{name: "malformed", share: 7, forms: []string{
			"%s", "%s@", "@%s.customers.test", "%s@customers@@customers.test", "%s guest@customers.test",
			"%s@customers..test", "<%s@customers.test>", "%s,guest@customers.test",
			`"%s guest"@customers.test`, // RFC 5322 allows it, and each server reads it in its own way
		}},
		{name: "unknown-user", share: 6, stage: smtp.StageRcpt, code: 550, enhanced: "5.1.1"},
		{name: "bad-mailbox", share: 5, stage: smtp.StageRcpt, code: 550, enhanced: "5.1.3"},
		{name: "too-large", share: 5, stage: smtp.StageDot, code: 552, enhanced: "5.3.4"},
		{name: "rejected", share: 5, stage: smtp.StageDot, code: 554, enhanced: "5.7.1"},
		{name: "greylisted", share: 6, stage: smtp.StageRcpt, code: 451, enhanced: "4.7.1", times: 1},
		{name: "busy", share: 4, stage: smtp.StageDot, code: 452, enhanced: "4.3.1", times: 2},
		{name: "full", share: 2, stage: smtp.StageRcpt, code: 452, enhanced: "4.2.2"},
		{name: "welcome", share: 10},
	}
}

// refusalsOf is the fault that answers each kind of email in its own way.
func refusalsOf(env *runner.Env, all []response) *faults.MailRules {
	refusals := &faults.MailRules{Title: "refusals", Server: env.Mail}
	for _, f := range all {
		if f.code != 0 {
			refusals.Rules = append(refusals.Rules, f.rule())
		}
	}
	return refusals
}

func (f response) rule() script.Rule {
	r := script.Rule{
		ID:     f.name,
		Match:  script.Match{Recipient: f.name + "*"},
		Action: script.Action{Kind: script.Reply, Stage: f.stage, Code: f.code, Enhanced: f.enhanced, Text: f.name},
	}
	if f.twilio != "" {
		r.Action.Code, r.Action.Error = 0, f.twilio
	}
	if f.times > 0 {
		r.Match.Nth = script.First(f.times)
	}
	return r
}

// permanent reports whether the response is a permanent failure.
func (f response) permanent() bool { return f.forms != nil || f.code >= 500 || f.twilio != "" }

// attempts returns how often the mail server must see the email, and how often it must be claimed.
func (f response) attempts(limit int) (seen, claims int) {
	switch {
	case f.forms != nil:
		return 0, 1 // no server can be asked
	case f.code == 0 || f.permanent():
		return 1, 1
	case f.times > 0:
		return f.times + 1, f.times + 1
	default:
		return limit, limit
	}
}

// end is the final state of the email.
func (f response) end() string {
	if f.permanent() || f.code != 0 && f.times == 0 {
		return "dead"
	}
	return "sent"
}

// responseOf returns the response that an address was made for; ok is false in the baseline.
func responseOf(recipient string) (response, bool) {
	for _, f := range append(responses(), smsResponses()...) {
		if strings.Contains(recipient, f.name) {
			return f, true
		}
	}
	return response{}, false
}
