package scenariocheck

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// The checks that the combined test did what it says. They judge the harness, so their findings are invalid.
const (
	FloodIsWhole     = "flood-is-whole"
	FaultsHitTickets = "faults-hit-tickets"
)

var floodIsWholeCheck = verify.Check{
	Name:      FloodIsWhole,
	Statement: fmt.Sprintf("The combined test is invalid unless %d marketing emails were accepted, and at least a third of them waited when the first customer of the load booked.", FloodMails),
	Run:       checkFloodIsWhole,
}

func checkFloodIsWhole(e *verify.Evidence, r *verify.Report) {
	firstTicket := int64(math.MaxInt64)
	for _, o := range e.Ops {
		if o.Name == "confirm" && !BookedForReader(e.History, o.Intended) {
			firstTicket = min(firstTicket, o.Call)
		}
	}
	var accepted, waiting int
	for _, m := range e.Mails.All {
		upload := verify.FirstAcknowledged(m)
		if m.Campaign == "" || upload == nil {
			continue
		}
		accepted++
		sentBefore := m.Delivered() && firstStored(m) < firstTicket
		waiting += btoi(upload.Return <= firstTicket && !sentBefore)
	}
	r.Looked(accepted)
	r.Measure("marketing emails that waited at the first ticket", float64(waiting), "", "")
	if accepted < FloodMails {
		r.Find(verify.Invalid, "", "%d marketing emails were accepted, and the combined test needs %d", accepted, FloodMails)
	}
	if 3*waiting < accepted {
		r.Find(verify.Invalid, "", "%d of the %d marketing emails waited at the first ticket, and the combined test needs a third", waiting, accepted)
	}
}

var faultsHitTicketsCheck = verify.Check{
	Name:      FaultsHitTickets,
	Statement: "The combined test is invalid unless each aimed kill and lost reply hit the send of a ticket, and a ticket was cancelled during a send that the mail server then deferred.",
	Run:       checkFaultsHitTickets,
}

func checkFaultsHitTickets(e *verify.Evidence, r *verify.Report) {
	aimed := map[string]int{}
	hit := map[string]int{}
	for name := range strings.SplitSeq(e.Meta.Params[evidence.ParamAimedFaults], ",") {
		aimed[name]++
	}
	for _, f := range e.Faults {
		hit[f.Name] += btoi(slices.ContainsFunc(f.Keys, func(key string) bool { return hitTicket(e, f, key) }))
	}
	for _, name := range faults.TicketFaults() {
		r.Looked(hit[name])
		if needed := max(1, aimed[name]); hit[name] < needed {
			r.Find(verify.Invalid, "", "%s hit the send of %d tickets, and the combined test needs %d", name, hit[name], needed)
		}
	}
}

// hitTicket reports whether a key of the fault's witness is a ticket's, and the mail server's ledger shows the hit.
func hitTicket(e *verify.Evidence, f evidence.Fault, key string) bool {
	m := e.Mails.ByKey[key]
	if m == nil || m.Campaign != "" {
		return false
	}
	if f.Name != faults.CustomersCancelName {
		return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Fault != "" && a.From <= f.End && a.To >= f.Start })
	}
	cancelledInSend := slices.ContainsFunc(m.Transitions, func(tr verify.Transition) bool {
		return tr.To == "SENDING" && isTrue(tr.New[e.Columns.Mails.CancelAsked])
	})
	deferred := slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return !a.Stored && a.ReplyWritten && !a.PeerGone })
	return cancelledInSend && deferred
}
