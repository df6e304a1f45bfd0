package sending

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// The second process reaches only the backup, so it does not withdraw. Its emails may miss the target, which is a known
// gap, but the first process must get them.
func TestAnEmailThatTheBackupRefusesLeavesAProcessThatLacksThePrimary(t *testing.T) {
	for name, reply := range map[string]string{
		"deferred": "452 4.2.2 The recipient's inbox is out of storage space.",
		"rejected": "550 5.7.1 message content rejected",
	} {
		for program, monolith := range map[string]bool{"notifyd": false, "monolithd": true} {
			t.Run(name+"/"+program, func(t *testing.T) {
				customers := tickets(12, 1000)
				customers.Every = sec
				j := newSimulation(t).judge(schedule{
					Monolith: monolith, Processes: 2, Policy: delivery.AtLeastOnce, Backup: true, Customers: []group{customers},
					Behaviours: []behaviour{
						wrongPassword.of(2, 0, forever),
						{Server: backup, Until: forever, Action: replies, Stage: atDot, Reply: reply},
					},
				})
				if v := j.defect(); v != nil {
					t.Error(j.describe(*v))
				}
				require.Less(t, j.longestWait(customers.Type), longestStay/2, "it does not wait until any email is postponed")
			})
		}
	}
}
