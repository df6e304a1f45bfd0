package runner

import (
	"fmt"
	"slices"

	"mailproof/fakes/script"
	"mailproof/harness/faults"
)

// FaultList is the faults of a [Schedule], in the order of its file.
type FaultList []Scheduled

// Scheduled is a fault of [ScheduledFaults], and when it begins.
type Scheduled struct {
	Name string `json:"name"`
	// After is the time from the start. The fault then waits until an email enters the
	// state When, if that is set, but no longer than [whenBound].
	After Duration `json:"after"`
	When  string   `json:"when,omitempty"`
	Lasts Duration `json:"lasts,omitzero"`
	// Throughout takes the place of Lasts in a limit of a provider. It is then in place before the first customer, and
	// until no email is pending or the campaign is stopped.
	Throughout bool `json:"throughout,omitempty"`
	// Connections is how many the mail server grants under provider-connections; 0 means [faults.AtOnce].
	Connections int `json:"connections,omitempty"`
	// Share of the emails that a fault of the mail server affects; 0 means all.
	Share float64 `json:"share,omitempty"`
	// AimedAt are addresses whose emails it affects at their first attempt, beside that share.
	AimedAt []string `json:"aimed_at,omitempty"`
	// While names an earlier fault of the schedule, the nearest of that name. After then counts from
	// the moment when that begins. See [FaultList.Nests].
	While string `json:"while,omitempty"`
	// Progress is the share of a whole campaign that must have been delivered before the fault begins. After
	// then counts from that moment.
	Progress float64 `json:"progress,omitempty"`
	// OfBacklog makes Progress a share of the emails that still waited when the customers began.
	OfBacklog bool `json:"of_backlog,omitempty"`
	// AtTicket lets the fault wait for the next send of a ticket, and hit that one. A kill takes the process
	// that sends it. It is for reply-lost, killed-before-storing and killed-after-storing. With customers-cancel,
	// one more customer books, and cancels during a send that the mail server then defers.
	AtTicket bool `json:"at_ticket,omitempty"`
	// Queue is the one that rabbitmq-queue-stopped stops; "" means the ticket queue.
	Queue string `json:"queue,omitempty"`
	// Delay makes a link slow instead of unreachable: each response is this late.
	Delay Duration `json:"delay,omitzero"`
	// Times is how often it kills, pauses, loses an answer or makes an input; 0 for the fault's own number.
	Times int `json:"times,omitempty"`
	// Stages are those of an SMTP session at which kill-while-held kills, in this order: see [faults.KillStages].
	Stages []script.Stage `json:"stages,omitempty"`
}

func (f Scheduled) String() string {
	text := fmt.Sprintf("%s at %.1f s", f.Name, f.After.D().Seconds())
	if f.While != "" {
		text = fmt.Sprintf("%s %.1f s into %s", f.Name, f.After.D().Seconds(), f.While)
	}
	if f.Throughout {
		text = f.Name + " throughout"
	}
	if f.Progress > 0 {
		whole := "campaign"
		if f.OfBacklog {
			whole = "backlog"
		}
		text = fmt.Sprintf("%s at %.3g %% of the %s", f.Name, 100*f.Progress, whole)
		if f.After > 0 {
			text += fmt.Sprintf(" plus %.1f s", f.After.D().Seconds())
		}
	}
	if f.Queue != "" {
		text += ", queue " + f.Queue
	}
	if f.Connections > 0 {
		text += fmt.Sprintf(", %d connections", f.Connections)
	}
	if f.Delay > 0 {
		text += fmt.Sprintf(", only slow by %.1f s", f.Delay.D().Seconds())
	}
	if len(f.Stages) > 0 {
		text += fmt.Sprintf(", at %d stages", len(f.Stages))
	}
	if f.Times > 1 {
		text += fmt.Sprintf(", %d times", f.Times)
	}
	if f.AtTicket {
		text += ", at a ticket"
	}
	if f.When != "" {
		text += ", when an email is " + f.When
	}
	if f.Lasts > 0 {
		text += fmt.Sprintf(", for %.1f s", f.Lasts.D().Seconds())
	}
	if f.Share > 0 {
		text += fmt.Sprintf(", to %.3g %% of the emails", 100*f.Share)
	}
	if len(f.AimedAt) > 0 {
		text += fmt.Sprintf(", aimed at %d customers", len(f.AimedAt))
	}
	return text
}

func (l FaultList) has(fault string) bool {
	return slices.ContainsFunc(l, func(f Scheduled) bool { return f.Name == fault })
}

// Needs reports whether a fault of the schedule needs one of these.
func (l FaultList) Needs(one faults.Needs) bool {
	return slices.ContainsFunc(l, func(f Scheduled) bool { return FaultNeeds(f.Name, one) })
}

// NeedsSMS reports a fault of the SMS provider.
func (l FaultList) NeedsSMS() bool { return l.Needs(faults.NeedsSMS) }

// Exclusive reports that a fault stops a server: see [Scenario.Exclusive].
func (l FaultList) Exclusive() bool { return l.Needs(faults.NeedsServers) }
