package runner

import (
	"math"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// floodFigure measures the tickets that were confirmed while the campaign waited, those that a fault
// touched included. It returns nil for a run without such tickets.
func floodFigure(e *verify.Evidence) *summary.Flood {
	asked, stopped := FloodOps(e.History)
	if asked == nil || stopped == nil {
		return nil
	}
	tickets := map[string]bool{}
	for _, o := range e.Ops {
		if o.Name == "confirm" && o.Intended >= asked.Return && o.Intended < stopped.Call {
			tickets[o.Key] = true
		}
	}
	latency := e.Outcomes(func(m *verify.Mail) bool { return tickets[m.Key] }).Latency
	if latency.N == 0 {
		return nil
	}
	return &summary.Flood{Waiting: LeastWaiting(e, asked.Return, stopped.Call), Tickets: latency}
}

// FloodOps returns the acknowledged calls for the campaign as one, and the acknowledged stop.
func FloodOps(h *evidence.History) (asked, stopped *evidence.Op) {
	for i := range h.Ops {
		switch o := &h.Ops[i]; {
		case o.Outcome != evidence.OpOK:
		case o.Name == "campaign" && asked == nil:
			asked = o
		case o.Name == "campaign":
			before, more := asked.Campaign, o.Campaign
			asked = &evidence.Op{Call: asked.Call, Return: o.Return, Campaign: &evidence.Campaign{
				Keys: slices.Concat(before.Keys, more.Keys), New: before.New + more.New, Known: before.Known + more.Known,
			}}
		case o.Name == "stop":
			stopped = o
		}
	}
	return asked, stopped
}

// LeastWaiting is the smallest number of campaign emails that waited for their
// first claim at any moment of [from, to], by the log of their rows.
func LeastWaiting(e *verify.Evidence, from, to int64) int {
	waiting := 0
	for _, key := range e.Keys {
		m := e.Mails[key]
		if m.Campaign == "" || len(m.Transitions) == 0 {
			continue
		}
		leaves := int64(math.MaxInt64)
		for i := range m.Transitions {
			if m.Transitions[i].To != "PENDING" {
				leaves = m.Transitions[i].At
				break
			}
		}
		if m.Transitions[0].At <= from && leaves > max(from, to) {
			waiting++
		}
	}
	return waiting // none arrive after the hand-over
}
