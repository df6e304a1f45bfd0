package sending

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// Only one process has used the rare lane, so the other one has no failure there.
func TestAnOutageOfAllNamesNobodyDespiteARarelyUsedLane(t *testing.T) {
	faults := maps.Clone(processFaults)
	faults["not allowed"] = notAllowed
	sessionsEnd := behaviour{Action: resets, Stage: atMail}
	for name, fault := range faults {
		for lane, rare := range map[string]group{
			"a code before it": {Name: "code", Type: contract.Urgent, At: sec, Emails: 1, Domains: 1},
			"a campaign in it": {Name: "offer", Type: contract.Marketing, At: 15 * sec, Emails: 3, Domains: 3},
		} {
			t.Run(name+"/"+lane, func(t *testing.T) {
				s := schedule{
					Processes: 2, Policy: delivery.AtLeastOnce, Customers: []group{rare, steadyTickets(sec, 2*time.Minute)},
					Behaviours: []behaviour{fault.of(0, 10*sec, forever)},
				}
				if fault.Stage != atRcpt {
					s.Behaviours = append(s.Behaviours, sessionsEnd.of(0, 10*sec, forever))
				}
				require.Empty(t, run(t, loadDefaults(t), s).cutOffInstances())
			})
		}
	}
}

// The peer's connections prove nothing about this fault, so only its accepted emails do.
func TestAProcessThatIsRejectedAloneAtRCPTIsNamed(t *testing.T) {
	w := run(t, loadDefaults(t), schedule{
		Processes: 2, Policy: delivery.AtLeastOnce,
		Customers: []group{steadyTickets(500*ms, 2*time.Minute)}, Behaviours: []behaviour{notAllowed.of(2, 0, forever)},
	})
	require.Equal(t, []string{"process2"}, w.cutOffInstances())
}

func TestABrokenProcessWithdrawsALaneBeforeItsFirstEmail(t *testing.T) {
	w := run(t, loadDefaults(t), schedule{
		Processes: 2, Policy: delivery.AtLeastOnce,
		Customers:  []group{steadyTickets(500*ms, 30*sec), loginCodes("code", 30*sec, sec, 16)},
		Behaviours: []behaviour{wrongPassword.of(2, 0, forever)},
	})
	require.Less(t, w.longestWait(contract.Urgent), sec)
}
