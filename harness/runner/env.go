package runner

import (
	"context"
	"errors"
	"math/rand/v2"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/targets"
)

// EnvSpec is what a variant asks of a [Launcher].
type EnvSpec struct {
	Scenario string
	Variant  Variant
	System   System
	Seed     uint64
	Plan     Plan
	Dir      string // the variant's folder: logs go here
	Record   func(evidence.Record)
}

// Proxies stand between the system under test and its servers.
type Proxies = faults.Proxies

// Env is the running environment of one variant.
type Env struct {
	EnvSpec
	Target targets.Target
	Parts  targets.Parts // of the target

	Mail    faults.WatchedMailServer
	Brokers []string // Kafka
	Topic   string   // the event topic
	Group   string   // the consumer group that reads it
	Stack   infra.Stack
	Vhost   string // of the variant's queues
	// Proxies stand between the system and its servers; nil if there are none.
	Proxies *Proxies

	// InTransit returns what has not been consumed yet: records in topics, messages in
	// queues. Pending emails are not part of it. May be nil.
	InTransit func(ctx context.Context) (map[string]string, error)
	// Attempts is how many attempts the mail server has seen, a sign of life.
	Attempts func() int
	// Stored is how many emails the mail server has kept so far. May be nil.
	Stored func() int
	// States tells when an email enters a state.
	States *states
	// Findings takes what a fault found that no history shows. Not safe for concurrent use.
	Findings *Findings
	// Missed adds a time limit that was missed.
	Missed func(MissedLimit)
	// Evidence ends the collectors and returns what they hold that has not
	// been recorded yet: the mail server's ledger, the write-ahead log.
	Evidence func(ctx context.Context) ([]evidence.Record, error)
	// Counted returns [evidence.Final.Counted], after Evidence was called. May be nil.
	Counted func() map[string]int64
	// Restore restarts every shared server that a fault stopped. May be nil.
	Restore func(ctx context.Context) error
	// Unready says which processes of the target are not ready, and why. May be
	// nil.
	Unready func() map[string]string
	// Close stops everything that Open started.
	Close func(ctx context.Context) error

	campaigns campaigner // nil: the target takes none
	changes   *changeLog // may be nil
	log       *faults.ProviderLog
	reader    *logReader // may be nil
	Webhooks  *faults.Webhooks
	tokens    *faults.Tokens
	SMS       faults.WatchedMailServer
	Backup    faults.WatchedMailServer       // only with [System.Backup]
	kept      func(row int64) ([]byte, bool) // the email of a row of the ledger
}

// Sender is the first process that sends emails.
func (env *Env) Sender() targets.Process {
	if env.System.Monolith {
		return env.Process("monolithd-1")
	}
	return env.Process("notifyd-1")
}

// Site is the system as the faults of the catalogue reach it.
func (env *Env) Site() faults.Site {
	var runbook faults.Runbook
	var mailTopic string
	if env.Parts.Topics != nil {
		runbook = operatorsTools{env.Parts.Services, env.Parts.Outbox}
		mailTopic = env.Parts.Topics.Mail
	}
	return faults.Site{
		Mail: env.Mail, Backup: env.Backup, Stack: env.Stack, Proxies: env.Proxies, Monolith: env.System.Monolith,
		Sender: env.Sender(), Front: env.Process("bookingd-1"), Senders: max(1, env.System.MailServices),
		Vhost: env.Vhost, Brokers: env.Brokers, Topic: env.Topic, Group: env.Group, Users: users{env}, CancelLatest: env.cancelLatest,
		Log: env.log, Webhooks: env.Webhooks, Runbook: runbook, Confirmed: env.States.lastConfirmed,
		SMS: env.SMS, UrgentBehindBacklog: env.urgentBehindBacklog, Unsubscribe: env.unsubscribe, Cancellers: env.cancellers,
		Desk: env.Parts.Desk, Rand: env.Rand, Record: env.Record, Tokens: env.tokens, MailTopic: mailTopic,
		Processes: env.Target.Processes(), Unready: env.Unready, Recipients: env.Plan.recipients, Phones: env.Plan.phones,
		HTTP: env.Variant.HTTP, SendsAgain: env.Variant.Policy != AtMostOnce().Policy,
		SubmitTwice: env.submitTwice, RepeatCancellations: env.repeatCancellations,
	}
}

// operatorsTools are a [faults.Runbook].
type operatorsTools struct {
	*targets.Services
	*targets.Outbox
}

// Outage builds a fault of the catalogue. A run with any other name is invalid.
func (env *Env) Outage(name string, p faults.Params) faults.Outage {
	k, _ := faults.Find(faults.BuiltIn, name)
	if k.Make == nil {
		return faults.Outage{Title: name, Unavailable: errors.New("the catalogue cannot build it")}
	}
	return k.Outage(env.Site(), p)
}

// Rand is the stream of random numbers for one purpose of this variant.
func (env *Env) Rand(purpose string) *rand.Rand { return NewRand(env.Seed, env.Scenario, purpose) }

// Process is the target's process of that name; nil when it has none.
func (env *Env) Process(name string) targets.Process {
	for _, p := range env.Target.Processes() {
		if p.Name() == name {
			return p
		}
	}
	return nil
}
