package delivery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestCountingAllTypesReadsTheDeadRowsOnce(t *testing.T) {
	t.Parallel()
	const dead = 100
	b := newBench(t, AtLeastOnce)
	b.addOldTickets(dead, Dead)
	entries := b.entriesRead(t, func(s *Store) {
		counts := must(s.Rows().CountEach(t.Context(), contract.MailTypes()))(t)
		require.Len(t, counts, len(contract.MailTypes()))
		require.Equal(t, Counts{Dead: dead, DeadUnpublished: dead}, counts[contract.TicketConfirmation])
		require.Zero(t, counts[contract.Marketing])
	})
	require.Equal(t, dead, entries)
}
