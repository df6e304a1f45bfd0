package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// ThrottleName is the name of the fault that [Throttle] returns.
const ThrottleName = "provider-throttles"

// MailRules makes the mail server treat some of its emails in its own way: it rejects,
// stalls or disconnects them (T6.4, AC5). Each rule needs an ID, which names it in
// the witness.
type MailRules struct {
	Title  string // the fault's name
	Server MailServer
	Rules  []script.Rule
	// Only are the recipients whose emails the rules delay, as patterns. Nil: all, because
	// others may wait for a worker.
	Only []string

	target string // default: smtp server
}

// RefuseRcpt answers every RCPT with 451: the server runs and accepts nothing
// (T6.3, AC4).
func RefuseRcpt(server MailServer) *MailRules {
	return &MailRules{Title: "refuse-rcpt", Server: server, Rules: []script.Rule{{
		ID: "refuse-rcpt", Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 451, Enhanced: "4.3.0", Text: "not now"},
	}}}
}

// Throttle accepts at most limit requests to a mail API within a sliding window.
// It answers the others 429 with a Retry-After of one window, as providers do with
// a backlog that arrives all at once (OB-10).
func Throttle(api MailServer, limit int, window time.Duration) *MailRules {
	return &MailRules{Title: ThrottleName, Server: api, target: "mail API", Rules: []script.Rule{{
		ID: ThrottleName, Action: script.Action{Kind: script.Rate, Stage: resendapi.StageRequest, Limit: limit, For: script.Duration(window)},
	}}}
}

// During applies the rules for lasts.
func (r *MailRules) During(lasts time.Duration) Outage { return r.until(For(lasts)) }

// until applies the rules until end returns.
func (r *MailRules) until(end func(context.Context) error) Outage {
	return Outage{
		Title: r.Title, Target: r.Target(), Only: r.Only, Cleanup: r.Remove,
		Inject: func(ctx context.Context) (Witness, error) {
			if err := r.Inject(ctx); err != nil {
				return Witness{}, err
			}
			waiting := end(ctx)
			if err := errors.Join(r.Remove(ctx), waiting); err != nil {
				return Witness{}, err
			}
			return r.Witness(ctx)
		},
	}
}

func (r *MailRules) Name() string { return r.Title }

func (r *MailRules) Target() string { return cmp.Or(r.target, "smtp server") }

func (*MailRules) Available() error { return nil }

func (r *MailRules) Delays() []string { return r.Only }

func (r *MailRules) Inject(context.Context) error {
	for _, rule := range r.Rules {
		if _, err := r.Server.AddRule(rule); err != nil {
			return fmt.Errorf("mail server's rule %s: %w", rule.ID, err)
		}
	}
	return nil
}

func (r *MailRules) Remove(context.Context) error {
	for _, rule := range r.Rules {
		r.Server.RemoveRule(rule.ID)
	}
	return nil
}

// Witness counts in the ledger the attempts to which each rule was applied. If some
// rules were applied to none, that is an error: they never took effect.
func (r *MailRules) Witness(context.Context) (Witness, error) {
	attempts := map[string]int{}
	for _, a := range r.Server.Ledger() {
		for _, id := range a.Rules {
			attempts[id]++
		}
	}
	var words, idle []string
	total := 0
	for _, rule := range r.Rules {
		if attempts[rule.ID] == 0 {
			idle = append(idle, rule.ID)
			continue
		}
		total += attempts[rule.ID]
		words = append(words, fmt.Sprintf("%s %d (%s)", rule.ID, attempts[rule.ID], rule.Action.Name()))
	}
	switch {
	case total == 0:
		return Witness{}, nil
	case len(idle) > 0:
		return Witness{}, fmt.Errorf("no attempt was affected by %s", strings.Join(idle, ", "))
	}
	return Witness{Text: "attempts affected: " + strings.Join(words, ", "), Count: total}, nil
}
