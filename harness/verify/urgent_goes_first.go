package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

const (
	// leastBacklog is several times what the workers of one lane claim at once.
	leastBacklog = 30
	// leastUrgent must have met a backlog. A single one may wait for another urgent email.
	leastUrgent = 3
	// leastBehind is how long a backlog must last. A shorter one is gone before any message can pass it.
	leastBehind = time.Second
	// lanePause is how long a lane may pause after the provider has asked for that.
	lanePause = int64(20 * time.Second)
)

// urgentGoesFirst reads the order of commits, so a slow machine does not change its verdict.
var urgentGoesFirst = Check{
	Name:      "urgent-goes-first",
	Statement: "Urgent emails overtake a backlog. Of those that find 30 or more other emails waiting, not all are claimed after two thirds of these (OB-11).",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		met := map[evidence.Way][]overtaking{}
		for _, m := range e.Mails.All {
			if o, ok := overtakingOf(e, m); ok {
				r.Looked(1)
				met[m.terms.Way] = append(met[m.terms.Way], o)
			}
		}
		for _, way := range []evidence.Way{evidence.ByHTTP, evidence.ByKafka, evidence.BySQL} {
			if all := met[way]; len(all) >= leastUrgent && !slices.ContainsFunc(all, overtaking.passed) {
				r.Slowed(between(all[0].until-int64(all[0].lasted), all[0].until), all[0].key, "none of the %d urgent emails by %s that met a backlog overtook it: this one waited %s, and %d of the %d that waited before it were claimed first",
					len(all), way, all[0].lasted.Round(time.Millisecond), all[0].first, all[0].backlog)
			}
		}
	},
}

// overtaking is how an urgent email fared against those that waited when its row was made.
type overtaking struct {
	wait
	backlog, first int // of the backlog, so many were claimed first
}

func (o overtaking) passed() bool { return 3*o.first <= 2*o.backlog || o.lasted < leastBehind }

func overtakingOf(e *Evidence, m *Mail) (o overtaking, ok bool) {
	claim := m.firstClaim()
	if !m.terms.Urgent || m.SMS() || !m.SendAfter.IsZero() || claim == nil {
		return o, false
	}
	made := m.Transitions[0]
	o.wait = wait{m.Key, time.Duration(claim.At - made.At), claim.At}
	for _, other := range e.Mails.All {
		theirs := other.firstClaim()
		if theirs == nil || other.terms.Urgent || other.SMS() || other.Campaign != "" || !other.SendAfter.IsZero() ||
			other.Transitions[0].Order > made.Order || theirs.Order < made.Order {
			continue
		}
		if o.backlog++; theirs.Order < claim.Order {
			o.first++
		}
	}
	paused := e.faults.afterOutage(m, made.At-lanePause, claim.At) || slices.ContainsFunc(e.Attempts, func(a evidence.Attempt) bool {
		return !isSMS(&a) && a.To > made.At-lanePause && a.From < claim.At && (aboutSender(&a) || refused(&a) && a.Recipient == "")
	})
	return o, o.backlog >= leastBacklog && !paused && !e.delays.brokenBetween(m, made.At, claim.At, serverDatabase, serverBroker)
}
