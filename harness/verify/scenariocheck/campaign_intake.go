package scenariocheck

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	CampaignReaders = 4000
	EveryReader     = "every-reader-once"
)

var everyReaderCheck = verify.Check{
	Name:      EveryReader,
	Statement: "Each recipient of the campaign has one row, even if listed twice or in another spelling. The email is SENT, or DEAD because the recipient does not exist, or UNKNOWN because its worker was killed.",
	Run:       checkEveryReader,
}

func checkEveryReader(e *verify.Evidence, r *verify.Report) {
	mails := 0
	for _, m := range e.Mails.All {
		mails += btoi(m.Campaign != "")
	}
	r.Looked(mails)
	if mails != CampaignReaders {
		r.Find(verify.Invalid, "", "%d recipients were asked for, not %d", mails, CampaignReaders)
	}
	ends := map[string]int{}
	for _, m := range e.Mails.All {
		if m.Campaign != "" {
			ends[m.State()]++
			checkReader(e.Mails, r, m)
		}
	}
	for _, state := range []string{"sent", "dead", "unknown"} {
		r.Measure("readers "+state, float64(ends[state]), "", "")
	}
}

func checkReader(mails *verify.MailIndex, r *verify.Report, m *verify.Mail) {
	if len(m.Rows) == 0 && !m.Confirmed() {
		r.Find(verify.Invalid, m.Key, "it has no row, and its campaign was never acknowledged")
		return
	}
	if len(m.Rows) != 1 {
		r.Breach(m.Key, "it has %d rows", len(m.Rows))
		return
	}
	gone := strings.HasPrefix(strings.ToLower(recipientOf(m)), "gone")
	switch state := m.State(); {
	case gone && state == "sent", !gone && state == "dead":
		r.Slowed(mails.Lifetime(m.Key), m.Key, "its recipient is %s, and its state is %s", recipientOf(m), state)
	case state != "sent" && state != "dead" && state != "unknown":
		behindOrSlowed(mails, r, verify.IsUnfinished(state), m.Key, fmt.Sprintf("its state is %q, and nobody stopped the campaign", state))
	}
}

var cutOffCheck = verify.Check{
	Name:      "calls-are-cut-off",
	Statement: "notifyd is killed while calls for the campaign are open.",
	Run:       checkCutOff,
}

func checkCutOff(e *verify.Evidence, r *verify.Report) {
	calls, cut := 0, 0
	for i := range e.Ops {
		if o := &e.Ops[i]; o.Name == "campaign" {
			calls++
			cut += btoi(slices.ContainsFunc(e.Processes, func(p evidence.Process) bool {
				return p.Event == "killed" && p.At >= o.Call && p.At <= o.Return
			}))
		}
	}
	r.Looked(calls)
	r.Measure("calls for the campaign", float64(calls), "", fmt.Sprintf("%d of them cut off by a kill", cut))
	if cut == 0 {
		r.Find(verify.Invalid, "", "none of %d calls was open when notifyd was killed", calls)
	}
}
