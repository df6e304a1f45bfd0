package overtake

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/delivery/holds"
	"mailproof/system/platform/kafka/kafkaclient"
)

type fields = map[string]any

func recordOf(key string, value fields, changes ...fields) *kgo.Record {
	for _, change := range changes {
		maps.Copy(value, change)
	}
	body, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return &kgo.Record{Key: []byte(key), Value: body}
}

func bookingEvent(kind, booking string, changes ...fields) *kgo.Record {
	return recordOf(booking, fields{
		"event_id": kind + "-" + booking, "event_type": kind, "version": 1, "occurred_at": time.Unix(1e9, 0), "booking_id": booking,
		"generation": 1, "dedupe_key": "ticket:" + booking, "data": fields{"recipient": "anna@example.test", "phone": "+99910000001"},
	}, changes...)
}

func confirm(booking string, changes ...fields) *kgo.Record {
	return bookingEvent("BookingConfirmed", booking, changes...)
}

func cancel(booking string, changes ...fields) *kgo.Record {
	return bookingEvent("BookingCancelled", booking, changes...)
}

func request(key string, more fields) *kgo.Record {
	notification := fields{"key": key, "to": "anna@example.test", "template": "code"}
	maps.Copy(notification, more)
	return recordOf(key, fields{"event_type": "NotificationRequested", "version": 1, "notification": notification})
}

func withdraw(key string, changes ...fields) *kgo.Record {
	return recordOf(key, fields{"event_type": "NotificationCancelled", "version": 1, "notification": fields{"key": key}}, changes...)
}

func withKey(key string, r *kgo.Record) *kgo.Record {
	r.Key = []byte(key)
	return r
}

func inPartition(partition int32, r *kgo.Record) *kgo.Record {
	r.Partition = partition
	return r
}

func unreadable(key, eventType string) *kgo.Record {
	return &kgo.Record{Key: []byte(key), Value: []byte(`{"event`), Headers: []kgo.RecordHeader{{Key: "event_type", Value: []byte(eventType)}}}
}

// fixture is the queue of a member that owns partition 0.
type fixture struct {
	*queue
	t      *testing.T
	offset int64
}

func newFixture(t *testing.T) *fixture {
	m := newMember()
	m.owned[0] = true
	return &fixture{queue: newQueue(m), t: t}
}

// read gives the records their offsets, and clears them.
func (f *fixture) read(records ...*kgo.Record) {
	for _, r := range records {
		r.Offset = f.offset
		f.offset++
		require.NoError(f.t, f.add(classify(r)))
	}
	f.setEnds(nil)
	f.clearIfScanned(nil)
}

func (f *fixture) handOn(limit int) []*kgo.Record {
	records, err := f.take(limit)
	require.NoError(f.t, err)
	f.member.noteHandled(records)
	return records
}

func TestWhatACancellationNamesDoesNotOvertake(t *testing.T) {
	t.Parallel()
	code := func() *kgo.Record { return request("k", fields{"urgent": true, "booking_id": "b"}) }
	bySMS := fields{"channels": []string{"EMAIL", "SMS"}}
	for name, c := range map[string]struct{ cancellation, urgent *kgo.Record }{
		"its booking":                   {withKey("x", cancel("b", fields{"dedupe_key": "x"})), confirm("b")},
		"its dedupe key":                {cancel("x", fields{"dedupe_key": "ticket:b"}), confirm("b")},
		"the key of its SMS":            {cancel("x", fields{"dedupe_key": "ticket:b:sms"}), confirm("b", bySMS)},
		"its key as that of an SMS":     {cancel("x", bySMS), confirm("b", fields{"dedupe_key": "ticket:x:sms"})},
		"its key as a hold's subject":   {cancel("x"), confirm("b", fields{"dedupe_key": "booking:x"})},
		"a later generation":            {cancel("b", fields{"generation": 3, "dedupe_key": "ticket:b:v3"}), confirm("b")},
		"an earlier generation":         {cancel("b"), bookingEvent("BookingReopened", "b", fields{"generation": 2, "dedupe_key": "ticket:b:v2"})},
		"another member's partition":    {inPartition(1, cancel("b")), confirm("b")},
		"an unknown version":            {withKey("x", cancel("b", fields{"version": 99})), confirm("b")},
		"a member of the wrong type":    {withKey("x", cancel("b", fields{"generation": "one", "dedupe_key": 7})), confirm("b")},
		"only the record's key":         {cancel("b", fields{"booking_id": 7, "dedupe_key": ""}), confirm("b")},
		"only a header and the key":     {unreadable("b", "BookingCancelled"), confirm("b")},
		"a misspelt type":               {bookingEvent("BookingCanceled", "b"), confirm("b")},
		"escapes and capitals":          {&kgo.Record{Value: []byte(`{"EVENT_TYPE":"Booking\u0043ancelled","Booking_ID":"\u0062"}`)}, confirm("b")},
		"a request's key":               {withKey("x", withdraw("k")), code()},
		"a request's booking":           {cancel("b"), code()},
		"a request's dedupe key":        {cancel("x", fields{"dedupe_key": "request:k"}), code()},
		"a request's record key":        {withdraw("k", fields{"notification": 7}), code()},
		"a request's header and key":    {unreadable("k", "NotificationCancelled"), code()},
		"a request's second sending":    {withdraw("k"), confirm("b", fields{"dedupe_key": "request:k:resend:1"})},
		"a ticket with a request's key": {withdraw("k"), confirm("b", fields{"dedupe_key": "request:k"})},
	} {
		t.Run(name, func(t *testing.T) {
			f, other := newFixture(t), confirm("other")
			f.read(c.cancellation, c.urgent, other)
			require.Equal(t, []*kgo.Record{other}, f.handOn(10))

			f = newFixture(t)
			f.read(c.urgent, c.cancellation, other)
			require.Equal(t, []*kgo.Record{c.cancellation, other}, f.handOn(10), "an earlier owner may have handed it on")

			f = newFixture(t)
			f.read(c.urgent)
			require.Equal(t, []*kgo.Record{c.urgent}, f.handOn(10), "it overtakes while no cancellation is there")
			f.read(cancel("other"), c.cancellation)
			require.Equal(t, []*kgo.Record{c.cancellation}, f.handOn(10), "its cancellation follows")

			if hold, ok := holds.OfRecord(c.cancellation); ok {
				subject := bookingSubject(hold.Booking)
				if hold.Key != "" {
					subject = requestSubject(hold.Key)
				}
				require.Contains(t, classify(c.cancellation).subjects, subject, "what the bridge holds is blocked")
			}
		})
	}
}

func TestWhatOvertakes(t *testing.T) {
	t.Parallel()
	isUrgent := fields{"urgent": true}
	for name, c := range map[string]struct {
		records []*kgo.Record
		want    []int64
	}{
		"a ticket passes its booking's reminder": {[]*kgo.Record{withKey("b", request("k", fields{"booking_id": "b"})), confirm("b")}, []int64{1}},
		"and that reminder's cancellation":       {[]*kgo.Record{withKey("b", withdraw("k")), confirm("b")}, []int64{1}},
		"only an urgent request":                 {[]*kgo.Record{request("a", nil), request("b", isUrgent)}, []int64{1}},
		"nothing malformed":                      {[]*kgo.Record{confirm("b", fields{"version": 99}), request("k", fields{"urgent": true, "to": ""})}, nil},
		"nothing of another member":              {[]*kgo.Record{inPartition(1, confirm("b"))}, nil},
		"no second request with one key":         {[]*kgo.Record{request("k", nil), request("k", isUrgent)}, nil},
		"nothing with a blocked event's key":     {[]*kgo.Record{cancel("a", fields{"dedupe_key": "x"}), confirm("a"), confirm("b", fields{"dedupe_key": "ticket:a"})}, nil},
		"nothing with a blocked event's id":      {[]*kgo.Record{cancel("a"), confirm("a"), confirm("b", fields{"event_id": "BookingConfirmed-a"})}, nil},
		"one batch, the oldest first":            {[]*kgo.Record{confirm("a"), confirm("b"), confirm("c")}, []int64{0, 1}},
	} {
		f := newFixture(t)
		f.read(c.records...)
		var got []int64
		for _, r := range f.handOn(2) {
			got = append(got, r.Offset)
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestTheGroupLeavesOutOnlyWhatWasHandled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	passed, blocked, handled, lost, revoked := confirm("passed"), confirm("b"), confirm("handled"), confirm("lost"), confirm("revoked")
	f.read(inPartition(1, cancel("b")), passed, blocked, handled, lost, revoked)
	require.Equal(t, []*kgo.Record{passed}, f.member.noteRead([]*kgo.Record{passed}))
	require.Equal(t, []*kgo.Record{handled, lost, revoked}, f.handOn(10))

	again := newQueue(f.member)
	require.NoError(t, again.add(classify(handled)))
	require.Empty(t, again.awaitingEnds, "the next scan does not hand it on again")

	replacement := cancel("lost")
	replacement.Offset = lost.Offset
	require.Equal(t, []*kgo.Record{blocked, replacement}, f.member.noteRead([]*kgo.Record{blocked, handled, replacement}))
	f.member.revoke([]int32{0})
	require.Equal(t, []*kgo.Record{revoked}, f.member.noteRead([]*kgo.Record{revoked}))
	require.Empty(t, f.member.handled)
}

func TestMemoryIsLimitedInBytes(t *testing.T) {
	t.Parallel()
	const size = 512 << 10
	large := classify(confirm("b", fields{"data": fields{"recipient": "anna@example.test", "name": strings.Repeat("x", size)}}))
	f := newFixture(t)
	for range maxBytes/size - 1 {
		require.NoError(t, f.add(large))
	}
	require.ErrorIs(t, f.add(large), errMemory)

	f = newFixture(t)
	for i := range maxBytes / subjectCost {
		f.blocked.hashes[uint64(i)] = struct{}{}
	}
	require.ErrorIs(t, f.add(classify(cancel("b"))), errMemory)

	f = newFixture(t)
	for i := range 2 * maxBytes / size {
		large.record.Offset = int64(i)
		require.NoError(t, f.add(large), "what was handed on is freed")
		f.setEnds(nil)
		f.clearIfScanned(nil)
		require.Len(t, f.handOn(1), 1)
	}
}

func TestOffsetsInDoubtAreAnError(t *testing.T) {
	t.Parallel()
	for committed, want := range map[int64]int64{-1: 10, 10: 10, 15: 15, 20: 20} {
		start, err := startOffsets([]kafkaclient.Partition{{Start: 10, Committed: committed, End: 20}})
		require.NoError(t, err)
		require.Equal(t, want, start[0])
	}
	for _, committed := range []int64{9, 21} {
		_, err := startOffsets([]kafkaclient.Partition{{Start: 10, Committed: committed, End: 20}})
		require.ErrorContains(t, err, fmt.Sprint(committed))
	}

	f := newFixture(t)
	f.begin(map[int32]int64{0: 5})
	f.member.noteRead([]*kgo.Record{{Offset: 2}})
	_, err := f.take(1)
	require.ErrorContains(t, err, "before its committed offsets")
}
