package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
)

// campaignPoints is how many points the line of a campaign has at most.
const campaignPoints = 200

// The campaign has a panel below the latencies. In their plot, its line would look like a latency that passes the limit.
const (
	campaignTop    = 274.0
	campaignBottom = 318.0
)

// drawCampaign adds the share of the marketing emails that had been delivered.
func (c *chart) drawCampaign(progress summary.CampaignProgress, x func(int64) float64) {
	stored := progress.Stored
	if len(stored) == 0 {
		return
	}
	var line strings.Builder
	fmt.Fprintf(&line, "M%.1f %.1f", x(stored[0]), campaignBottom)
	delivered := 0
	for part := range slices.Chunk(stored, 1+len(stored)/campaignPoints) {
		delivered += len(part)
		fmt.Fprintf(&line, "L%.1f %.1f", x(part[len(part)-1]), campaignBottom-(campaignBottom-campaignTop)*float64(delivered)/float64(progress.Emails))
	}
	c.Campaign = line.String()
	c.CampaignTitle = tick{fmt.Sprintf("marketing delivered: %s of %s", number(delivered), number(progress.Emails)), campaignTop - 7}
	c.Y = append(c.Y, tick{"100 %", campaignTop}, tick{"0 %", campaignBottom})
	c.Axis = campaignBottom
}

// shownByCampaignChart reports a fault that needs no row there: the campaign, a kill, or one that hit a single ticket.
func shownByCampaignChart(f evidence.Fault) bool {
	return f.Target == "campaign" || f.Effect == evidence.Killed || len(f.Keys) == 1
}
