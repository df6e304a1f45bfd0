package verify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// untouchedOnTime looks at each fault and each kind of message alone. In the whole run's p95, which on-time
// checks, a few login codes disappear among the tickets.
var untouchedOnTime = Check{
	Name:      "untouched-on-time",
	Statement: "While a fault hits some recipients only, the messages of the others keep their limit of 5 s. It is missed if three or more, and over half, of the emails, SMS, urgent emails or urgent SMS take longer.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		for i := range e.faults {
			f := &e.faults[i]
			if f.Outcome != evidence.Installed || f.Delays == nil {
				continue
			}
			byKind := untouchedDuring(e.Mails, e.delays, f)
			for _, kind := range slices.Sorted(maps.Keys(byKind)) {
				waits := byKind[kind]
				r.Looked(len(waits))
				late := slices.DeleteFunc(slices.Clone(waits), func(w wait) bool { return w.lasted <= ticketBound })
				if len(late) < minLateUntouched || 2*len(late) <= len(waits) {
					continue
				}
				w := slices.MaxFunc(late, func(a, b wait) int { return cmp.Compare(a.lasted, b.lasted) })
				r.Missed(w.until-w.lasted.Nanoseconds(), w.until, w.key, "during %s, %d of the %d %s that no fault touched took longer than %s; this one %s%s",
					f.Name, len(late), len(waits), kind, ticketBound, w.lasted.Round(time.Millisecond), slowestHop(e.Mails, e.events, late, ticketBound))
			}
		}
	},
}

// untouchedDuring returns the waits of the messages that became due during f, by their kind.
func untouchedDuring(mails *MailIndex, delays *delayCauses, f *evidence.Fault) map[string][]wait {
	byKind := map[string][]wait{}
	for _, m := range mails.All {
		if m.Campaign != "" {
			continue
		}
		w, ok := delays.ticketTime(m)
		due := w.until - w.lasted.Nanoseconds()
		if ok && due >= f.Start && due <= f.End && !delays.touched(m, w.until) {
			byKind[kindOf(m)] = append(byKind[kindOf(m)], w)
		}
	}
	return byKind
}

func kindOf(m *Mail) string {
	kind := "emails"
	if m.SMS() {
		kind = "SMS"
	}
	if m.terms.Urgent {
		return "urgent " + kind
	}
	return kind
}
