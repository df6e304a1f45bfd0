package verify_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// The row of b1 never records its cancellation, and is tried again.
func TestTheTopicSaysWhetherACancellationCameInTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		partition int32 // of the next customer's event
		recovered bool
		batch     string
		found     []string
	}{
		{name: "an email behind the cancellation was claimed before", found: []string{"cancel-is-honoured"}},
		{name: "that one is in another partition", partition: 1},
		{name: "the sweeper had recovered that one", recovered: true},
		{name: "that one may have overtaken a backlog", batch: "5"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld("at-most-once", "plain")
			w.meta.Params[evidence.ParamKafkaBatch] = c.batch
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			m.op("cancel", evidence.OpOK)
			next := w.mail("b2").confirmed()
			if c.recovered {
				w.fault("cut", "rabbitmq", 1)
				next.change(map[string]string{"rescues": "1"})
			}
			next.claimed("notifyd-1.w2").try().sent()
			m.failed().claimed("notifyd-1.w1").try().sent()
			w.rest()
			w.final.Topic[1].Partition, w.final.Topic[1].Offset = c.partition, 2
			w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Offset: 1, Key: m.key, Booking: m.booking, Type: "BookingCancelled"})
			require.Equal(t, c.found, foundBy(w.evaluate()))
		})
	}
}

func TestNoTicketMayOvertakeItsOwnCancellation(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.meta.Params[evidence.ParamKafkaBatch] = "5"
	m := w.mail("b1").confirmed()
	m.op("cancel", evidence.OpOK)
	m.claimed("notifyd-1.w1").try().sent()
	w.rest().final.Topic[0].Offset = 1
	w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Key: m.key, Booking: m.booking, Type: "BookingCancelled"})
	require.Contains(t, foundBy(w.evaluate()), "cancel-is-honoured")
}

// The orders are in the database of the emails, as those of monolithd.
func TestTheCommitsSayWhetherACancellationCameInTime(t *testing.T) {
	t.Parallel()
	for _, first := range []bool{true, false} {
		w := newWorld("at-most-once", "plain")
		m := w.mail("b1").confirmed()
		cancel := func() {
			m.op("cancel", evidence.OpOK)
			w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
				Database: "notify", Table: "public.bookings", Op: "UPDATE", Order: w.next("notify"), CommitAt: w.wall(),
				New: map[string]string{"id": "b1", "status": "CANCELLED"},
			}})
		}
		if first {
			cancel()
			m.claimed("notifyd-1.w1").try().sent()
			require.Contains(t, explain(w.rest().evaluate()), "although its order had been cancelled")
			continue
		}
		m.claimed("notifyd-1.w1")
		cancel()
		m.try().sent()
		requirePass(t, w.rest().evaluate())
	}
}

func TestACancellationWithoutACommitWasReceivedToo(t *testing.T) {
	t.Parallel()
	const rejected, batch = "although Postgres had rejected", "in the Kafka batch of its request"
	for _, first := range []bool{true, false} {
		w := newWorld("at-most-once", "plain")
		m := w.mail("b1").confirmed()
		if first {
			m.op(evidence.OpCancelFailed, evidence.OpOK)
			w.now += int64(time.Second)
		}
		m.claimed("notifyd-1.w1").op(evidence.OpCancelFailed, evidence.OpOK)
		m.try().sent()
		require.Equal(t, first, strings.Contains(explain(w.rest().evaluate()), rejected))
	}
	for _, c := range []struct {
		kafkaBatch string
		behind     int64
		maySplit   bool
	}{{"", 10, false}, {"", 500, true}, {"20", 10, false}, {"10", 10, true}} {
		w := newWorld("at-most-once", "plain")
		w.meta.Params[evidence.ParamKafkaBatch] = c.kafkaBatch
		w.mail("b1").confirmed().claimed("notifyd-1.w1").try().sent()
		w.rest().final.Topic[0].Producer = evidence.ProducerOneBatch
		for i := int64(1); i <= c.behind; i++ {
			w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Partition: 1, Offset: i, Producer: "customer"})
		}
		require.Equal(t, !c.maySplit, strings.Contains(explain(w.evaluate()), batch), "behind a backlog, a consumer may split the batch")
	}
}
