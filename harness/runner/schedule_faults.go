package runner

import (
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
		return fmt.Errorf("the mail server of variant %s does not have the fault %s", s.Variant, name)
	case s.NoSweeper && k.Needs&faults.NeedsDesk != 0:
		return fmt.Errorf("the fault %s cannot run with no_sweeper: a command that is interrupted leaves its email to the sweeper", name)
	case s.NoSweeper && k.Needs&faults.NeedsSweeper != 0:
		return fmt.Errorf("the fault %s cannot run with no_sweeper: only the sweeper replaces the lost messages", name)
	case !s.Backup && k.Needs&faults.NeedsBackup != 0:
		return fmt.Errorf(`the fault %s needs "backup": true`, name)
	case (s.WholeCampaign || s.BehindMarketing) && name == faults.QuotaReached:
		return fmt.Errorf("the fault %s cannot run with whole_campaign or behind_marketing, because the campaign would wait for a day", name)
	case len(f.AimedAt) > 0 && k.Needs&faults.NeedsRecipients == 0:
		return fmt.Errorf("the fault %s takes no aimed_at (%s)", name, faultReference)
	case !s.OneSender && k.Needs&faults.NeedsOneSender != 0:
		return fmt.Errorf(`the fault %s needs "one_sender": true, because Kafka moves only the offsets of an empty group`, name)
	}
	return nil
}

// scheduleCounterparts do in a schedule what a fault does that only the built-in scenarios or "mailproof test" have.
var scheduleCounterparts = map[string]string{
	"lose-250":                   faults.ReplyLostName,
	"replies-lost":               faults.ReplyLostName,
	"kill-at-random":             "mail-service-killed",
	"killed-at-random":           "mail-service-killed",
	"kill-while-held":            faults.KilledAfterStoringName,
	"rabbitmq-connections-reset": "rabbitmq-connections-cut",
	"rewind":                     "offsets-reset",
	"terminated-twice":           "mail-service-stopped-twice",
	"instance-stopped":           "mail-service-down",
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
	var advice string
	if counterpart := scheduleCounterparts[name]; counterpart != "" {
		advice = fmt.Sprintf("; use %q instead", counterpart)
	}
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

func (s Schedule) has(fault string) bool {
	return slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return f.Name == fault })
}

// FloodKills names the faults that kill a mail service beside a campaign.
func FloodKills() []string {
	return []string{"mail-service-killed", faults.KilledAfterStoringName, faults.KilledBeforeStoringName}
}

// scheduled returns the faults of a schedule. Each has a sequence of its own, so they overlap.
func (env *Env) scheduled(s Schedule) (all []faults.Fault) {
	var campaign *campaignToEnd
	if s.WholeCampaign {
		campaign = newCampaignToEnd(env, s)
		all = append(all, campaign)
	} else if s.Marketing > 0 {
		all = append(all, NewFlooding(env, s.Marketing, 0))
	}
	var aiming sync.Mutex // so that no aimed kill ends a send that another fault holds
	return append(all, s.inTime(env.States, campaign, func(i int, f Scheduled) faults.Outage {
		p := faults.Params{ID: fmt.Sprintf("%s-%d", f.Name, i+1), Lasts: f.Lasts.D(), Share: f.Share, Recipients: f.AimedAt, Count: 2, Wait: whenBound, Queue: f.Queue, Delay: f.Delay.D()}
		if f.AtTicket && f.Name == faults.ReplyLostName {
			return env.atTicket(f.Name, p.ID)
		}
		if f.AtTicket {
			return holdingLock(env.atTicket(f.Name, p.ID), &aiming)
		}
		if s.lastsAsTheCampaign(f) {
			p.Until = campaign.ended
		}
		return env.Outage(f.Name, p)
	})...)
}
