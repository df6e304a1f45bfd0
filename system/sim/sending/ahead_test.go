package sending

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// mostClaimed is how many emails a kill at the worst moment would leave unresolved.
func (w *world) mostClaimed() (most int) {
	var begins, ends []time.Duration
	for _, e := range w.emails {
		for _, c := range e.claims {
			begins, ends = append(begins, c.from), append(ends, c.to)
		}
	}
	slices.Sort(begins)
	slices.Sort(ends)
	for i, at := range begins {
		ended, _ := slices.BinarySearch(ends, at+1)
		most = max(most, i+1-ended)
	}
	return most
}

// recalls returns the claims under which no server saw the email.
func (e *email) recalls() []span {
	return slices.DeleteFunc(slices.Clone(e.claims), func(c span) bool {
		return slices.ContainsFunc(e.attempts, func(a *attempt) bool { return c.from <= a.from && a.from <= c.to })
	})
}

func TestAKillInADefaultCampaignLeavesAQuarterMoreThanItsConnections(t *testing.T) {
	campaign := group{Name: "offer", Type: contract.Marketing, Emails: 1000, Domains: 5}
	s := schedule{Processes: 1, Policy: delivery.AtMostOnce, Behaviours: []behaviour{slowDot(150 * ms)}, Customers: []group{campaign}}
	j := newSimulation(t).judge(s)
	require.Empty(t, j.violations)
	require.Equal(t, 32, j.mostAtOnce())
	require.Equal(t, 40, j.mostClaimed())
}

func TestALaneAtALimitOfConnectionsClaimsOneEmailAheadForEach(t *testing.T) {
	s := schedule{Processes: 1, Behaviours: []behaviour{connectionLimits(5)["421"], slowDot(50 * ms)}, Customers: []group{tickets(300, 5)}}
	runBoth(t, "a burst", s, func(t *testing.T, w *world) { require.Equal(t, 10, w.mostClaimed()) })
}

func TestAnEmailThatIsClaimedAheadBeginsWithinASecondOrIsRecalled(t *testing.T) {
	for name, trouble := range map[string]behaviour{
		"slow replies": {Action: delays, Delay: 5 * sec},
		"lost replies": {Action: resets, Stores: true},
		"deferrals":    {Action: replies, Reply: "451 4.3.0 Try again later"},
	} {
		trouble.From, trouble.Until, trouble.Stage = sec, sec+100*ms, atDot
		s := schedule{Processes: 1, Behaviours: []behaviour{connectionLimits(5)["421"], slowDot(50 * ms), trouble}, Customers: []group{tickets(300, 5)}}
		runBoth(t, name, s, func(t *testing.T, w *world) {
			recalled := 0
			for _, e := range w.emails {
				require.Equal(t, delivery.Sent, e.status())
				require.Len(t, e.attempts, int(e.row.Attempts), "a recall costs no attempt")
				for _, c := range e.recalls() {
					recalled++
					require.LessOrEqual(t, c.to-c.from, sec+10*ms)
				}
			}
			require.Positive(t, recalled)
		})
	}
}
