package benchmarks

import (
	"cmp"
	"slices"
	"time"
)

// Later says when and how a section was measured that is from another run than the rest.
type Later struct {
	Began    time.Time `json:"began"`
	Command  string    `json:"command"`
	Revision string    `json:"revision"`
	CPU      string    `json:"cpu"`
}

// merged returns r with the sections that later has measured. One that failed replaces nothing.
func (r Result) merged(later *Result) *Result {
	r.Sections = slices.Clone(r.Sections)
	for _, s := range later.Sections {
		if !later.replaces(s) {
			continue
		}
		r.take(s.Name, later)
		s.Later = later.stamp()
		r.Sections = append(slices.DeleteFunc(r.Sections, func(old SectionOutcome) bool { return old.Name == s.Name }), s)
	}
	return &r
}

// completed returns r with the sections that only earlier has measured. Each names its own run.
func (r Result) completed(earlier *Result) *Result {
	r.Sections = slices.Clone(r.Sections)
	for _, s := range earlier.Sections {
		i := slices.IndexFunc(r.Sections, func(own SectionOutcome) bool { return own.Name == s.Name })
		if s.Error != "" || i >= 0 && r.replaces(r.Sections[i]) {
			continue
		}
		if i >= 0 {
			r.Sections = slices.Delete(r.Sections, i, i+1)
		}
		r.take(s.Name, earlier)
		s.Later = cmp.Or(s.Later, earlier.stamp())
		r.Sections = append(r.Sections, s)
	}
	return &r
}

// replaces reports whether a section of r has figures to put in place of earlier ones.
func (r *Result) replaces(s SectionOutcome) bool {
	return s.Error == "" && (s.Name != recovery || len(r.Recovery) > 0)
}

func (r *Result) stamp() *Later {
	return &Later{Began: r.Run.Began, Command: r.Run.Command, Revision: r.Run.Revision, CPU: r.Machine.CPU}
}

// origin is nil unless the figures of a section are from another run.
func (r *Result) origin(section string) *Later {
	switch { // see the fallbacks of the goals
	case section == "backlog" && r.Backlog == nil:
		section = "latency"
	case section == "tickets" && len(r.Drains) == 0:
		section = "queues"
	}
	for _, s := range r.Sections {
		if s.Name == section {
			return s.Later
		}
	}
	return nil
}

func (r *Result) take(section string, from *Result) {
	switch section {
	case "hops":
		r.Hops = from.Hops
	case "backlog":
		r.Backlog = from.Backlog
	case "tickets":
		r.Drains = from.Drains
	case "burst":
		r.Burst = from.Burst
	case "slow-burst":
		r.SlowBurst = from.SlowBurst
	case "events":
		r.Events = from.Events
	case "dead":
		r.Dead = from.Dead
	case recovery:
		r.Recovery, r.Run.From = from.Recovery, from.Run.From
	case "latency":
		r.Latency = from.Latency
	case "marketing":
		r.Marketing = from.Marketing
	case "queues":
		r.Queues, r.TicketQueue = from.Queues, from.TicketQueue
	case "peer":
		r.Peer = from.Peer
	case "scale":
		r.Scale = from.Scale
	case "processes":
		r.Processes = from.Processes
	case "beside":
		r.Beside = from.Beside
	case "architectures":
		r.Architectures = from.Architectures
	case "limits":
		r.Limited = from.Limited
	}
}

// droppedSections are those of the existing document that a run of only some sections would discard.
func (r *runner) droppedSections() (names []string) {
	if r.cfg.Merge || len(r.cfg.Only) == 0 {
		return nil
	}
	existing, err := Read(r.resultPath())
	if err != nil {
		return nil
	}
	for _, s := range existing.Sections {
		if !slices.Contains(r.cfg.Only, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}
