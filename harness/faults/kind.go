package faults

import (
	"cmp"
	"context"
	"slices"
	"time"

	"mailproof/fakes/script"
	"mailproof/harness/evidence"
)

// Kind is one fault of the [Catalogue].
type Kind struct {
	Name string
	// Text says what happens, for help, docs and reports. A finding states it as a fact, so it must be true of
	// every run that has a [Witness]. What only some runs reach belongs in the witness.
	Text string
	// Harm goes into the history: checks take their excuses from it.
	evidence.Harm
	Used  Use
	Needs Needs
	// Make builds the fault for a system that runs. It is nil if only a scenario can build it, from
	// its own customers or campaigns, or if Place does.
	Make func(Site, Params) Outage
	// Place builds a fault that is in place from before the first customer until the faults are removed.
	// If there is a Make too, a schedule chooses.
	Place func(Site, Params) Fault
	// Prefixes are for a fault that chooses its messages by their recipients. For each list, a customer's address or
	// number must begin with one of its entries.
	Prefixes [][]string

	// Group is the schedule in which the search first tries it. Those that are [Alone] share one, and come in turn.
	Group Group
	// Interrupts is set if the search also begins it inside each fault that [Kind.Holds] work. Faults
	// that interrupt different parts do not hide each other.
	Interrupts Part
	// Check is a check that must also hold in a schedule with this fault.
	Check string
	// Settings are variables that the system has in such a schedule.
	Settings map[string]string
	// Constants are those of notifyd that such a schedule sets, by their names in the build with crash points.
	Constants map[string]string
	// Lasts is the length of a fault that must outlast a timer of the system. It replaces [Params.Lasts].
	Lasts time.Duration
	// Certain faults always have a witness. Without one, the tested system has failed.
	Certain bool
	// Unready says that a process must report that it is not ready meanwhile.
	Unready bool
}

// Use is a set of places in which a fault is injected.
type Use uint8

const (
	InScenarios Use = 1 << iota // mailproof chaos
	InSchedules                 // schedule files, and mailproof search unless its group is [Unsearched]

	// BuiltIn are all faults of the [Catalogue]. No two of them have the same name.
	BuiltIn = InScenarios | InSchedules
)

// Needs is a set of things without which a fault of a schedule cannot work.
type Needs uint32

const (
	NeedsPipeline Needs = 1 << iota // a booking service or a broker, which monolithd has not
	NeedsSMTP
	NeedsHTTP
	NeedsAttempt  // it affects an email only while that is sent
	NeedsServers  // it stops a server or measures times, so no other schedule may run meanwhile
	NeedsDead     // it affects only emails that are DEAD
	NeedsDuration // it uses [Params.Lasts]
	NeedsShare    // it uses [Params.Share]
	NeedsReports  // the system reads the mail server's log, and gets the webhooks of a mail API
	NeedsUnknown  // it affects only emails that are UNKNOWN
	NeedsRabbitMQ // the harness talks to RabbitMQ for it, so no other fault may stop that server
	NeedsSMS      // the system sends SMS
	NeedsDesk     // it is the work of a person: the system has the harness's templates, and its sweeper
	NeedsOAuth    // the system logs in to the SMTP server with a token

	// NeedsList: the system looks UNKNOWN emails up in the list of a mail API, which takes seconds for each.
	NeedsList
	// NeedsSweeper: it takes messages that only the sweeper replaces.
	NeedsSweeper
	// NeedsOneSender: it stops the only member of the bridge's group, or takes any session to be that of its victim.
	NeedsOneSender
	// NeedsOwnAddress: the checks attribute its replies by the recipient, so no two customers may share one. Either
	// the reply comes before the email's key, or it is about the account, and the sender counts those by address.
	NeedsOwnAddress
	// NeedsDelay: it uses [Params.Delay].
	NeedsDelay
	// NeedsRecipients: it uses [Params.Recipients]. No delay does, because it would be doubled where the share hits too.
	NeedsRecipients
	// NeedsBackup: the system has a backup provider.
	NeedsBackup
	// NeedsLongDeadline: the send deadline must not end an attempt or a dial before the scheduler does.
	NeedsLongDeadline
	// NeedsOwnRun: it fills a capacity of the system, so the search adds no other fault and no full flood.
	NeedsOwnRun
	// NeedsTimes: it uses [Params.Times].
	NeedsTimes
	// NeedsStages: it uses [Params.Stages].
	NeedsStages
	// NeedsTurn: it begins with a system that works, under a load that goes on.
	NeedsTurn
	// NeedsLongHold: the send deadline must not end a session that it holds for some seconds.
	NeedsLongHold
	// NeedsProxies: it uses them, although it is aimed at a process.
	NeedsProxies
	// NeedsSettling: it must stay in place until no email is pending.
	NeedsSettling
	// NeedsLogin: the system logs in to the SMTP server.
	NeedsLogin
)

// Group is a set of faults that meet different emails and do not hide each other, so that one run
// tries them all. A new connection, for example, would hide a removed binding.
type Group uint8

const (
	Alone Group = iota
	GroupReplies
	GroupInputs
	GroupAnswers
	GroupKills
	GroupBroker
	GroupLease
	GroupOutages
	GroupStalls
	GroupNested // each is first tried as a part of a pair: see [Kind.Holds]
	GroupAfterSending
	GroupOperators
	GroupLimits
	GroupBesideTickets // none of them may change anything for the email of a ticket
	GroupByHand
	GroupEachStep
	GroupSettings // they touch no server
	GroupInTurn   // each would hide the others, so they come one after the other
	GroupDamage
	GroupList
	GroupFailover      // the system has a backup provider
	GroupQueues        // one queue fails, and the broker works
	GroupBacklog       // events wait in Kafka
	GroupRepeats       // what the system has had comes again, which would hide the loss of an event
	GroupSweeper       // the system has its sweeper, which would hide the loss of a message
	GroupSilence       // one server after the other is silent until the system has given it up
	GroupBusy          // the primary works, and is too slow for its emails
	GroupScarce        // the lanes compete for connections and for a rate
	GroupBlocked       // emails wait behind one domain, or at one instance
	GroupCutOff        // a firewall keeps one instance from the mail server
	GroupBackupFails   // the backup does not work either
	GroupPartialOutage // the primary fails for new logins, or for one recipient
	GroupPauses        // a provider gives accepted messages up
	GroupBudget        // a quota is used up, and a rate is learned

	// Unsearched is for faults that only a written schedule has: see docs/reference/faults.md.
	Unsearched
)

// Params is how strongly a fault is injected. A fault ignores what it has no use for.
type Params struct {
	// ID names its rules and customers. No other fault of the run has it.
	ID    string
	Lasts time.Duration
	// Until ends the loss of RabbitMQ's nodes, or a fault that takes a Share, when it returns, in place of Lasts. May be nil.
	Until func(context.Context) error
	// Share of the emails that a fault of the mail server affects; 0 means all.
	Share float64
	// Recipients are addresses whose emails it affects at their first attempt, beside its Share.
	Recipients []string
	// Times is how often it kills, pauses, loses an answer or makes an input; 0 for the fault's own number.
	Times int
	// Every: of the answers that fit, one in so many is lost; 0 means each.
	Every int
	// Stages are those of [KillStages] at which it kills, in this order.
	Stages []script.Stage
	// Wait limits the wait for a session or an answer. After it, the fault has no witness.
	Wait time.Duration
	// Queue is the one that a fault of a single queue stops; "" means the ticket queue.
	Queue string
	// Connections is how many the mail server grants under [ProviderConnections]; 0 means [AtOnce].
	Connections int
	// Delay makes a link slow instead of cutting it: each answer is this late.
	Delay time.Duration
}

func (p Params) meanwhile() func(context.Context) error {
	if p.Until != nil {
		return p.Until
	}
	return For(p.Lasts)
}

// Outage builds the fault under its name and with its harm. Make must not be nil.
func (k Kind) Outage(site Site, p Params) Outage {
	p.Lasts = cmp.Or(k.Lasts, p.Lasts)
	o := k.Make(site, p)
	o.Title, o.Harm = k.Name, k.Harm
	if p.Delay > 0 {
		o.Harm.Effect = evidence.Slow
	}
	return o
}

// Kinds returns the faults of the [Catalogue] that are used in one of these places.
func Kinds(in Use) []Kind {
	return slices.DeleteFunc(Catalogue(), func(k Kind) bool { return k.Used&in == 0 })
}

// Find returns the fault of this name in one of these places.
func Find(in Use, name string) (Kind, bool) {
	for i := range catalogue {
		if k := &catalogue[i]; k.Used&in != 0 && k.Name == name {
			return *k, true
		}
	}
	return Kind{}, false
}
