package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// The faults of this file keep one of two senders from the mail server.

const (
	// denialLasts is how long a sender needs to withdraw.
	denialLasts = 6 * time.Second
	// A sender pauses a provider only after failures in three domains, and the two senders share the emails.
	deniedDomains, deniedPerDomain = 8, 3
)

var (
	// shortProbe is less than the send deadline, at which a dial for the probe fails. The circuit breaker keeps its failures
	// for the default time: once it has forgotten them, it probes with a login, and not with an email.
	shortProbe = map[string]string{"scheduler.probe-kept-for": "1s", "scheduler.failure-memory": "2m"}
	// Under shortTrials, the working sender twice closes connections in vain before the other one withdraws.
	shortTrials = map[string]string{"scheduler.first-ignore": "2s", "scheduler.max-ignore": "3s", "scheduler.peer-dial-vouches-for": "3s"}
)

var errOneSender = errors.New("it needs two senders")

// ofSender returns the rule for the sessions of [Site.Sender].
func ofSender(s Site, id string, b script.Builder) script.Rule {
	rule := b.ID(id).Rule()
	rule.Match.Client = s.Sender.Name() + "*"
	return rule
}

func instanceRefused(s Site, p Params) Outage {
	if s.Senders < 2 {
		return Outage{Unavailable: errOneSender}
	}
	rule := ofSender(s, p.ID, script.On(smtp.StageMail, script.Reply).Code(451))
	return (&MailRules{Server: s.Mail, Rules: []script.Rule{rule}}).During(p.Lasts)
}

// instanceDenied leaves a withdrawn sender with an email for a probe, and without a connection for it. A login proves
// nothing after a rejection at RCPT, so the sender needs that email.
func instanceDenied(s Site, p Params) Outage {
	if s.Senders < 2 {
		return Outage{Unavailable: errOneSender}
	}
	denied := ofSender(s, p.ID+".rcpt", script.On(smtp.StageRcpt, script.Reply).Code(530).Text("Authentication required"))
	closed := ofSender(s, p.ID+".rset", script.On(smtp.StageRset, script.Drop))
	silent := ofSender(s, p.ID+".ehlo", script.On(smtp.StageEHLO, script.Hang))
	see := func() Witness {
		return counted(sessionsHitBy(s.Mail, silent), fmt.Sprintf("connections got no reply, after %d attempts had been denied", hitBy(s.Mail, denied)))
	}
	o := inPhases(s.Mail, see, phase{denialLasts, []script.Rule{denied, closed}}, phase{p.Lasts - denialLasts, []script.Rule{silent}})
	o.Inject = beside(o.Inject, func(ctx context.Context) {
		for i := range deniedDomains {
			s.Users.Book(ctx, fmt.Sprintf("%s-%d", p.ID, i), deniedPerDomain, fmt.Sprintf("company-%d.test", i))
		}
	})
	return o
}

// instanceCutOff is a firewall. To the senders it looks like a limit of connections, so the other one closes its own in vain.
func instanceCutOff(s Site, p Params) Outage {
	if s.Senders < 2 {
		return Outage{Unavailable: errOneSender}
	}
	lost := ofSender(s, p.ID+".mail", script.On(smtp.StageMail, script.Reset))
	silent := ofSender(s, p.ID+".ehlo", script.On(smtp.StageEHLO, script.Hang))
	see := func() Witness {
		isCutOff := func(session ledger.Session) bool { return strings.HasPrefix(session.Client, s.Sender.Name()) }
		yielded := slices.DeleteFunc(closedSessions(s.Mail, evidence.Now()-int64(p.Lasts)), isCutOff)
		unanswered := sessionsHitBy(s.Mail, silent)
		if unanswered == 0 {
			return Witness{}
		}
		return counted(len(yielded), fmt.Sprintf("connections were closed by the other sender, while %d got no reply", unanswered))
	}
	return inPhases(s.Mail, see, phase{p.Lasts, []script.Rule{lost, silent}})
}
