package scenarios

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// The checks that the combined test did what it says. They judge the harness, so their findings are INVALID.
const (
	floodIsWhole     = "flood-is-whole"
	faultsHitTickets = "faults-hit-tickets"
)

func checkFloodIsWhole(c *checking) {
	firstTicket := int64(math.MaxInt64)
	for _, o := range c.Ops {
		if o.Name == string(runner.Confirm) && !runner.BookedForReader(c.History, o.Intended) {
			firstTicket = min(firstTicket, o.Call)
		}
	}
	var accepted, waiting int
	for _, m := range c.Mails {
		upload := runner.FirstAcknowledged(m)
		if m.Campaign == "" || upload == nil {
			continue
		}
		accepted++
		sentBefore := m.Delivered() && firstStored(m) < firstTicket
		waiting += btoi(upload.Return <= firstTicket && !sentBefore)
	}
	c.looked(accepted)
	c.measure("marketing emails that waited at the first ticket", float64(waiting), "", "")
	if accepted < runner.FloodMails {
		c.find(verify.Invalid, "", fmt.Sprintf("%d marketing emails were accepted, and the combined test needs %d", accepted, runner.FloodMails))
	}
	if 3*waiting < accepted {
		c.find(verify.Invalid, "", fmt.Sprintf("%d of the %d marketing emails waited at the first ticket, and the combined test needs a third", waiting, accepted))
	}
}

func checkFaultsHitTickets(c *checking) {
	aimed := map[string]int{}
	hit := map[string]int{}
	for name := range strings.SplitSeq(c.Meta.Params[runner.ParamAimedFaults], ",") {
		aimed[name]++
	}
	for _, f := range c.Faults {
		hit[f.Name] += btoi(slices.ContainsFunc(f.Keys, func(key string) bool { return c.hitTicket(f, key) }))
	}
	for _, name := range runner.TicketFaults() {
		c.looked(hit[name])
		if needed := max(1, aimed[name]); hit[name] < needed {
			c.find(verify.Invalid, "", fmt.Sprintf("%s hit the send of %d tickets, and the combined test needs %d", name, hit[name], needed))
		}
	}
}

// hitTicket reports whether a key of the fault's witness is a ticket's, and the mail server's ledger shows the hit.
func (c *checking) hitTicket(f evidence.Fault, key string) bool {
	m := c.Mails[key]
	if m == nil || m.Campaign != "" {
		return false
	}
	if f.Name != runner.FaultCustomersCancel {
		return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Fault != "" && a.From <= f.End && a.To >= f.Start })
	}
	cancelledInSend := slices.ContainsFunc(m.Transitions, func(tr verify.Transition) bool {
		return tr.To == "SENDING" && isTrue(tr.New[c.Columns.Mails.CancelAsked])
	})
	deferred := slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return !a.Stored && a.ReplyWritten && !a.PeerGone })
	return cancelledInSend && deferred
}
