package faults

import (
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults/responses"
)

// The faults of this file last throughout a run, and choose their messages by how the recipient begins or ends.

// Refusals answers each kind of email in its own way.
func Refusals(server MailServer, kinds []responses.Response) *MailRules {
	return &MailRules{Title: "refusals", Server: server, Rules: responses.Rules(kinds)}
}

func refusals(s Site, _ Params) Fault {
	return Refusals(s.Mail, responses.Among(responses.OfEmails(), s.Recipients()))
}

func smsRefusals(s Site, _ Params) Fault {
	return SMSRules(SMSRefusedName, s.SMS, responses.Rules(responses.Among(responses.OfSMS(), s.Phones())))
}

// RefusedCountry begins the numbers for which sms-sender-refused refuses the sender. They are reserved for fiction.
const RefusedCountry = "+120255501"

func smsSenderRefused(s Site, _ Params) Fault {
	const name, numbers = "sms-sender-refused", RefusedCountry + "*"
	rule := script.On(providers.StageRequest, script.Reply).Error("21212").To(numbers).ID(name).Rule()
	fault := SMSRules(name, s.SMS, []script.Rule{rule})
	fault.Only = []string{numbers}
	return fault
}

// The beginnings of the addresses whose emails replies-late is about.
const (
	AcceptedLate = "slow"
	RejectedLate = "refused"
)

// LateReply is longer than the way of a cancellation: outbox, Kafka, bridge.
const LateReply = 1500 * time.Millisecond

func repliesLate(s Site, _ Params) Fault {
	rules := []script.Rule{
		script.On(smtp.StageDot, script.Delay).For(LateReply).To(AcceptedLate + "*").ID("accepted-late").Rule(),
		script.On(smtp.StageRcpt, script.Delay).For(LateReply).To(RejectedLate + "*").First(1).ID("rejected-late").Rule(),
		script.On(smtp.StageDot, script.Reply).Code(451).To(RejectedLate + "*").First(1).ID("rejected-at-dot").Rule(),
	}
	return &MailRules{Title: RepliesLateName, Server: s.Mail, Rules: rules}
}

// marketingRejected leaves each connection good for one email, so that the lane opens and closes.
func marketingRejected(s Site, _ Params) Fault {
	const name = "marketing-rejected"
	rule := script.Rule{
		ID: name, Match: script.Match{Client: "*.marketing-*", Message: script.From(2)},
		Action: script.Action{Kind: script.Reply, Stage: smtp.StageMail, Code: 530},
	}
	return &MailRules{Title: name, Server: s.Mail, Rules: []script.Rule{rule}, Only: []string{"*@subscribers.test"}}
}
