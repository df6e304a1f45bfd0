package runner

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
)

// scheduleWith reads a schedule of ten customers under at-most-once. fields may replace both.
func scheduleWith(fields string) (Schedule, error) {
	if !strings.Contains(fields, `"customers"`) {
		fields += `, "customers": {"count": 10, "per_second": 5}`
	}
	if !strings.Contains(fields, `"variant"`) {
		fields += `, "variant": "at-most-once"`
	}
	return ParseSchedule("test", []byte("{"+fields+"}"))
}

func TestCustomersAsACountARateAndShares(t *testing.T) {
	t.Parallel()
	s, err := scheduleWith(`"customers": {"count": 1000, /* a comment */ "per_second": 20, "cancel": 0.29, "overtake": 0.0001,}`)
	require.NoError(t, err)
	listed := s.WithSeed(7)
	require.NoError(t, listed.problem())
	require.Len(t, listed.Customers, 1000)
	require.InDelta(t, 50, listed.Customers[999].At.D().Seconds(), 5)
	var cancels, overtaken int
	for _, b := range listed.Customers {
		cancels += len(b.Then)
		overtaken += btoi(b.Overtaken)
	}
	require.Equal(t, 1, overtaken, "no share is rounded down to nobody")
	require.Equal(t, 291, cancels)
	require.Equal(t, listed, s.WithSeed(7))
	require.NotEqual(t, listed.Customers, s.WithSeed(8).Customers)
}

func TestBehindMarketingGetsItsFlood(t *testing.T) {
	t.Parallel()
	scenario, err := Schedule{Variant: "at-most-once", BehindMarketing: true}.Scenario("test")
	require.NoError(t, err)
	require.Contains(t, scenario.Title, "50000 marketing emails")
	require.Contains(t, scenario.Sample().FaultNames, faults.FloodName)
	require.Contains(t, scenario.Sample().Checks, "backlog-present")
}

func TestWhatAScheduleIgnoresGetsAWarning(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]string{
		"its checks need 50000 marketing emails":                      `"behind_marketing": true, "marketing": 100`,
		"monolithd takes no marketing":                                `"behind_marketing": true, "monolith": true`,
		`line 2: the field "every" is unknown`:                        "\n" + `"faults": [{"name": "mail-service-killed", "every": 5}, {"name": "mail-service-killed", "every": 5}]`,
		`the field "share" is unknown`:                                `"share": 0.5`,
		`"default_settings"?`:                                         `"defaults": true`,
		`the field "faults" is repeated`:                              `"faults": [], "faults": []`,
		"lasts is ignored":                                            `"faults": [{"name": "mail-service-killed", "lasts": "5s"}]`,
		"lasts is missing":                                            `"faults": [{"name": "reply-lost"}]`,
		"share is ignored":                                            `"faults": [{"name": "reply-lost", "at_ticket": true, "share": 0.5}]`,
		"fault 2 (rejected-550): share is 0, which means every email": `"faults": [{"name": "reply-lost", "lasts": "1s"}, {"name": "rejected-550", "lasts": "1s", "share": 0.0}]`,
		"takes none":                                                  `"faults": [{"name": "mail-service-killed", "share": 0}]`,
		"of_backlog is ignored":                                       `"faults": [{"name": "mail-service-killed", "of_backlog": true}]`,
		"aimed_at is ignored":                                         `"faults": [{"name": "reply-lost", "at_ticket": true, "aimed_at": ["a@a.test"]}]`,
		"login is ignored":                                            `"login": true, "variant": "idempotent-http"`,
		"despite default_settings":                                    `"default_settings": true, "reconcile": "log"`,
	} {
		s, err := scheduleWith(fields)
		require.NoError(t, err, want)
		require.Len(t, s.Warnings(), 1, want)
		require.Contains(t, s.Warnings()[0], want)
	}
}

func TestAScheduleThatCannotDoWhatItSaysIsRefused(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]string{
		"count is missing":                       `"customers": {"per_second": 5}`,
		"count is 1000000":                       `"customers": {"count": 1000000, "per_second": 5}`,
		"per_second is 0":                        `"customers": {"count": 5}`,
		"frequency":                              `"customers": {"count": 5, "frequency": 4}`,
		"cancel is 10":                           `"customers": {"count": 5, "per_second": 5, "cancel": 10}`,
		"customers.count must be a whole number": `"customers": {"count": "many"}`,
		"customers must be a list, or an object": `"customers": 100`,
		`did you mean "overtake"`:                `"customers": {"count": 5, "per_second": 5, "overtaken": 0.5}`,
		`no step is called "refund"`:             `"customers": [{"id": "a", "then": [{"do": "refund"}]}]`,
		"line 1: marketing must be":              `"marketing": true`,
		"line 1: p95_limit: duration":            `"p95_limit": 5`,
		`progress needs "whole_campaign"`:        `"faults": [{"name": "mail-service-killed", "progress": 0.5}]`,
		"progress is 50":                         `"whole_campaign": true, "faults": [{"name": "mail-service-killed", "progress": 50}]`,
		"takes no at_ticket":                     `"faults": [{"name": "mail-server-down", "at_ticket": true}]`,
		`needs "at_ticket": true`:                `"variant": "idempotent-http", "faults": [{"name": "killed-after-storing"}]`,
		"choose one":                             `"whole_campaign": true, "behind_marketing": true`,
		`did you mean "reply-lost"`:              `"faults": [{"name": "lost-reply"}]`,
		"only in the built-in scenarios":         `"faults": [{"name": "data-lost"}]`,
	} {
		_, err := scheduleWith(fields)
		require.ErrorContains(t, err, want)
		require.Less(t, len(err.Error()), 250, err)
	}
}
