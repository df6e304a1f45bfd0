package verify

import (
	"cmp"
	"fmt"
	"slices"

	"mailproof/harness/evidence"
)

// A cancellation is in time for every attempt that is claimed after the mail service has received
// it. The system's own record of that is no evidence here: a defect may lose it. The order of
// commits and of the topic says when it was received, and no clock is involved.

// receipt is a commit in the emails' database before which a cancellation was received.
type receipt struct {
	order int64
	how   string
}

// receipts returns them by the key of the email. An email without one has no known receipt.
func (e *Evidence) receipts() map[string]receipt {
	all := e.receiptsByTopic()
	e.addReceiptsByCommit(all)
	e.mails(func(m *Mail) {
		if got, ok := all[m.terms.Reminds]; ok {
			all[m.Key] = got
		}
	})
	return all
}

// addReceiptsByCommit is for a system that cancels an order and its emails in one transaction.
func (e *Evidence) addReceiptsByCommit(all map[string]receipt) {
	c := e.Columns.Orders
	cancelled := map[[2]string]int64{} // database and order → commit
	for i := range e.Changes {
		ch := &e.Changes[i]
		if ch.Table != c.Table || ch.New[c.Status] != stCancelled {
			continue
		}
		if id := [2]string{ch.Database, ch.New[c.ID]}; cancelled[id] == 0 {
			cancelled[id] = ch.Order
		}
	}
	e.mails(func(m *Mail) {
		if m.Campaign != "" || len(m.Rows) == 0 || len(m.Transitions) == 0 {
			return
		}
		if order := cancelled[[2]string{m.Transitions[0].Database, m.Rows[0].Booking}]; order > 0 {
			all[m.Key] = receipt{order, "its order had been cancelled"}
		}
	})
}

// readUpTo says that a partition had been read up to an offset at a commit.
type readUpTo struct {
	offset, order int64
	key           string // of the email that shows it
}

// receiptsByTopic uses that a partition is read in order: when an email is claimed, the
// cancellations that stand before its first event have been received.
func (e *Evidence) receiptsByTopic() map[string]receipt {
	progress := e.topicProgress()
	all := map[string]receipt{}
	e.mails(func(m *Mail) {
		i := slices.IndexFunc(m.Topic, func(rec *evidence.TopicRecord) bool { return cancelRecord(rec) && (rec.Producer == "" || m.direct()) })
		if i < 0 || m.Alerted(alertParked) { // a parked cancellation waits for an operator
			return
		}
		read := progress[m.Topic[i].Partition]
		n, _ := slices.BinarySearchFunc(read, m.Topic[i].Offset+1, func(r readUpTo, offset int64) int { return cmp.Compare(r.offset, offset) })
		if n < len(read) {
			all[m.Key] = receipt{read[n].order, fmt.Sprintf("the mail service had read its cancellation: it had claimed %s, whose event stands behind it on the topic", read[n].key)}
		}
	})
	return all
}

// topicProgress returns for each partition, by offset, the first commit that shows that this offset
// had been read.
func (e *Evidence) topicProgress() map[int32][]readUpTo {
	progress := map[int32][]readUpTo{}
	e.mails(func(m *Mail) {
		first := m.firstRecord()
		if first == nil || m.direct() { // its row may have come by HTTP
			return
		}
		// The sweeper can recover a row while its batch is not finished.
		i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.claim || e.recovers(&tr) })
		if i >= 0 && m.Transitions[i].claim {
			progress[first.Partition] = append(progress[first.Partition], readUpTo{first.Offset, m.Transitions[i].Order, m.Key})
		}
	})
	for _, read := range progress {
		slices.SortFunc(read, func(a, b readUpTo) int { return cmp.Compare(a.offset, b.offset) })
		for i := len(read) - 2; i >= 0; i-- {
			if later := read[i+1]; later.order < read[i].order {
				read[i].order, read[i].key = later.order, later.key
			}
		}
	}
	return progress
}

// checkInTime finds a claim after the receipt of the email's cancellation.
func checkInTime(m *Mail, got receipt, r *report) {
	r.looked(1)
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.Order > got.order {
			r.breach(m.Key, "claimed (commit %d), although %s (commit %d)", tr.Order, got.how, got.order)
			return
		}
	}
}
