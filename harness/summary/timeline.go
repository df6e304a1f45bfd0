package summary

import (
	"cmp"
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Timeline is what happened when in a variant. Its times are those of the history.
type Timeline struct {
	// From and To are the span of interest: the whole run, or the load if the p95 of all tickets has a limit.
	From, To int64
	// Limit of the p95 of all tickets, in milliseconds; 0 if there is none.
	Limit  float64
	Mails  []Mail
	Phases []evidence.Phase
	Faults []evidence.Fault
	// Kills has the time of each process that was killed.
	Kills []int64
	// Campaign is empty unless there is a Limit.
	Campaign CampaignProgress
}

// CampaignProgress is how fast the marketing emails were delivered.
type CampaignProgress struct {
	Emails int
	// Stored has the time of each delivered email's first copy, in ascending order.
	Stored []int64
}

// timelineOf takes the limit of all tickets' p95 in milliseconds, or 0.
func timelineOf(h *evidence.History, all []Mail, limit float64) *Timeline {
	if len(all) == 0 || len(h.Phases) == 0 {
		return nil
	}
	t := &Timeline{From: h.Phases[0].At, To: h.End, Limit: limit, Mails: all, Phases: h.Phases, Faults: h.Faults}
	if from, to, ok := h.Phase("faults"); ok && limit > 0 { // the wait for the last leases would take half of the span
		t.From, t.To = from, to
		if _, _, ok := h.Phase("reconcile"); ok { // the tickets for the log reader are no part of the load
			t.Mails = slices.DeleteFunc(slices.Clone(all), func(m Mail) bool { return m.Intended < from || m.Intended > to })
		}
	}
	for _, p := range h.Processes {
		if p.Event == "killed" {
			t.Kills = append(t.Kills, p.At)
		}
	}
	if limit > 0 {
		t.Campaign = campaignProgress(h)
	}
	return t
}

func campaignProgress(h *evidence.History) CampaignProgress {
	waiting := map[string]bool{}
	for _, op := range h.Ops {
		if op.Campaign == nil {
			continue
		}
		for _, key := range op.Campaign.Keys {
			waiting[key] = true
		}
	}
	progress := CampaignProgress{Emails: len(waiting)}
	for _, a := range h.Attempts {
		if a.Stored && waiting[a.Key] {
			delete(waiting, a.Key)
			progress.Stored = append(progress.Stored, a.DotAt)
		}
	}
	slices.Sort(progress.Stored)
	return progress
}

// Mail is what the evidence says about one confirmed message.
type Mail struct {
	Key      string
	Intended int64 // when it was due: see [verify.Evidence.Due]
	Stored   int64 // when the first copy was kept, 0 if none was
	Copies   int
}

// Latency is in milliseconds, and infinite if no copy was kept.
func (m Mail) Latency() float64 {
	if m.Stored == 0 {
		return math.Inf(1)
	}
	return float64(m.Stored-m.Intended) / float64(time.Millisecond)
}

// mails returns the confirmed messages apart from marketing, in the order in which they were due.
func mails(e *verify.Evidence) (all []Mail) {
	for _, confirmed := range e.Mails.All {
		if confirmed.Campaign != "" || !confirmed.Confirmed() {
			continue
		}
		m := Mail{Key: confirmed.Key, Intended: e.Due(confirmed)}
		for _, a := range confirmed.Attempts {
			if !a.Stored {
				continue
			}
			m.Copies++
			if m.Stored == 0 || a.DotAt < m.Stored {
				m.Stored = a.DotAt
			}
		}
		all = append(all, m)
	}
	slices.SortStableFunc(all, func(a, b Mail) int { return cmp.Compare(a.Intended, b.Intended) })
	return all
}

// timedTickets leaves the tickets that count for a limit on the p95 of all tickets.
func timedTickets(h *evidence.History, all []Mail) []Mail {
	booked := map[string]bool{}
	cancelled := map[string]bool{}
	for _, op := range h.Ops {
		switch {
		case op.Name == "confirm":
			booked[op.Key] = true
		case op.Name == "cancel" && op.Outcome != evidence.OpFail:
			cancelled[op.Key] = true
		}
	}
	return slices.DeleteFunc(all, func(m Mail) bool { return !booked[m.Key] || cancelled[m.Key] })
}
