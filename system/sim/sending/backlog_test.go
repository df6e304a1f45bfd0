package sending

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestSeveralMonolithsShareABacklog(t *testing.T) {
	slowServer := behaviour{Until: forever, Action: delays, Stage: atDot, Delay: 800 * ms}
	failingDomain := behaviour{Until: 20 * sec, Action: replies, Stage: atRcpt, Only: "@d0.test", Reply: milterIsGone}
	for name, c := range map[string]struct {
		rate       float64
		tickets    int
		behaviours []behaviour
	}{
		"a shared rate":      {rate: 14, tickets: 300},
		"a low rate":         {rate: 1, tickets: 100},
		"a high rate":        {rate: 100, tickets: 400},
		"less than a window": {rate: 14, tickets: 100},
		"a slow server":      {rate: 14, tickets: 300, behaviours: []behaviour{slowServer}},
		"a failing domain":   {rate: 14, tickets: 300, behaviours: []behaviour{failingDomain}},
	} {
		t.Run(name, func(t *testing.T) {
			s := schedule{
				Monolith: true, Processes: 1, Policy: delivery.AtLeastOnce, StatedRate: [2]float64{c.rate}, Behaviours: c.behaviours,
				Customers: []group{{Name: "t", Type: contract.TicketConfirmation, Emails: c.tickets, Domains: 5}},
			}
			if c.behaviours == nil {
				s.Customers = append(s.Customers, loginCodes("u", 2*sec, 2*sec, 2))
			}
			alone, _ := drained(t, run(t, loadDefaults(t), s))
			s.Processes = 3
			together, lostClaims := drained(t, run(t, loadDefaults(t), s))
			t.Logf("one process sent %.1f emails a second, and three sent %.1f with %d lost claims", alone, together, lostClaims)
			require.GreaterOrEqual(t, together/alone, 0.95)
			require.LessOrEqual(t, lostClaims, c.tickets/5)
		})
	}
}

// drained requires that each email was sent, the urgent ones ahead of the backlog. perSecond is measured until only
// emails to a failing domain are left: those wait for probes and retry delays, not for the rate.
func drained(t *testing.T, w *world) (perSecond float64, lostClaims int) {
	t.Helper()
	var took time.Duration
	for _, e := range w.emails {
		require.Equal(t, delivery.Sent, e.status(), e.recipient)
		if e.mailType.IsUrgent() {
			require.Less(t, e.arrived()-e.requested, 2*sec, e.recipient)
		}
		isTroubled := func(b behaviour) bool { return b.Only != "" && strings.HasSuffix(e.recipient, b.Only) }
		if !slices.ContainsFunc(w.Behaviours, isTroubled) {
			took = max(took, e.arrived())
		}
		lostClaims += e.lostClaims
	}
	sent := 0
	for _, e := range w.emails {
		if e.arrived() <= took {
			sent++
		}
	}
	return float64(sent) / took.Seconds(), lostClaims
}
