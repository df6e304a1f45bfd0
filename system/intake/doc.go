// Package intake has no code. Its packages turn events, requests and campaigns into rows of package delivery:
//
//	bridge      carries events from Kafka to the rows and RabbitMQ
//	request     takes the emails and SMS that any service asks for, over HTTP or from Kafka
//	campaign    takes the recipients of a marketing campaign, as a stream
//	backlog     lets an email wait until the cancellations that are already in Kafka have been read
//	lostevents  raises an alert for events that Kafka has deleted or lost before the bridge read them
//
// They guarantee:
//
//   - An offset is committed only after the rows of its events are stored, and RabbitMQ has confirmed
//     their wake-up messages (M6-18).
//   - A repeated event, request or upload adds no row, because each dedupe key has one (AC1).
//   - An event that is malformed, or that fails while others succeed, is parked with an alert, and its
//     partition goes on (A2-12).
//   - Nothing that a cancellation names is claimed once the bridge has begun its batch.
//   - A refused request leaves nothing, so its key stays free.
//
// They send no email: the workers of system/dispatch do.
//
// Terms (docs/glossary.md): bridge, chunk, claim, dedupe key, hold, overtaken, parked event, request, ticket,
// wake-up message.
package intake
