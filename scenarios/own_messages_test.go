package scenarios

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
)

func TestOwnMessagesHaveEveryKindAndCanBeSaved(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		s := drawOwnMessages(runner.AtMostOnce(), seed)
		body, err := json.Marshal(s)
		require.NoError(t, err)
		again, err := runner.ParseSchedule("drawn", body)
		require.NoError(t, err)
		require.Equal(t, s.Notifications, again.Notifications)
		for kind, is := range map[string]func(runner.Notification) bool{
			"SMS": func(n runner.Notification) bool { return n.SMS }, "urgent": func(n runner.Notification) bool { return n.Urgent },
			"delayed": func(n runner.Notification) bool { return n.SendAfter > 0 }, "by HTTP": func(n runner.Notification) bool { return !n.Kafka },
			"by Kafka": func(n runner.Notification) bool { return n.Kafka },
		} {
			require.True(t, slices.ContainsFunc(s.Notifications, is), "seed %d: %s", seed, kind)
		}
		require.True(t, slices.ContainsFunc(s.Customers, func(b runner.Booking) bool { return b.Reminder > 0 && len(b.Then) > 0 }), "a reminder of a booking that changes")
	}
}

func TestAScheduleWithoutOwnMessagesRunsAsInTheReleases(t *testing.T) {
	t.Parallel()
	s := drawOwnMessages(runner.AtMostOnce(), 1).WithoutOwnMessages()
	s.Faults = []runner.Scheduled{{Name: "reply-lost"}}
	scenario, err := s.Scenario("schedule")
	require.NoError(t, err)
	require.False(t, scenario.Sample().System.SMS || scenario.Sample().System.OwnTemplates)
	require.Equal(t, append(runner.EveryEmail(), "cancel-is-honoured", "cancel-is-prompt"), scenario.Sample().Checks)
}

func TestWrongNotificationsAreRefused(t *testing.T) {
	t.Parallel()
	for text, fields := range map[string]string{
		"notification 1: key is":     `"notifications": [{"to": "a@b.test"}]`,
		"an earlier one has the key": `"notifications": [{"key": "k", "to": "a@b.test"}, {"key": "k", "to": "c@b.test"}]`,
		"step 1 must be":             `"notifications": [{"key": "k", "to": "a@b.test", "then": [{"do": "reopen"}]}]`,
		"0 for an SMS":               `"notifications": [{"key": "k", "to": "+99910000001", "sms": true, "attachment": 5}]`,
		"expires before":             `"notifications": [{"key": "k", "to": "a@b.test", "send_after": "2s", "expires": "1s"}]`,
		`did you mean "send_after"`:  `"notifications": [{"key": "k", "to": "a@b.test", "sendafter": "2s"}]`,
		"needs a phone":              `"customers": [{"id": "b", "no_email": true}]`,
		"monolithd has no SMS":       `"monolith": true, "customers": [{"id": "b", "phone": "+99910000001"}]`,
	} {
		_, err := runner.ParseSchedule("file", []byte(`{"variant": "at-most-once", `+fields+`}`))
		require.ErrorContains(t, err, text)
	}
}
