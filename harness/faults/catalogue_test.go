package faults

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/internal/docgen"
)

func TestEachFaultIsComplete(t *testing.T) {
	t.Parallel()
	for _, k := range Catalogue() {
		require.NotEmpty(t, k.Text, k.Name)
		require.NotEmpty(t, k.Effect, k.Name)
		require.NotZero(t, k.Used, k.Name)
		require.True(t, k.Make != nil || k.Place != nil || k.Used == InScenarios, "%s cannot be built", k.Name)
		together := k.Used&InSchedules != 0 && k.Needs&NeedsServers == 0
		if k.Group != Unsearched {
			require.Equal(t, together, k.Group != Alone, "group of %s", k.Name)
		}
	}
	seen := map[string]bool{}
	for _, k := range Catalogue() {
		require.False(t, seen[k.Name], "%s has two entries", k.Name)
		seen[k.Name] = true
	}
}

func TestTheRecordHasTheHarmWhateverTheTargetSays(t *testing.T) {
	t.Parallel()
	for name, want := range map[string][]evidence.Excuse{
		"kafka-killed":      {evidence.RepeatedEvent},
		"answer-lost-claim": {evidence.FailedWrite, evidence.LostMessage, evidence.RepeatedEvent},
		"postgres-killed":   {evidence.FailedWrite, evidence.LateWrite, evidence.Reconnect, evidence.LostMessage, evidence.RepeatedEvent},
		"old-events":        nil,
	} {
		f := Sequence(evidence.Now, nil, Outage{Title: name, Target: "RabbitMQ, says this text"})[0]
		for _, f := range []Fault{f, Disable(f)} {
			record := NewRun(f, evidence.Now).Record()
			record.Start, record.End, record.Outcome = 1, 2, evidence.Installed
			h := evidence.FromRecords([]evidence.Record{{T: 2, Kind: evidence.KindFault, Fault: &record}})
			require.Empty(t, h.Problems)
			require.Equal(t, want, h.Faults[0].Excuses, name)
			require.False(t, h.Faults[0].Breaks(evidence.RabbitMQ), name)
		}
	}
}

func TestDocsListEveryFault(t *testing.T) {
	t.Parallel()
	const page = "../../docs/reference/faults.md"
	docgen.Block(t, page, "schedules", scheduleTable())
	docgen.Block(t, page, "scenarios", scenarioTable())
}

func TestTheManualSaysWhyTheSearchLacksAFault(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/faults.md")
	require.NoError(t, err)
	_, reasons, _ := strings.Cut(string(page), "### Why the search lacks them")
	reasons, _, _ = strings.Cut(reasons, "###")
	for _, k := range Kinds(BuiltIn) {
		require.Equal(t, k.Used&InSchedules == 0 || k.Group == Unsearched, strings.Contains(reasons, docgen.Code(k.Name)), k.Name)
	}
}

func scheduleTable() string {
	table := docgen.Header("fault", "what happens", "needs and fields")
	for _, k := range Kinds(InSchedules) {
		table += docgen.Row(docgen.Code(k.Name), k.Text, inASchedule(k))
	}
	return table
}

func scenarioTable() string {
	table := docgen.Header("fault", "what happens")
	for _, k := range Kinds(InScenarios) {
		if k.Used&InSchedules == 0 {
			table += docgen.Row(docgen.Code(k.Name), k.Text)
		}
	}
	return table
}

func inASchedule(k Kind) string {
	words := map[Needs]string{
		NeedsPipeline: "pipeline", NeedsSMTP: "SMTP", NeedsHTTP: "API", NeedsDuration: "`lasts`", NeedsShare: "`share`", NeedsOwnAddress: "no shared addresses", NeedsDelay: "`delay`", NeedsRecipients: "`aimed_at`", NeedsBackup: "`backup`",
		NeedsOneSender: "`one_sender`", NeedsTimes: "`times`", NeedsStages: "`stages`", NeedsTurn: "`in_turn`", NeedsLogin: "`login`", NeedsReports: "`reconcile`",
	}
	var has []string
	for _, need := range slices.Sorted(maps.Keys(words)) {
		if k.Needs&need != 0 {
			has = append(has, words[need])
		}
	}
	if k.Place != nil && k.Make != nil {
		has = append(has, "`throughout`")
	} else if k.Place != nil {
		has = append(has, "lasts throughout")
	}
	return strings.Join(has, ", ")
}
