package faults

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// Lose250 makes the mail server store an email and lose its reply, so the client never learns
// the outcome (T6.7, RFC 1047). It works with SMTP and with the HTTP API.
type Lose250 struct {
	*MailRules
	emails int
}

// Loss is one email whose answers are lost.
type Loss struct {
	Recipient string
	// How says how the reply to each stored attempt is lost: drop, reset, hang, or reply (a proxy's
	// 502 instead of the 200).
	How []script.Kind
}

// OverSMTP and OverHTTP are the ways in which an answer is lost on its way.
func OverSMTP() []script.Kind { return []script.Kind{script.Drop, script.Reset, script.Hang} }

// OverHTTP is OverSMTP and the 502 of a proxy that lost the server behind it.
func OverHTTP() []script.Kind { return append(OverSMTP(), script.Reply) }

// storedStage is where both fakes have kept an email and not answered yet.
const storedStage script.Stage = "stored"

// DrawLosses picks a share of the recipients, and the way in which each loses its first reply.
// A third of them lose the second reply too.
func DrawLosses(r *rand.Rand, recipients []string, share float64, kinds []script.Kind) []Loss {
	picked := r.Perm(len(recipients))[:int(share*float64(len(recipients)))]
	slices.Sort(picked)
	losses := make([]Loss, len(picked))
	for i, p := range picked {
		// In turn, so that each kind occurs in a small workload too.
		how := []script.Kind{kinds[i%len(kinds)]}
		if r.IntN(3) == 0 {
			how = append(how, kinds[r.IntN(2)]) // no second hang: it costs a deadline
		}
		losses[i] = Loss{Recipient: recipients[p], How: how}
	}
	return losses
}

// NewLose250 prepares one rule for each lost reply, which applies to one stored or deduplicated attempt.
// target names the server in the report.
func NewLose250(server MailServer, target string, losses []Loss) *Lose250 {
	rules := &MailRules{Title: Lose250Name, Server: server, target: target}
	for _, loss := range losses {
		for n, kind := range loss.How {
			rules.Rules = append(rules.Rules, script.Rule{
				ID:     fmt.Sprintf("%s:%s:%d", Lose250Name, loss.Recipient, n+1),
				Match:  script.Match{Recipient: loss.Recipient, Nth: script.Nth(n + 1)},
				Action: lossOf(kind),
				Count:  1,
			})
		}
	}
	return &Lose250{MailRules: rules, emails: len(losses)}
}

// lose250 spares the customers whose emails [sessionEnds] is about.
func lose250(s Site, p Params) Fault {
	recipients := slices.DeleteFunc(s.Recipients(), func(to string) bool {
		return strings.HasPrefix(to, DeniedLater) || strings.HasPrefix(to, Disconnected)
	})
	target, ways := "smtp server", OverSMTP()
	if s.HTTP {
		target = "mail API"
		ways = OverHTTP()
	}
	return NewLose250(s.Mail, target, DrawLosses(s.Rand(Lose250Name), recipients, cmp.Or(p.Share, 1), ways))
}

// The beginnings of the addresses whose emails the fault smtp-session-ends is about.
const (
	DeniedLater  = "denied-later"
	Disconnected = "disconnected"
)

// sessionEnds lets SMTP sessions end in two ways after the server has stored the email.
func sessionEnds(s Site, _ Params) Fault {
	rules := []script.Rule{
		{ID: "closes-after-250", Match: script.Match{Recipient: Disconnected + "*"}, Action: script.Action{Kind: script.Drop, Stage: smtp.StageReplied}},
		{ID: "loses-first-250", Match: script.Match{Recipient: DeniedLater + "*", Nth: script.Nth(1)}, Action: script.Action{Kind: script.Drop, Stage: smtp.StageStored}},
	}
	if s.SendsAgain {
		rules = append(rules, script.Rule{
			ID: "rejects-next-attempt", Match: script.Match{Recipient: DeniedLater + "*", Nth: script.From(2)},
			Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 550},
		})
	}
	return &MailRules{Title: "smtp-session-ends", Server: s.Mail, Rules: rules}
}

func lossOf(kind script.Kind) script.Action {
	a := script.Action{Kind: kind, Stage: storedStage}
	if kind == script.Reply {
		a.Code = badGateway
	}
	return a
}

// badGateway promises nothing about the request (RFC 9110 15.6.3).
const badGateway = 502

// Witness counts the attempts in the ledger that lost their reply to this fault. It returns an
// error if only some of the drawn emails lost one.
func (l *Lose250) Witness(context.Context) (Witness, error) {
	by := map[string]int{}
	keys, affected := map[string]bool{}, map[string]bool{}
	n := 0
	for _, a := range l.Server.Ledger() {
		if !isLost(a) {
			continue
		}
		n++
		by[a.Fault]++
		keys[a.Key] = true
		affected[a.Recipient] = true
	}
	switch {
	case n == 0:
		return Witness{}, nil
	case len(affected) < l.emails:
		return Witness{}, fmt.Errorf("%d of %d emails lost a response (%s)", len(affected), l.emails, tally(by))
	}
	return Witness{
		Text:  fmt.Sprintf("%d attempts of %d emails were kept and got no reply (%s)", n, len(keys), tally(by)),
		Count: n, Keys: sortedKeys(keys),
	}, nil
}

func isLost(a ledger.Attempt) bool {
	return (a.Stored || a.Deduplicated) && (!a.ReplyWritten || a.Code == badGateway) &&
		slices.ContainsFunc(a.Rules, func(id string) bool { return strings.HasPrefix(id, Lose250Name+":") })
}

// tally writes counts as "dot 3, email 2".
func tally(by map[string]int) string {
	parts := make([]string, 0, len(by))
	for _, name := range sortedKeys(by) {
		parts = append(parts, fmt.Sprintf("%s %d", name, by[name]))
	}
	return strings.Join(parts, ", ")
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
