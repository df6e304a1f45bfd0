package ledger

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// storeMessage stores and finishes one email.
func storeMessage(l *Ledger, subject string, size int64, release func(), recipients ...string) {
	var rows []*Row
	for _, to := range recipients {
		r := l.Begin(Attempt{Transport: "smtp", Subject: subject, MessageID: "<" + subject + ">", Recipient: to})
		r.Store("", 1)
		rows = append(rows, r)
	}
	l.AddMessage(rows, size, release)
	for _, r := range rows {
		r.Finish(r.ID(), nil)
	}
}

func subjects(ms []*Message) (list []string) {
	for _, m := range ms {
		list = append(list, m.Subject)
	}
	return list
}

func TestAMessageHasAllItsRecipientsAndItsIDSurvivesAReset(t *testing.T) {
	l := New()
	changed, first, last := l.MessagesChanged()
	require.Equal(t, []int64{1, 0}, []int64{first, last})
	storeMessage(l, "a", 10, nil, "ann", "bob")
	storeMessage(l, "b", 10, nil, "ann")
	<-changed
	require.Equal(t, []string{"ann", "bob"}, l.Messages(0)[0].Recipients)
	require.Equal(t, []int64{1, 2}, l.Messages(0)[0].Rows)
	require.Equal(t, []string{"b"}, subjects(l.Messages(1)))
	require.Empty(t, l.Messages(9))

	interrupted := l.Begin(Attempt{Recipient: "ann"})
	interrupted.Store("", 1)
	l.Reset()
	l.AddMessage([]*Row{interrupted}, 10, nil)
	storeMessage(l, "c", 10, nil, "ann")
	_, first, last = l.MessagesChanged()
	require.Equal(t, []int64{3, 3}, []int64{first, last})
	require.Equal(t, []string{"c"}, subjects(l.Messages(0)))
}

func TestRetentionDropsTheOldestAndAllThatWasCountedForThem(t *testing.T) {
	l := New()
	l.Max, l.Retention = 1, Retention{Rows: 4, Messages: 3}
	released := 0
	for i := range 100 {
		require.Empty(t, l.Full())
		storeMessage(l, strconv.Itoa(i), 10, func() { released++ }, "ann")
	}
	require.Equal(t, []string{"97", "98", "99"}, subjects(l.Messages(0)))
	require.Equal(t, 97, released)
	rows, until := l.Dropped()
	require.Equal(t, []int64{96, 96}, []int64{rows, until})
	require.Len(t, slices.Collect(l.After(0)), 4)
	require.EqualValues(t, 100, slices.Collect(l.After(99))[0].Seq)
	require.Len(t, l.copies, 4)
	require.Len(t, l.byKey, 8)
	require.Equal(t, "unseen", l.Verdict("ann: 0").Verdict)
	require.Equal(t, "once", l.Verdict("ann: 99").Verdict)
}

func TestRetentionOfBytesKeepsTheNewestMessageWhateverItsSize(t *testing.T) {
	l := New()
	l.Retention = Retention{Bytes: 25_000}
	for _, subject := range []string{"a", "b", "c"} {
		storeMessage(l, subject, 10_000, nil, "ann")
	}
	require.Equal(t, []string{"b", "c"}, subjects(l.Messages(0)))
	storeMessage(l, "large", 99_000, nil, "ann")
	require.Equal(t, []string{"large"}, subjects(l.Messages(0)))
}
