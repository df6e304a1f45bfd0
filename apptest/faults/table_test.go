package faults

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/internal/docgen"
)

func TestEachFaultHasItsOwnNameAndPriority(t *testing.T) {
	names, priorities := map[string]bool{}, map[int]bool{}
	for _, k := range table {
		require.False(t, names[k.Name], "%s has two rows", k.Name)
		require.False(t, priorities[k.Priority], "%s has the priority of another fault", k.Name)
		names[k.Name], priorities[k.Priority] = true, true
	}
}

func TestEachRowIsComplete(t *testing.T) {
	for _, k := range table {
		require.NotEmpty(t, k.Text, k.Name)
		require.NotEmpty(t, k.Effect, k.Name)
		require.NotNil(t, k.Make, k.Name)
		require.NotEmpty(t, k.Advice.Lost, k.Name)
		require.NotEmpty(t, k.Advice.Avoidable, k.Name)
		require.NotEmpty(t, k.Trigger, k.Name)
		require.NotZero(t, k.Family, k.Name)
		require.Positive(t, k.Priority, k.Name)
		require.Equal(t, k.Family == FamilySteps, Of(k.AtFinalDot).Name != "", k.Name)
	}
}

func TestAFaultThatEndsTheSenderHasABacklog(t *testing.T) {
	for _, k := range table {
		ends := k.Effect == evidence.Killed || k.Effect == evidence.Stopped
		drawsItsMoments := k.Name == "killed-at-random"
		if ends && k.Family == FamilyProcesses && !drawsItsMoments {
			require.True(t, k.Backlog, k.Name)
		}
	}
}

func TestTheQuickFaultsComeFirst(t *testing.T) {
	all := All()
	slices.SortFunc(all, func(a, b Kind) int { return cmp.Compare(a.Priority, b.Priority) })
	for i, k := range all[1:] {
		require.False(t, k.Quick && !all[i].Quick, k.Name)
	}
}

func TestAQuickTestHasWhatTheFileDeclaresAndNoLongFault(t *testing.T) {
	var fields []Field
	for _, k := range table {
		if k.Quick {
			fields = append(fields, k.Field)
			require.Zero(t, k.Outage+k.EnoughWait, k.Name)
		}
	}
	require.Subset(t, fields, []Field{FieldCancel, FieldFlood, FieldIdempotent})
}

func TestDocsListEveryFault(t *testing.T) {
	rows := docgen.Header("fault", "what happens")
	for _, k := range table {
		rows += docgen.Row(docgen.Code(k.Name), k.Text)
	}
	docgen.Block(t, "../../docs/reference/faults.md", "applications", rows)
}
