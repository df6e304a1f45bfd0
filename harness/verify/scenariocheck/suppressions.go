package scenariocheck

import (
	"strings"

	"mailproof/harness/verify"
)

const (
	CampaignAfterBounces = "campaign-after-bounces"
	BouncesSuppress      = "only-bad-addresses-suppressed"
	// The beginnings of the addresses whose tickets come back.
	UnknownUser, FullMailbox, BlockedByPolicy, Complainer = "unknown-user", "full-mailbox", "blocked", "complainer"
)

var onlyBadAddressesSuppressedCheck = verify.Check{
	Name:      BouncesSuppress,
	Statement: "After a hard bounce or a complaint, no later campaign goes to the address. It goes to everybody else, also after a soft bounce.",
	Run:       checkOnlyBadAddressesSuppressed,
}

func checkOnlyBadAddressesSuppressed(e *verify.Evidence, r *verify.Report) {
	bad := map[string]bool{}
	for _, a := range e.Attempts {
		suppresses := strings.HasPrefix(a.Recipient, UnknownUser) || strings.HasPrefix(a.Recipient, Complainer)
		if suppresses && strings.Contains(a.Fault, "lifecycle:") {
			bad[a.Recipient] = true
		}
	}
	for _, m := range e.Mails.All {
		if m.Campaign != CampaignAfterBounces {
			continue
		}
		r.Looked(1)
		switch to := m.Ops[0].Recipient; {
		case bad[to] && len(m.Attempts) > 0:
			r.Breach(m.Key, "the campaign went to %s, although its hard bounce or complaint had been acknowledged", to)
		case !bad[to] && len(m.Attempts) == 0:
			text := "the campaign left out " + to + ", which had no hard bounce and no complaint"
			if m.Confirmed() {
				r.Behind(m.Key, "%s", text)
			} else {
				r.Find(verify.Invalid, m.Key, "%s", text) // the campaign was never acknowledged
			}
		}
	}
}
