package traits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

func TestEachFaultHasOneRow(t *testing.T) {
	var inCatalogue, inTable []string
	for _, k := range faults.Kinds(faults.InApplications) {
		inCatalogue = append(inCatalogue, k.Name)
	}
	for _, f := range table {
		inTable = append(inTable, f.Name)
	}
	require.ElementsMatch(t, inCatalogue, inTable)
}

func TestEachRowIsCompleteAndAgreesWithTheCatalogue(t *testing.T) {
	for _, k := range faults.Kinds(faults.InApplications) {
		f := Of(k.Name)
		require.NotEmpty(t, f.Trigger, k.Name)
		require.NotZero(t, f.Family, k.Name)
		require.Equal(t, k.Needs&faults.NeedsCancel != 0, f.Field == Cancel, k.Name)
		require.Equal(t, k.Needs&faults.NeedsFlood != 0, f.Field == Flood, k.Name)
		require.Equal(t, f.Family == Steps, Priority(f.AtFinalDot) >= 0, k.Name)
	}
}

func TestAFaultThatEndsTheSenderHasABacklog(t *testing.T) {
	for _, k := range faults.Kinds(faults.InApplications) {
		ends := k.Effect == evidence.Killed || k.Effect == evidence.Stopped
		drawsItsMoments := k.Name == "killed-at-random"
		if ends && Of(k.Name).Family == Processes && !drawsItsMoments {
			require.True(t, Of(k.Name).Backlog, k.Name)
		}
	}
}

func TestTheQuickFaultsComeFirst(t *testing.T) {
	for i, f := range table[1:] {
		require.False(t, f.Quick && !table[i].Quick, f.Name)
	}
}

func TestAQuickTestHasWhatTheFileDeclaresAndNoLongFault(t *testing.T) {
	var fields []Field
	for _, f := range table {
		if f.Quick {
			fields = append(fields, f.Field)
			require.Zero(t, f.Outage+f.EnoughWait, f.Name)
		}
	}
	require.Subset(t, fields, []Field{Cancel, Flood, Idempotent})
}
