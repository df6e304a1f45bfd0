package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"mailproof/fakes/ledger"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// The faults that are limits of an account at a provider, with its documented replies.
const (
	ProviderRate        = "provider-rate"
	ProviderRequests    = "provider-requests"
	ProviderParallel    = "provider-parallel"
	ProviderConnections = "provider-connections"
	ProviderQuota       = "provider-quota"
)

// The numbers of these faults.
const (
	// SESRate is in emails a second.
	SESRate = 14
	// AtOnce is the limit of ProviderParallel and of ProviderConnections.
	AtOnce = 3
	// quotaLeft is how many emails are accepted before the quota is used up.
	quotaLeft = 10
)

// limited is the [Kind.Make] of a limit that is a rule.
func limited(name string) maker {
	return func(s Site, p Params) Outage { return limitRules(name, cmp.Or(p.ID, name), s.Mail).During(p.Lasts) }
}

// limitedThroughout is its [Kind.Place].
func limitedThroughout(name string) func(Site, Params) Fault {
	return func(s Site, _ Params) Fault { return limitRules(name, name, s.Mail) }
}

func limitRules(name, id string, server MailServer) *MailRules {
	if name == ProviderRequests {
		rule := resendapi.RateLimit(resendapi.DefaultRateLimit).ID(id).Rule()
		return &MailRules{Title: name, Server: server, Rules: []script.Rule{rule}, target: "mail API"}
	}
	rules, _ := map[string]smtp.Limits{ // each names a known provider, and has one limit
		ProviderRate:     {Like: smtp.SES, Rate: SESRate, DailyQuota: smtp.NoLimit},
		ProviderParallel: {Like: smtp.Office365, Parallel: AtOnce, DailyQuota: smtp.NoLimit},
		ProviderQuota:    {Like: smtp.Gmail, DailyQuota: quotaLeft},
	}[name].Rules()
	for i := range rules {
		rules[i].ID = id
	}
	return &MailRules{Title: name, Server: server, Rules: rules}
}

type connectionLimiter interface {
	LimitConnections(n int)
	Sessions() []ledger.Session
}

// connectionLimit refuses connections with 421 in place of the greeting. Those that exist stay.
type connectionLimit struct {
	server connectionLimiter
	limit  int
}

func newConnectionLimit(s Site, p Params) connectionLimit {
	server, _ := s.Mail.(connectionLimiter)
	return connectionLimit{server, cmp.Or(p.Connections, AtOnce)}
}

func connectionsLimited(s Site, p Params) Outage {
	limit := newConnectionLimit(s, p)
	return Outage{Target: limit.Target(), Unavailable: limit.Available(), Cleanup: limit.Remove, Inject: func(ctx context.Context) (Witness, error) {
		if err := errors.Join(limit.Inject(ctx), For(p.Lasts)(ctx), limit.Remove(ctx)); err != nil {
			return Witness{}, err
		}
		return limit.Witness(ctx)
	}}
}

func (connectionLimit) Name() string   { return ProviderConnections }
func (connectionLimit) Target() string { return "smtp server" }

func (l connectionLimit) Available() error {
	if l.server == nil {
		return errors.New("only the SMTP server limits connections")
	}
	return nil
}

func (l connectionLimit) Inject(context.Context) error {
	l.server.LimitConnections(l.limit)
	return nil
}

func (l connectionLimit) Remove(context.Context) error {
	l.server.LimitConnections(0)
	return nil
}

// Witness counts sessions, because a refused connection has no row in the ledger.
func (l connectionLimit) Witness(context.Context) (Witness, error) {
	var refused []evidence.Span
	for _, s := range l.server.Sessions() {
		if slices.Contains(s.Rules, smtp.RuleConnections) {
			refused = append(refused, evidence.Span{From: s.From, To: s.To})
		}
	}
	if len(refused) == 0 {
		return Witness{}, nil
	}
	return Witness{Text: fmt.Sprintf("%d connections exceeded the limit", len(refused)), Count: len(refused), Refused: refused}, nil
}
