package benchmarks

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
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

// readEarlier reads the result of which this run keeps a part.
func (r *runner) readEarlier(now Machine) error {
	switch {
	case r.isRequiredRun():
		return r.readSecondPage()
	case r.cfg.Merge:
		return r.readForMerge(now)
	default:
		return nil
	}
}

// readSecondPage keeps the earlier result unless this run measures all of its sections again. It may be from any machine.
func (r *runner) readSecondPage() error {
	earlier, err := Read(r.resultPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the second page cannot be kept: %w; measure all sections, or write another document", err)
	}
	if slices.ContainsFunc(earlier.Sections, func(s SectionOutcome) bool { return !isRequired(s.Name) }) {
		r.earlier = earlier
	}
	return nil
}

// readForMerge refuses to change a page of another machine, because each page describes only one.
func (r *runner) readForMerge(now Machine) (err error) {
	if r.earlier, err = Read(r.resultPath()); err != nil {
		return fmt.Errorf("nothing to merge into: %w", err)
	}
	changed := []*Result{r.earlier}
	changesFirstPage := len(r.cfg.Only) == 0 || slices.ContainsFunc(r.cfg.Only, isRequired)
	if changesFirstPage && r.earlier.requiredRun != nil {
		changed = append(changed, r.earlier.requiredRun)
	}
	for _, page := range changed {
		if then := page.Machine; then.Cores != now.Cores {
			return fmt.Errorf("%s was measured on %d cores, and this machine has %d: measure all sections, or write another document", r.resultPath(), then.Cores, now.Cores)
		}
	}
	return nil
}

// combined returns what this run has measured so far, with what it keeps of the earlier result.
func (r *runner) combined() *Result {
	if r.earlier == nil {
		return r.result
	}
	if r.isRequiredRun() {
		kept := *r.earlier
		kept.requiredRun = r.result
		return &kept
	}
	required := r.result.onlyRequired()
	var all *Result
	if len(r.cfg.Only) > 0 {
		all = r.earlier.merged(r.result)
	} else {
		all = r.result.completed(r.earlier)
		failed := slices.ContainsFunc(required.Sections, func(s SectionOutcome) bool { return s.Error != "" })
		if !failed && len(required.Sections) == len(requiredSections) {
			return all // this run has all of the first page
		}
	}
	if r.earlier.requiredRun != nil {
		all.requiredRun = r.earlier.requiredRun.merged(required)
	}
	return all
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

// sameRun reports whether one run has measured both sections. A ratio of their figures needs that.
func (r *Result) sameRun(a, b string) bool { return *orZero(r.origin(a)) == *orZero(r.origin(b)) }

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
	case peer:
		r.Peer = from.Peer
	case requests:
		r.Requests = from.Requests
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
	if r.cfg.Merge || r.isRequiredRun() || len(r.cfg.Only) == 0 {
		return nil
	}
	existing, err := Read(r.resultPath())
	if err != nil {
		return nil
	}
	for _, s := range slices.Concat(existing.Sections, orZero(existing.requiredRun).Sections) {
		if !slices.Contains(r.cfg.Only, s.Name) && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}
