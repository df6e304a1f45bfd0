package scenariocheck

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const (
	// StaleMails expire during the outage, in StaleCampaign. Those of LastingCampaign never expire.
	StaleMails = 300
	// DrainRate is marketing's rate limit, in emails per second. It leaves most of the API's limit
	// to tickets. The campaign lasts a minute, so a busy machine has that long for the tickets.
	DrainRate = 5
	// At least minBacklog tickets, and as many marketing emails, must wait after the outage.
	minBacklog      = 200
	LastingCampaign = "spring"
	StaleCampaign   = "tonight"
)

// backlog is what waited when RabbitMQ was available again: the times of delivery of each kind, in
// order.
type backlog struct {
	resumed            int64
	tickets, marketing []int64
	all                int // tickets, delivered or not
}

// backlogAfterOutage returns what waited when RabbitMQ was available again; ok is false in a run
// without the outage.
func backlogAfterOutage(e *verify.Evidence) (b backlog, ok bool) {
	i := slices.IndexFunc(e.Faults, func(f evidence.Fault) bool {
		return f.Name == faults.MajorityKilledName && f.Outcome == evidence.Installed && f.Witness != ""
	})
	if i < 0 {
		return b, false
	}
	return backlogOf(e.Mails, e.Faults[i]), true
}

// backlogOf returns what waited when RabbitMQ was available again. That is at the fault's end, or seconds
// earlier if tickets already arrived again. Marketing shows nothing, because a worker needs no broker for
// the chunks that it has.
func backlogOf(mails *verify.MailIndex, outage evidence.Fault) backlog {
	b := backlog{resumed: outage.End}
	if at := resumedAt(ticketDeliveries(mails), outage); at != 0 {
		b.resumed = min(at, outage.End)
	}
	for _, m := range mails.All {
		at := deliveredAt(m)
		if at < b.resumed || !askedBy(m, b.resumed) {
			continue
		}
		switch m.Campaign {
		case "":
			if b.all++; at < math.MaxInt64 {
				b.tickets = append(b.tickets, at)
			}
		case LastingCampaign:
			b.marketing = append(b.marketing, at)
		}
	}
	slices.Sort(b.tickets)
	slices.Sort(b.marketing)
	return b
}

// ticketDeliveries are the times at which tickets were first stored, in order.
func ticketDeliveries(mails *verify.MailIndex) (times []int64) {
	for _, m := range mails.All {
		if m.Campaign == "" && m.Delivered() {
			times = append(times, deliveredAt(m))
		}
	}
	slices.Sort(times)
	return times
}

// resumedAt is the end of the longest silence that lies in the fault's time or
// begins in it; 0 if nothing was delivered after it began.
func resumedAt(delivered []int64, f evidence.Fault) (at int64) {
	longest, last := int64(0), f.Start
	for _, t := range delivered {
		if t <= f.Start {
			continue
		}
		if last < f.End && t-last > longest {
			longest, at = t-last, t
		}
		last = t
	}
	return at
}

// deliveredAt returns when the email was first stored, math.MaxInt64 if never.
func deliveredAt(m *verify.Mail) int64 {
	at := int64(math.MaxInt64)
	for _, a := range m.Attempts {
		if a.Stored {
			at = min(at, a.DotAt)
		}
	}
	return at
}

// askedBy reports a request for the email that was acknowledged by then.
func askedBy(m *verify.Mail, by int64) bool {
	return slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return (o.Name == "confirm" || o.Name == "campaign") && o.Outcome == evidence.OpOK && o.Return <= by
	})
}

var piledUpCheck = verify.Check{
	Name:      "outage-backlog",
	Statement: fmt.Sprintf("When the broker is available again, at least %d tickets and as many marketing emails wait, and the mail API returns 429 to tickets.", minBacklog),
	Run:       checkPiledUp,
}

func checkPiledUp(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	r.Looked(b.all + len(b.marketing))
	var throttled [2]int // of tickets, of marketing
	accepted := 0
	for _, m := range e.Mails.All {
		for _, a := range m.Attempts {
			switch {
			case a.Stored:
				accepted++
			case strings.HasPrefix(a.Reply, "429") && m.Campaign == "":
				throttled[0]++
			case strings.HasPrefix(a.Reply, "429"):
				throttled[1]++
			}
		}
	}
	r.Measure("tickets that waited when the broker was available again", float64(b.all), "", "")
	r.Measure("marketing emails that waited with them", float64(len(b.marketing)), "", "")
	r.Measure("attempts of tickets answered 429", float64(throttled[0]), "", "")
	r.Measure("attempts of marketing emails answered 429", float64(throttled[1]), "", "")
	r.Measure("429 per email accepted", float64(throttled[0]+throttled[1])/float64(max(accepted, 1)), "", "")
	switch {
	case b.all < minBacklog || len(b.marketing) < minBacklog:
		r.Find(verify.Invalid, "", "%d tickets and %d marketing emails waited when the broker was available again, the minimum is %d", b.all, len(b.marketing), minBacklog)
	case throttled[0] == 0:
		r.Find(verify.Invalid, "", "no attempt of a ticket got 429")
	}
}

var urgentFirstCheck = verify.Check{
	Name:      "urgent-first",
	Statement: "When the last ticket of the backlog is delivered, more than half of the marketing that waited with it still waits (OB-11, CASE-2).",
	Run:       checkUrgentFirst,
}

// checkUrgentFirst checks that the backlog's tickets are delivered before half of its marketing emails.
func checkUrgentFirst(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	r.Looked(len(b.tickets))
	if len(b.tickets) == 0 || len(b.marketing) == 0 {
		return
	}
	last, middle := b.tickets[len(b.tickets)-1], b.tickets[len(b.tickets)/2]
	before := func(t int64) int { n, _ := slices.BinarySearch(b.marketing, t); return n }
	share := func(t int64) float64 { return 100 * float64(before(t)) / float64(len(b.marketing)) }
	r.Measure("tickets of the backlog delivered after", time.Duration(last-b.resumed).Seconds(), "s", "from the broker's return")
	if end := b.marketing[len(b.marketing)-1]; end < math.MaxInt64 {
		r.Measure("marketing of the backlog delivered after", time.Duration(end-b.resumed).Seconds(), "s", fmt.Sprintf("the bucket allows %d/s", DrainRate))
	}
	r.Measure("marketing ahead of the last ticket", share(last), "%", "of the marketing that waited with it")
	r.Measure("marketing ahead of the middle ticket", share(middle), "%", "")
	if ahead := before(last); 2*ahead >= len(b.marketing) {
		// Marketing has a rate: it gets ahead of tickets that the machine delivers slowly.
		r.Missed(b.resumed, last, "", "%d of %d marketing emails of the backlog were delivered before the last of %d tickets, %d before the middle one",
			ahead, len(b.marketing), len(b.tickets), before(middle))
	}
}

var expiredNotSentCheck = verify.Check{
	Name:      "expired-not-sent",
	Statement: "Marketing that expired before the broker was available again ends EXPIRED and is not sent (CASE-2).",
	Run:       checkExpiredNotSent,
}

func checkExpiredNotSent(e *verify.Evidence, r *verify.Report) {
	b, ok := backlogAfterOutage(e)
	if !ok {
		return
	}
	var asked *evidence.Op
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Name == "campaign" && o.Campaign != nil && o.Campaign.ID == StaleCampaign {
			asked = o
		}
	}
	r.Looked(StaleMails)
	switch {
	case asked == nil || asked.Outcome != evidence.OpOK:
		r.Find(verify.Invalid, "", "the campaign of the outage was never acknowledged")
		return
	case e.Monotonic(asked.Campaign.ExpiresAt) >= b.resumed:
		r.Find(verify.Invalid, "", "the broker was back before the campaign expired")
		return
	}
	laid := 0
	for _, key := range asked.Campaign.Keys {
		switch m := e.Mails.ByKey[key]; {
		case m.Delivered():
			// A slow harness sees the broker's return late.
			r.Slowed(evidence.Span{From: asked.Call, To: b.resumed}, key, "it was delivered, and it had expired before the broker was available again")
		case m.State() != "expired":
			behindOrSlowed(e.Mails, r, verify.IsUnfinished(m.State()), key, fmt.Sprintf("it expired before the broker was available again, and its state is %q", m.State()))
		default:
			laid++
		}
	}
	r.Measure("expired marketing emails not sent", float64(laid), "", fmt.Sprintf("of %d", len(asked.Campaign.Keys)))
}
