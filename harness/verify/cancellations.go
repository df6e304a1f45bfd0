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

// cancellationLog says when the mail service had received the cancellation of an email.
type cancellationLog struct {
	// receipts are by the key of the email. An email without one has no known receipt.
	receipts map[string]receipt
	topic    []evidence.TopicRecord

	clock  runClock
	config *systemConfig
	mails  *MailIndex
	delays *delayCauses
}

// receipt is a commit in the emails' database before which a cancellation was received.
type receipt struct {
	order int64
	how   string
	// later is the email whose claim shows the receipt, if the order of the topic does that.
	later *Mail
}

// findReceipts fills in the receipts. A reminder has that of its ticket.
func (cancellations *cancellationLog) findReceipts(rows *rowLog, orders OrderColumns, changes []evidence.Change) {
	cancellations.receipts = map[string]receipt{}
	cancellations.addReceiptsByTopic(rows)
	cancellations.addReceiptsByCommit(orders, changes)
	for _, m := range cancellations.mails.All {
		if got, ok := cancellations.receipts[m.terms.Reminds]; ok {
			cancellations.receipts[m.Key] = got
		}
	}
}

// addReceiptsByCommit is for a system that cancels an order and its emails in one transaction.
func (cancellations *cancellationLog) addReceiptsByCommit(orders OrderColumns, changes []evidence.Change) {
	cancelled := map[[2]string]int64{} // database and order → commit
	for i := range changes {
		ch := &changes[i]
		if ch.Table != orders.Table || ch.New[orders.Status] != stCancelled {
			continue
		}
		if id := [2]string{ch.Database, ch.New[orders.ID]}; cancelled[id] == 0 {
			cancelled[id] = ch.Order
		}
	}
	for _, m := range cancellations.mails.All {
		if m.Campaign != "" || len(m.Rows) == 0 || len(m.Transitions) == 0 {
			continue
		}
		if order := cancelled[[2]string{m.Transitions[0].Database, m.Rows[0].Booking}]; order > 0 {
			cancellations.receipts[m.Key] = receipt{order: order, how: "its order had been cancelled"}
		}
	}
}

// readUpTo says that a partition had been read up to an offset at a commit.
type readUpTo struct {
	offset, order int64
	key           string // of the email that shows it
}

// addReceiptsByTopic uses that a partition is read in order: when an email is claimed, the
// cancellations that stand before its first event have been received. That does not hold in a run
// with backlogs, where a ticket may overtake the cancellations of other bookings.
func (cancellations *cancellationLog) addReceiptsByTopic(rows *rowLog) {
	if cancellations.config.Params[evidence.ParamKafkaBatch] != "" {
		return
	}
	progress := cancellations.topicProgress(rows)
	for _, m := range cancellations.mails.All {
		i := slices.IndexFunc(m.Topic, func(rec *evidence.TopicRecord) bool { return cancelRecord(rec) && (rec.Producer == "" || m.direct()) })
		if i < 0 || m.Alerted(alertParked) { // a parked cancellation waits for an operator
			continue
		}
		read := progress[m.Topic[i].Partition]
		n, _ := slices.BinarySearchFunc(read, m.Topic[i].Offset+1, func(r readUpTo, offset int64) int { return cmp.Compare(r.offset, offset) })
		if n < len(read) {
			cancellations.receipts[m.Key] = receipt{read[n].order, fmt.Sprintf("the mail service had read its cancellation: it had claimed %s, whose event follows it on the topic", read[n].key), cancellations.mails.ByKey[read[n].key]}
		}
	}
}

// topicProgress returns for each partition, by offset, the first commit that shows that this offset
// had been read.
func (cancellations *cancellationLog) topicProgress(rows *rowLog) map[int32][]readUpTo {
	progress := map[int32][]readUpTo{}
	for _, m := range cancellations.mails.All {
		first := m.firstRecord()
		if first == nil || m.direct() { // its row may have come by HTTP
			continue
		}
		// The sweeper can recover a row while its batch is not finished.
		i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.claim || rows.recovers(&tr) })
		if i >= 0 && m.Transitions[i].claim {
			progress[first.Partition] = append(progress[first.Partition], readUpTo{first.Offset, m.Transitions[i].Order, m.Key})
		}
	}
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

// unstoredReceipt returns since when the mail service had a cancellation of the message, and what shows it.
func (cancellations *cancellationLog) unstoredReceipt(m *Mail) (since int64, how string) {
	if cancellations.readWithItsCancellation(m) {
		return cancellations.clock.start, "its cancellation was in the Kafka batch of its request"
	}
	if first := slices.IndexFunc(m.Ops, asks); first >= 0 && slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool {
		return o.Name == "cancel" && o.Outcome == evidence.OpOK && o.Terms.Way.IsAnswered() && o.Return < m.Ops[first].Call
	}) {
		return cancellations.clock.start, "the mail service had acknowledged its cancellation before it was asked for"
	}
	for _, named := range []*Mail{m, m.reminds, cancellations.mails.ByKey[m.terms.Event]} {
		if named == nil {
			continue
		}
		if i := slices.IndexFunc(named.Ops, func(o *evidence.Op) bool { return o.Name == evidence.OpCancelFailed }); i >= 0 {
			at := named.Ops[i].Call
			return at + sameInstant, fmt.Sprintf("Postgres had rejected the cancellation of %s by %s", named.Key, cancellations.clock.ms(at))
		}
	}
	return 0, ""
}

func inOneBatch(rec *evidence.TopicRecord) bool { return rec.Producer == evidence.ProducerOneBatch }

// readWithItsCancellation reports a request that only came in one batch with its cancellation, and behind no backlog.
func (cancellations *cancellationLog) readWithItsCancellation(m *Mail) bool {
	first := m.firstRecord()
	if first == nil || !inOneBatch(first) || cancelRecord(first) || len(m.Transitions) == 0 {
		return false
	}
	from := cancellations.readUntil(first)
	to := m.Transitions[0].At
	records := 0
	for i := range cancellations.topic {
		if at := cancellations.topic[i].At; at >= from && at <= to {
			records++
		}
	}
	// After a fault of a process or of Kafka, old records are read again.
	return records < cancellations.config.pollRecords() && !cancellations.delays.brokenBetween(m, first.At, to, serverTopic)
}

// readUntil returns the time of the latest record in the partition of rec that had its row when rec was written.
func (cancellations *cancellationLog) readUntil(rec *evidence.TopicRecord) (at int64) {
	for i := range cancellations.topic {
		other := &cancellations.topic[i]
		m := cancellations.mails.ByKey[other.Key]
		if m != nil && other.Partition == rec.Partition && !m.direct() && m.firstRecord() == other && len(m.Transitions) > 0 && m.Transitions[0].At < rec.At {
			at = max(at, other.At)
		}
	}
	return at
}
