package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

func TestTheShopsExampleRequiresEachEmailExactlyOnce(t *testing.T) {
	t.Parallel()
	example, err := runner.LoadSchedule("../examples/schedules/shop-emails.jsonc")
	require.NoError(t, err)
	require.NoError(t, runner.CheckTemplates([]string{"MONOLITHD_TEMPLATES=../examples/schedules/emails"}, example))
	require.ErrorContains(t, runner.CheckTemplates(nil, example), "--env MONOLITHD_TEMPLATES=FOLDER")
	s, err := example.Scenario("shop")
	require.NoError(t, err)
	require.Subset(t, s.Sample().Checks, []string{scenariocheck.ExactlyOnce, "transactions-are-kept", "commit-is-prompt"})
}

func TestATransactionThatCannotBeRun(t *testing.T) {
	t.Parallel()
	const pipeline, monolith = `"notifications": [{"key": "k", "to": "a@customers.test", `, `"monolith": true, `
	for want, fields := range map[string]string{
		`sql and replace need "monolith"`: pipeline + `"sql": true}]`,
		"monolithd has no sms, kafka":     monolith + pipeline + `"kafka": true}]`,
		"are for a call in SQL":           monolith + pipeline + `"rollback": true}]`,
		"must be from 0 to 30s":           monolith + pipeline + `"sql": true, "open": "1m"}]`,
		"step 1: open and rollback":       monolith + pipeline + `"then": [{"do": "cancel", "open": "1s"}]}]`,
		"are for replace":                 monolith + pipeline + `"then": [{"do": "cancel", "send_after": "1s"}]}]`,
		"data needs a template":           monolith + pipeline + `"then": [{"do": "replace", "data": {}}]}]`,
		"replace excludes":                monolith + pipeline + `"expires": "1s", "then": [{"do": "replace"}]}]`,
		"is not rolled back":              monolith + pipeline + `"sql": true, "rollback": true, "then": [{"do": "mistake"}]}]`,
		"the steps of a notification":     monolith + `"customers": [{"id": "b", "recipient": "b@customers.test", "then": [{"do": "cancel", "rollback": true}]}]`,
	} {
		s, err := runner.ParseSchedule("s.json", []byte(`{"variant": "at-most-once", `+fields+`}`))
		if err == nil {
			_, err = s.Scenario("s")
		}
		require.ErrorContains(t, err, want)
	}
}
