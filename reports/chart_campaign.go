package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// campaignPoints is how many points the line of a campaign has at most.
const campaignPoints = 200

// The campaign has a panel below the latencies. In their plot, its line would look like a latency that passes the limit.
const (
	campaignTop    = 274.0
	campaignBottom = 318.0
)

// drawCampaign adds the share of the marketing emails that had been delivered.
func (c *chart) drawCampaign(h *evidence.History, x func(int64) float64) {
	waiting := map[string]bool{}
	for _, op := range h.Ops {
		if op.Campaign == nil {
			continue
		}
		for _, key := range op.Campaign.Keys {
			waiting[key] = true
		}
	}
	total := len(waiting)
	var stored []int64
	for _, a := range h.Attempts {
		if a.Stored && waiting[a.Key] {
			delete(waiting, a.Key)
			stored = append(stored, a.DotAt)
		}
	}
	if len(stored) == 0 {
		return
	}
	slices.Sort(stored)
	var line strings.Builder
	fmt.Fprintf(&line, "M%.1f %.1f", x(stored[0]), campaignBottom)
	delivered := 0
	for part := range slices.Chunk(stored, 1+len(stored)/campaignPoints) {
		delivered += len(part)
		fmt.Fprintf(&line, "L%.1f %.1f", x(part[len(part)-1]), campaignBottom-(campaignBottom-campaignTop)*float64(delivered)/float64(total))
	}
	c.Campaign = line.String()
	c.CampaignTitle = tick{fmt.Sprintf("marketing delivered: %s of %s", number(delivered), number(total)), campaignTop - 7}
	c.Y = append(c.Y, tick{"100 %", campaignTop}, tick{"0 %", campaignBottom})
	c.Axis = campaignBottom
}

// withoutCancelled leaves the tickets that count for a limit on the p95 of all tickets.
func withoutCancelled(h *evidence.History, all []mailLife) []mailLife {
	cancelled := map[string]bool{}
	for _, op := range h.Ops {
		if op.Name == "cancel" && op.Outcome != evidence.OpFail {
			cancelled[op.Key] = true
		}
	}
	return slices.DeleteFunc(all, func(m mailLife) bool { return cancelled[m.key] })
}

// shownByCampaignChart reports a fault that needs no row there: the campaign, a kill, or one that hit a single ticket.
func shownByCampaignChart(f evidence.Fault) bool {
	return f.Target == "campaign" || f.Effect == evidence.Killed || len(f.Keys) == 1
}
