package scenariocheck

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"mailproof/harness/evidence"
)

func TestACampaignMustLeaveOutExactlyTheBadAddresses(t *testing.T) {
	t.Parallel()
	for _, address := range []struct {
		to, fault string
		bad       bool
	}{
		{UnknownUser, "lifecycle:bounce,stored:drop", true},
		{Complainer, "lifecycle:complain", true},
		{FullMailbox, "lifecycle:bounce", false},
		{UnknownUser, "", false},
		{"ann", "", false},
	} {
		for _, sent := range []bool{true, false} {
			campaign := &evidence.Campaign{ID: CampaignAfterBounces, Recipients: []string{address.to}, Keys: []string{"offer"}}
			h := &evidence.History{
				Final:    &evidence.Final{},
				Ops:      []evidence.Op{{Name: "campaign", Outcome: evidence.OpOK, Campaign: campaign}},
				Attempts: []evidence.Attempt{{Key: "ticket", Recipient: address.to, Stored: true, Fault: address.fault}},
			}
			if sent {
				h.Attempts = append(h.Attempts, evidence.Attempt{Key: "offer", Recipient: address.to, Stored: true})
			}
			found := runChecks(h, nil, BouncesSuppress)
			assert.Equal(t, sent == address.bad, len(found) > 0, "%+v, sent: %v", address, sent)
		}
	}
}
