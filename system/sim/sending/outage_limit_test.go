package sending

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// A campaign has a breaker of its own, so it may recover first and take all the connections that the provider permits.
func TestPausedLanesGetAConnectionSoonAfterAnOutage(t *testing.T) {
	// A probe comes within 4 s and is late after 1 s, and another process has 3 s to release a connection. The rest is
	// for the emails that have gathered in the outage.
	const urgentWithin = 15 * sec
	steady := tickets(40, 5)
	steady.Every = 3100 * ms
	customers := []group{{Name: "offer", Type: contract.Marketing, Emails: 400, Domains: 5}, steady, loginCodes("code", sec, 9*sec, 14)}
	for way, limit := range connectionLimits(3) {
		for processes := 1; processes <= 3; processes++ {
			t.Run(fmt.Sprintf("%s/%d processes", way, processes), func(t *testing.T) {
				for lasts := 40 * sec; lasts < 44*sec; lasts += sec { // the end decides whose probe comes first
					outage := behaviour{From: 10 * sec, Until: 10*sec + lasts, Action: replies, Stage: atMail, Reply: "421 4.3.2 All server ports are busy"}
					j := newSimulation(t).judge(schedule{
						Processes: processes, Policy: delivery.AtLeastOnce, Customers: customers,
						Behaviours: []behaviour{outage, limit, slowDot(700 * ms)},
					})
					for _, v := range j.violations {
						t.Error(j.describe(v))
					}
					for _, e := range j.emails {
						if e.mailType == contract.Urgent {
							require.Less(t, e.arrived()-max(e.requested, outage.Until), urgentWithin, j.timeline(e))
						}
					}
				}
			})
		}
	}
}

func TestSilenceAboveALimitOfConnectionsIsNoExemption(t *testing.T) {
	for cause, isExempt := range map[behaviour]bool{noGreeting: true, connectionLimits(3)["silence"]: false} {
		silent := &server{silences: []*silence{{span{0, forever}, "", cause}}}
		w := &world{timing: documentedTiming(schedule{}), servers: [2]*server{silent, {}}}
		require.Equal(t, isExempt, wait{w, span{0, maxWait}, &email{recipient: gapRecipient}, primary}.atSilentProvider(), "%s", cause)
	}
}
