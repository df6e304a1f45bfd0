package delivery

import (
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/testkit/explaintest"
)

func (b bench) damageBooking42() {
	b.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'index is corrupted'; END $$`)
	b.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.booking_id = '42') EXECUTE FUNCTION reject()`)
}

func TestARowThatRejectsChangesKeepsNoOtherFromTheSweeper(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	first, damaged, last := b.ticket("41"), b.ticket("42"), b.ticket("43")
	b.exec(`UPDATE notifications SET next_attempt_at = now() - interval '1 hour', created_at = now() - interval '1 hour', changed_at = now() - interval '1 hour'`)
	b.damageBooking42()
	overdue := func() ([]Row, error) {
		return b.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, time.Minute, 10)
	}

	require.ElementsMatch(t, []uuid.UUID{first, last}, ids(must(overdue())(t)))
	_, err := overdue()
	require.ErrorContains(t, err, "index is corrupted", "the others are not recovered twice, and the damage is reported")

	b.exec(`DROP TRIGGER reject ON notifications`)
	require.Equal(t, []uuid.UUID{damaged}, ids(must(overdue())(t)))
}

func TestLeasesBesideADamagedRowEndWithTheirEvents(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	all := []uuid.UUID{b.ticket("41"), b.ticket("42"), b.ticket("43")}
	for _, id := range all {
		b.claim(id)
		b.leaseRunsOut(id)
	}
	b.exec(`UPDATE notifications SET late_accepted = true, late_provider_id = 'p' || booking_id`)
	b.damageBooking42()

	require.Equal(t, []uuid.UUID{all[0], all[2]}, ids(must(b.Sweeps().LeaseOver(t.Context(), 10))(t)))
	require.Equal(t, []contract.MailEventType{contract.EmailSent, contract.EmailSent}, b.told())
}

// The sweeper expires emails and raises their alerts in one transaction, which must outlive the rejection.
func TestEmailsBesideADamagedRowExpireWithTheirEvents(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	first, _, last := b.ticket("41"), b.ticket("42"), b.ticket("43")
	b.exec(`UPDATE notifications SET expires_at = clock_timestamp()`)
	b.damageBooking42()

	tx := b.begin()
	require.ElementsMatch(t, []uuid.UUID{first, last}, ids(must(b.On(tx).Sweeps().Expire(t.Context(), 10))(t)))
	require.NoError(t, tx.Commit(t.Context()))
	require.Equal(t, []contract.MailEventType{contract.EmailFailed, contract.EmailFailed}, b.told())
	_, err := b.Sweeps().Expire(t.Context(), 10)
	require.ErrorContains(t, err, "index is corrupted")
}

func TestTheGraceBeginsWhenADelayedMessageReturns(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	made := must(b.Intake().Insert(ctx, []NewRow{ticket("delayed"), ticket("lost")}))(t)
	require.NoError(t, b.Attempts().MarkDelayed(ctx, made[0].ID, 2*time.Hour))
	require.NoError(t, b.Attempts().MarkUnacked(ctx, []uuid.UUID{made[0].ID}, 0))
	overdueAfter := func(passed time.Duration) (bookings []string) {
		b.exec(`UPDATE notifications SET created_at = created_at - $1::interval, rescued_at = rescued_at - $1::interval`, passed)
		for _, row := range must(b.Sweeps().OverdueIn(ctx, contract.TicketConfirmation, time.Minute, 10))(t) {
			bookings = append(bookings, row.BookingID)
		}
		return bookings
	}
	require.Equal(t, []string{"lost"}, overdueAfter(time.Hour))
	require.Contains(t, overdueAfter(2*time.Hour), "delayed")
}

func TestTheSweeperReadsNoUnreleasedReminder(t *testing.T) {
	t.Parallel()
	const reminders = 20_000
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	fillWithReminders(t, b.pool, reminders)
	b.exec(`UPDATE notifications SET published_at = now() WHERE dedupe_key = 'request:r9000'`)
	e := explaintest.New(t, b.begin(), "unreleased reminders", reminders)
	s := New(nil, b.cfg).over(e)
	require.EqualValues(t, 1, must(s.Sweeps().CountDue(ctx, contract.Transactional))(t))
	require.Len(t, must(s.Sweeps().OverdueIn(ctx, contract.Transactional, time.Second, batch))(t), 1)
	e.Check(func(string) int64 { return batch })
}
