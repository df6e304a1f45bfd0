package evidence

import (
	"slices"
	"strings"
	"time"
)

// Harm is what a fault does, and what it may therefore excuse. Checks read these fields, and never
// the words of a fault's name or target.
type Harm struct {
	// Servers that it breaks. Emails may be late meanwhile: see [Fault.Delays].
	Servers []Server `json:"servers,omitempty"`
	Effect  Effect   `json:"effect,omitempty"`
	Excuses []Excuse `json:"excuses,omitempty"`
	// MaxDelay is how long a fault of the mail server may delay an email. 0: it has no bound.
	MaxDelay time.Duration `json:"max_delay,omitempty"`
	// BlockedDomain gets no email during the fault, so MaxDelay does not apply to it.
	BlockedDomain string `json:"blocked_domain,omitempty"`
}

// Breaks reports whether the fault breaks this server.
func (h Harm) Breaks(s Server) bool { return slices.Contains(h.Servers, s) }

// MayExcuse reports whether the fault can be the cause of this. A check must still show that the
// fault was in place at that time.
func (h Harm) MayExcuse(e Excuse) bool { return slices.Contains(h.Excuses, e) }

// Server is something outside the tested system that it depends on.
type Server string

const (
	Postgres   Server = "Postgres"
	RabbitMQ   Server = "RabbitMQ"
	Kafka      Server = "Kafka"
	MailServer Server = "mail server"
	// SMSProvider is not a MailServer: its faults excuse nothing that happens to an email.
	SMSProvider Server = "SMS provider"
	// BackupProvider is not a MailServer either: its faults are no reason to avoid the primary.
	BackupProvider Server = "backup provider"
)

// Effect is what happens to a server or a process.
type Effect string

const (
	Killed     Effect = "killed"      // SIGKILL
	Stopped    Effect = "stopped"     // SIGTERM
	Paused     Effect = "paused"      // SIGSTOP
	Down       Effect = "down"        // it refuses connections
	Stalled    Effect = "stalled"     // it does not answer
	Cut        Effect = "cut"         // connections end
	AnswerLost Effect = "answer-lost" // the work is done, and the client does not learn it
	Rejects    Effect = "rejects"     // it answers with an error
	Slow       Effect = "slow"        // it answers late
	Changed    Effect = "changed"     // a leader, a member, a binding or a clock is not what it was
	Overlap    Effect = "overlap"     // two copies of a process work at the same time
	Input      Effect = "input"       // nothing breaks: the system gets unusual or much work
	Mixed      Effect = "mixed"       // several of these, or not known
)

// Excuse is something that a correct system may do because of a fault.
type Excuse string

const (
	// FailedWrite: a worker leaves a claim unused, or does not record an outcome within its lease.
	FailedWrite Excuse = "failed-write"
	// LateWrite: an outcome is recorded only after the fault.
	LateWrite Excuse = "late-write"
	// Reconnect: it is recorded later still, because clients pause between refused connections.
	Reconnect Excuse = "reconnect"
	// LostMessage: the sweeper has to recover an email.
	LostMessage Excuse = "lost-message"
	// RepeatedEvent: the relay publishes an event again.
	RepeatedEvent Excuse = "repeated-event"
	// BusyMachine: emails are late, because the fault's own commands use the cores of the system.
	BusyMachine Excuse = "busy-machine"
	// OwnExit: a process of [Fault.Processes] kills itself, as it was ordered to.
	OwnExit Excuse = "own-exit"
	// RejectedAddress: the emails to the address that the mail server rejects do not arrive.
	RejectedAddress Excuse = "rejected-address"
	// WaitingEmail: the email on a connection that gets no answer waits as long as that is open.
	WaitingEmail Excuse = "waiting-email"
)

// Breaking returns the harm of an effect on servers, with the excuses that follow from it.
func Breaking(effect Effect, servers ...Server) Harm {
	h := Harm{Servers: servers, Effect: effect}
	excuse := func(e Excuse, applies bool) {
		if applies {
			h.Excuses = append(h.Excuses, e)
		}
	}
	excuse(FailedWrite, h.Breaks(Postgres))
	excuse(LateWrite, h.Breaks(Postgres) && effect != AnswerLost)
	excuse(Reconnect, h.Breaks(Postgres) && effect == Killed)
	excuse(LostMessage, h.Breaks(Postgres) || h.Breaks(RabbitMQ))
	excuse(RepeatedEvent, h.Breaks(Postgres) || h.Breaks(Kafka))
	return h
}

// Excusing returns h with one more excuse.
func (h Harm) Excusing(e Excuse) Harm {
	h.Excuses = append(slices.Clone(h.Excuses), e)
	return h
}

// DelayingAtMost returns h with a [Harm.MaxDelay].
func (h Harm) DelayingAtMost(d time.Duration) Harm {
	h.MaxDelay = d
	return h
}

// Blocking returns h with a [Harm.BlockedDomain].
func (h Harm) Blocking(domain string) Harm {
	h.BlockedDomain = domain
	return h
}

// ActsOn reports whether the fault acts on a process: [Fault.Processes] names it or its program.
func (f *Fault) ActsOn(process string) bool {
	return slices.ContainsFunc(f.Processes, func(name string) bool {
		return process == name || strings.HasPrefix(process, name+"-")
	})
}
