package delivery

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestARowThatRejectsChangesKeepsNoOtherFromTheSweeper(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	first, damaged, last := b.ticket("41"), b.ticket("42"), b.ticket("43")
	b.exec(`UPDATE notifications SET next_attempt_at = now() - interval '1 hour', created_at = now() - interval '1 hour', changed_at = now() - interval '1 hour'`)
	b.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'index is corrupted'; END $$`)
	b.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.booking_id = '42') EXECUTE FUNCTION reject()`)
	overdue := func() ([]Row, error) { return b.OverdueIn(t.Context(), contract.TicketConfirmation, time.Minute, 10) }

	require.ElementsMatch(t, []uuid.UUID{first, last}, ids(must(overdue())(t)))
	_, err := overdue()
	require.ErrorContains(t, err, "index is corrupted", "the others are not recovered twice, and the damage is reported")

	b.exec(`DROP TRIGGER reject ON notifications`)
	require.Equal(t, []uuid.UUID{damaged}, ids(must(overdue())(t)))
}
