package benchmarks

import (
	"slices"
	"time"
)

// Later says when and how a section was measured that was merged into an earlier result.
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
		if s.Error != "" {
			continue
		}
		r.take(s.Name, later)
		s.Later = &Later{Began: later.Run.Began, Command: later.Run.Command, Revision: later.Run.Revision, CPU: later.Machine.CPU}
		r.Sections = append(slices.DeleteFunc(r.Sections, func(old SectionOutcome) bool { return old.Name == s.Name }), s)
	}
	return &r
}

func (r *Result) take(section string, from *Result) {
	switch section {
	case "hops":
		r.Hops = from.Hops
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
