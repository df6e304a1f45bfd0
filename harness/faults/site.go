package faults

import (
	"context"
	"math/rand/v2"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/targets"
)

// Site is a tested system that runs, as faults reach it. What the system lacks is zero.
type Site struct {
	// Mail is the mail server that the system sends to, and Backup its backup provider.
	Mail    WatchedMailServer
	Backup  WatchedMailServer
	Stack   infra.Stack
	Proxies *Proxies

	// Monolith is set for monolithd, whose statements differ from those of the pipeline.
	Monolith bool
	// HTTP says that Mail is a mail API.
	HTTP bool
	// SendsAgain says that a ticket whose outcome is unknown gets another attempt.
	SendsAgain bool
	// Sender is a process that sends emails, and Front one that takes bookings.
	Sender, Front Pausable
	Processes     []targets.Process
	Senders       int      // how many processes send
	Vhost         string   // of its queues
	Brokers       []string // Kafka
	Topic, Group  string   // the events, and the consumer group that reads them
	MailTopic     string   // the events about emails
	Users         Users
	Runbook       Runbook
	// Unready says which processes are not ready, and why.
	Unready func() map[string]string
	// Recipients and Phones return the addresses and the numbers of the customers who book during the faults.
	Recipients, Phones func() []string
	// Log and Webhooks tell the system what became of its emails.
	Log      *ProviderLog
	Webhooks *Webhooks
	// CancelLatest lets up to n customers cancel: those who confirmed last, or the next one. It
	// returns how many did.
	CancelLatest func(ctx context.Context, n int) int
	// Confirmed returns the latest n bookings that were confirmed.
	Confirmed func(n int) []string
	// SMS is the provider that the system sends SMS to.
	SMS WatchedMailServer
	// UrgentBehindBacklog asks for many emails to a domain, and then for a few urgent ones. It returns when
	// the mail server has seen those, or after some seconds. id is [Params.ID].
	UrgentBehindBacklog func(ctx context.Context, id, domain string)
	// Unsubscribe lets readers use the link of a marketing email that has arrived.
	Unsubscribe func(ctx context.Context, id string) (Witness, error)
	// SubmitTwice lets two callers submit one campaign, with its recipients in different spellings.
	SubmitTwice func(ctx context.Context, id string) (Witness, error)
	// RepeatCancellations puts a backlog of several batches on the topic.
	RepeatCancellations func(ctx context.Context, id string) (Witness, error)
	// Cancellers returns customers and services of a domain that cancel, one in each way.
	Cancellers func(id, domain string) []Canceller
	// Desk, Rand and Record are for people who work with the system by hand.
	Desk   targets.Desk
	Rand   func(purpose string) *rand.Rand
	Record func(evidence.Record)
	// Tokens is where the system gets its token for the mail server.
	Tokens *Tokens
}

// Users are the customers and operators of the notification system. id is [Params.ID].
type Users interface {
	// Book lets n more customers of a domain book.
	Book(ctx context.Context, id string, n int, domain string)
	// BookAs lets one more customer book with this address, and returns that confirmation.
	BookAs(ctx context.Context, id, address string) evidence.Op
	// BookByPhone lets n more customers book, who get an SMS and no email.
	BookByPhone(ctx context.Context, id string, n int)
	// ReplayDead lets two operators replay the DEAD emails at the same time.
	ReplayDead(ctx context.Context) (Witness, error)
	// ExpiringCampaign submits more marketing than can be sent before it expires.
	ExpiringCampaign(ctx context.Context, id string) (Witness, error)
	// MalformedEvents returns how many kinds of such events there are, and a function that produces the n-th event.
	// It takes the kinds in turn.
	MalformedEvents(id string) (kinds int, put func(ctx context.Context, n int) error)
	// MalformedMessages is the same for the queues and the topic of mail events.
	MalformedMessages(id string) (kinds int, put func(ctx context.Context, n int) error)
	// OldEvents is the same for events that are too old for an email.
	OldEvents(id string) (kinds int, put func(ctx context.Context, n int) error)
	// RejectThenReplay rejects the customers' emails until all are DEAD, and then lets four operators replay them.
	RejectThenReplay() Fault
	// LoseWebhooks loses, repeats and forges webhooks, and lets the emails of the first customers bounce.
	LoseWebhooks() Fault
}

// The topology of the notification system that faults break.
const (
	ticketQueue    = "q.notify.ticket"
	marketingQueue = "q.notify.marketing"
	exchange       = "notify.x"
	ticketBinding  = "notify.ticket.*"
	mailDatabase   = "notify_" // how the name of the mail service's database begins
)

func (s Site) cluster() Cluster {
	return Cluster{RabbitMQ: s.Stack.RabbitMQ(), Vhost: s.Vhost, Queue: ticketQueue}
}
