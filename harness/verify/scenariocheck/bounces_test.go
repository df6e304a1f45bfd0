package scenariocheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestExactlyTheEmailsThatBouncedAreReported(t *testing.T) {
	t.Parallel()
	found := runChecks(&evidence.History{
		Attempts: []evidence.Attempt{
			{Key: "ticket:b1", Stored: true, Fault: "lifecycle:bounce"},
			{Key: "ticket:b3", Stored: true, Fault: "lifecycle:complain"},
			{Key: "ticket:b4", Stored: true, Fault: "lifecycle:suppress,stored:drop"},
		},
		Final: &evidence.Final{
			Rows:     []evidence.MailState{{Key: "ticket:b1"}, {Key: "ticket:b2"}, {Key: "ticket:b3"}},
			Reported: map[string]string{"ticket:b1": "bounced", "ticket:b2": "bounced", "ticket:b3": "sent", "ticket:b4": "sent"},
		},
	}, nil, BouncesAreReported)
	require.Len(t, found, 2)
	require.Equal(t, "ticket:b2", found[0].Key)
	require.Contains(t, found[1].Text, "ticket:b4 bounced")
}
