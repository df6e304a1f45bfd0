package runner

import (
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/loadgen"
)

// Provisional is what the mail server has stored when a whole campaign is through. No check has looked at it, and the
// emails that a fault has interrupted may still come.
type Provisional struct {
	Marketing Arrivals
	// Tickets are those of the load's customers who do not cancel.
	Tickets Arrivals
	// P95 is that of the tickets. It is [loadgen.Never] while more than one in twenty has not arrived.
	P95 time.Duration
}

// Arrivals counts the emails of one kind.
type Arrivals struct {
	Expected, Arrived int
	Duplicates        int // the copies after the first
}

// showProvisional adds the figures to the status, if the variant has a whole campaign.
func (x *variantRun) showProvisional() {
	if x.setup.wholeCampaign == 0 {
		return
	}
	figures := provisionalOf(x.env.Mail.Ledger(), x.setup.wholeCampaign, x.timedTickets())
	x.mu.Lock()
	defer x.mu.Unlock()
	x.provisional = &figures
}

// provisionalOf counts a ledger. tickets has the time at which each was booked, by its key.
func provisionalOf(attempts []ledger.Attempt, marketing int, tickets map[string]int64) Provisional {
	p := Provisional{Marketing: Arrivals{Expected: marketing}, Tickets: Arrivals{Expected: len(tickets)}}
	storedAt := map[string]int64{}
	for _, a := range attempts {
		_, isTicket := tickets[a.Key]
		kind := &p.Tickets
		switch {
		case !a.Stored:
			continue
		case strings.HasPrefix(a.Key, "campaign:"):
			kind = &p.Marketing
		case !isTicket:
			continue
		}
		if _, isCopy := storedAt[a.Key]; isCopy {
			kind.Duplicates++
			continue
		}
		kind.Arrived++
		storedAt[a.Key] = a.DotAt
	}
	var latency loadgen.Latency
	for key, booked := range tickets {
		took := loadgen.Sample{Intended: booked}.Since(storedAt[key])
		_ = latency.Record(max(took, 0)) // it refuses only a negative time
	}
	if latency.N() > 0 {
		p.P95 = latency.Quantile(0.95)
	}
	return p
}
