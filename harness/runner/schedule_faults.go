package runner

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"mailproof/harness/faults"
	"mailproof/internal/spelling"
)

// FaultNeeds reports whether a fault of [ScheduledFaults] needs one of these.
func FaultNeeds(name string, one faults.Needs) bool { return scheduledKind(name).Needs&one != 0 }

// ScheduledFaults returns the names of the faults that a [Schedule] can have, sorted.
func ScheduledFaults(monolith bool) (names []string) {
	for _, k := range faults.Kinds(faults.InSchedules) {
		if !monolith || k.Needs&faults.NeedsPipeline == 0 {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return names
}

// SearchedFaults returns those of [ScheduledFaults] that the search draws.
func SearchedFaults(monolith bool) []string {
	return slices.DeleteFunc(ScheduledFaults(monolith), func(name string) bool { return scheduledKind(name).Group == faults.Unsearched })
}

// faultProblem says why the schedule cannot have this fault.
func (s Schedule) faultProblem(f Scheduled) error {
	name := f.Name
	canAim := slices.Contains(faults.TicketFaults(), name)
	all := ScheduledFaults(s.Monolith)
	switch k := scheduledKind(name); {
	case k.Name == "":
		return unknownFault(name, all)
	case f.AtTicket && !canAim:
		return fmt.Errorf("the fault %s takes no at_ticket; %s do", name, strings.Join(faults.TicketFaults(), ", "))
	case f.AtTicket:
		return nil
	case canAim && !s.Allows(name):
		return fmt.Errorf(`under the variant %s, the fault %s needs "at_ticket": true`, s.Variant, name)
	case !slices.Contains(all, name):
		return fmt.Errorf("the fault %s needs the pipeline, and this schedule runs on monolithd", name)
	case !s.Allows(name):
		return fmt.Errorf("the mail server of variant %s does not have the fault %s; the variants that end with -http have a mail API, and the others SMTP", s.Variant, name)
	case s.NoSweeper && k.Needs&faults.NeedsDesk != 0:
		return fmt.Errorf("the fault %s cannot run with no_sweeper: a command that is interrupted leaves its email to the sweeper", name)
	case s.NoSweeper && s.losesMessages(f):
		return fmt.Errorf("the fault %s cannot run with no_sweeper: only the sweeper replaces the lost messages", name)
	case !s.Backup && k.Needs&faults.NeedsBackup != 0:
		return fmt.Errorf(`the fault %s needs "backup": true`, name)
	case (s.WholeCampaign || s.BehindMarketing) && name == faults.QuotaReached:
		return fmt.Errorf("the fault %s cannot run with whole_campaign or behind_marketing, because the campaign would wait for a day", name)
	case s.Marketing == 0 && name == "marketing-rejected":
		return fmt.Errorf("the fault %s needs marketing", name)
	case s.Marketing == 0 && name == faults.QuotaRenews:
		return fmt.Errorf("the fault %s needs marketing, because only that waits for a quota", name)
	case s.Faults.has(faults.QuotaReached) && name == faults.QuotaRenews:
		return fmt.Errorf("the fault %s cannot run with %s, which sets another quota", name, faults.QuotaReached)
	case len(f.AimedAt) > 0 && k.Needs&faults.NeedsRecipients == 0:
		return fmt.Errorf("the fault %s takes no aimed_at (%s)", name, faultReference)
	case !s.OneSender && k.Needs&faults.NeedsOneSender != 0:
		return fmt.Errorf(`the fault %s needs "one_sender": true, because it acts on the only process that sends`, name)
	case !s.InTurn && k.Needs&faults.NeedsTurn != 0:
		return fmt.Errorf(`the fault %s needs "in_turn": true, because it must begin with a system that works`, name)
	case name == faults.OrderAnswerLostName && !s.Monolith:
		return fmt.Errorf(`the fault %s needs "monolith": true; the pipeline has answer-lost-booking`, name)
	case name == faults.ClockWrongName && s.lowersThresholds():
		return fmt.Errorf("the fault %s cannot run with timers or batch_sizes, or with a fault that lowers a threshold, because each needs a build of its own", name)
	case name == faults.PausedName && (s.NoSweeper || s.DefaultSettings || s.BehindMarketing):
		return fmt.Errorf("the fault %s cannot run with no_sweeper, default_settings or behind_marketing: it needs the sweeper, and a lease of %s", name, shortLease)
	case name == faults.PausedName && f.Lasts.D() < MinHeldPause:
		return fmt.Errorf("the fault %s needs a lasts of at least %s, which is well past its lease of %s", name, MinHeldPause, shortLease)
	}
	return nil
}

// losesMessages reports a fault that takes messages which only the sweeper replaces. In turn and without marketing,
// the queue that rabbitmq-topology-removed deletes is empty.
func (s Schedule) losesMessages(f Scheduled) bool {
	hasMarketing := s.Marketing > 0 || s.slowsMarketing()
	deletesEmptyQueue := f.Name == faults.TopologyRemovedName && s.InTurn && !hasMarketing
	return FaultNeeds(f.Name, faults.NeedsSweeper) && !deletesEmptyQueue
}

// maxTimes limits [Scheduled.Times].
const maxTimes = 1000

func (f Scheduled) timesProblem() error {
	switch {
	case f.Times < 0 || f.Times > maxTimes:
		return fmt.Errorf("times is %d, and must be from 1 to %d", f.Times, maxTimes)
	case f.Times > 0 && !FaultNeeds(f.Name, faults.NeedsTimes):
		return fmt.Errorf("it takes no times, so list it again to repeat it (%s)", faultReference)
	}
	return nil
}

func (f Scheduled) stagesProblem() error {
	takesStages := FaultNeeds(f.Name, faults.NeedsStages)
	switch {
	case !takesStages && len(f.Stages) > 0:
		return errors.New("only kill-while-held takes stages")
	case !takesStages:
		return nil
	case len(f.Stages) == 0:
		return fmt.Errorf("stages is missing; there are %v", faults.KillStages())
	case faults.OnConnect(f.Stages[0]):
		return fmt.Errorf("the first of the stages cannot be %s: a sender keeps its connections, so it gets there only after a kill", f.Stages[0])
	}
	for _, stage := range f.Stages {
		if !slices.Contains(faults.KillStages(), stage) {
			return fmt.Errorf("no stage is called %q; there are %v", stage, faults.KillStages())
		}
	}
	return nil
}

// lastsThroughout reports a fault that is in place from before the first customer: see [faults.Kind.Place].
func (f Scheduled) lastsThroughout() bool {
	k := scheduledKind(f.Name)
	return k.Place != nil && (k.Make == nil || f.Throughout)
}

func (f Scheduled) placementProblem() error {
	hasMoment := f.After != 0 || f.When != "" || f.While != "" || f.Progress != 0
	switch {
	case f.Throughout && !f.lastsThroughout():
		return fmt.Errorf("it takes no throughout (%s)", faultReference)
	case f.Throughout && f.Lasts != 0:
		return errors.New("throughout and lasts both say when it ends: choose one")
	case f.lastsThroughout() && hasMoment:
		return errors.New("it lasts throughout the run, so it takes no after, when, while or progress")
	}
	return nil
}

func (f Scheduled) connectionsProblem() error {
	switch {
	case f.Connections != 0 && f.Name != faults.ProviderConnections:
		return fmt.Errorf("only %s takes connections", faults.ProviderConnections)
	case f.Connections < 0:
		return fmt.Errorf("connections is %d, and must be at least 1", f.Connections)
	}
	return nil
}

const faultReference = `see "Faults for your schedules" in docs/reference/faults.md`

// UnknownFaultError is the error for a name that no fault of the notification system has.
type UnknownFaultError struct {
	Name   string
	usable []string
}

func (e UnknownFaultError) Error() string {
	return fmt.Sprintf("no fault is called %q in a schedule%s (%s)", e.Name, spelling.Suggest(e.Name, slices.Values(e.usable)), faultReference)
}

// unknownFault is the error for a name that no schedule can have.
func unknownFault(name string, usable []string) error {
	if _, ok := faults.Find(faults.InScenarios, name); ok {
		return FaultOnlyIn("the built-in scenarios", name)
	}
	return UnknownFaultError{Name: name, usable: usable}
}

// FaultOnlyIn is the error for a schedule with a fault that only owner has.
func FaultOnlyIn(owner, name string) error {
	advice := spelling.Suggest(name, slices.Values(ScheduledFaults(false)))
	return fmt.Errorf("a schedule cannot use the fault %s, which exists only in %s%s (%s)", name, owner, advice, faultReference)
}

// scheduledKind is zero for a name that no schedule can have.
func scheduledKind(name string) faults.Kind {
	k, _ := faults.Find(faults.InSchedules, name)
	return k
}

// Faults for which a schedule configures the system.
const (
	FaultDomain  = "one-domain-stalls"
	faultExpires = "campaign-expires"
)

// FloodKills names the faults that kill a mail service beside a campaign.
func FloodKills() []string {
	return []string{"mail-service-killed", faults.KilledAfterStoringName, faults.KilledBeforeStoringName}
}

// scheduled returns the faults of a schedule. Unless they come in turn, each has a sequence of its own, so they overlap.
func (env *Env) scheduled(s Schedule) (all []faults.Fault) {
	// The campaign meets these from its first email until it is stopped.
	for i, f := range s.Faults {
		if f.lastsThroughout() {
			all = append(all, scheduledKind(f.Name).Place(env.Site(), s.params(i)))
		}
	}
	var campaign *campaignToEnd
	if s.WholeCampaign {
		campaign = newCampaignToEnd(env, s)
		all = append(all, campaign)
	} else if s.Marketing > 0 {
		all = append(all, s.flooding(env))
	}
	var aiming sync.Mutex // so that no aimed kill ends a send that another fault holds
	build := func(i int, f Scheduled) faults.Outage {
		p := s.params(i)
		if f.AtTicket && f.Name == faults.ReplyLostName {
			return env.atTicket(f.Name, p.ID)
		}
		if f.AtTicket {
			return holdingLock(env.atTicket(f.Name, p.ID), &aiming)
		}
		if s.lastsAsTheCampaign(f) {
			p.Until = campaign.ended
		}
		if s.lastsUntilDelivered(f) {
			p.Until = env.awaitDeliveries
		}
		return env.Outage(f.Name, p)
	}
	if s.InTurn {
		return append(all, s.Faults.inTurn(env, build)...)
	}
	return append(all, s.Faults.inTime(env.States, campaign, build)...)
}

// params says how strongly fault i is injected.
func (s Schedule) params(i int) faults.Params {
	f := s.Faults[i]
	p := faults.Params{
		ID: fmt.Sprintf("%s-%d", f.Name, i+1), Lasts: f.Lasts.D(), Share: f.Share, Recipients: f.AimedAt,
		Times: f.Times, Stages: f.Stages, Wait: whenBound, Queue: f.Queue, Delay: f.Delay.D(), Connections: f.Connections,
	}
	if s.InTurn {
		p.Wait = turnWait
		p.Every = turnEvery
	}
	return p
}
