// Package overtake lets confirmations and urgent requests pass a backlog of other events in Kafka.
//
// While a member of the consumer group works through a backlog, a scan reads ahead: a client without a group reads all
// partitions from the group's committed offsets, and commits nothing. So each cancellation is either behind those
// offsets, and thus stored or held, or the scan reads it. Between two batches, the member's handler gets the urgent
// events of the member's partitions that meet both conditions:
//
//   - The scan has read every partition up to the end that the partition had after the event was read. An open
//     transaction keeps the scan from that end.
//   - No cancellation that the scan has read names the event's booking or key, whatever its generation or position.
//     Nor does an event that waits for its turn have the same key or event id, because the first of them gets the row.
//
// For example, behind 20,000 cancellations the confirmation of another booking is stored at once. If that booking is
// cancelled a second later, the cancellation overtakes too, because the email may still be waiting. A member cannot
// know what an earlier owner of its partitions has handed on. So a cancellation overtakes whenever the scan has read an
// urgent event that it names.
//
// The group reads every event in order as before, and leaves out those that were handled. After a crash or a rebalance
// they are handled again, as duplicates.
//
// A scan stops at its memory limit, at any error, at a rebalance, and at any doubt about the offsets.
//
// It must not join the group or commit for it.
//
// # Terms
//
//   - member: this process in the consumer group, with its partitions.
//   - scan: the client that reads ahead of the group.
//   - urgent event: a confirmation, or a request that is marked as urgent.
//   - subject: a booking, dedupe key or event id that an event names.
//   - blocked: said of a subject that a cancellation names, or an event that waits for its turn.
//   - cleared: said of an urgent event once the scan has read each cancellation that was written before it.
//   - handled: said of a record that has overtaken, until the group reads it.
package overtake
