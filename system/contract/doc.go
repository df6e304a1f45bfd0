// Package contract defines the interfaces between the services of the notification system: topics,
// exchanges, queues, headers, and the JSON of events and messages. It holds no behaviour beyond
// building names and checking bodies.
//
// The contract only grows: a field is added, never renamed or removed, and a
// reader ignores fields it does not know (requirement A2-09). An event whose
// version is not known is parked, not guessed at.
//
// Package contract imports nothing of this module. The harness must not import it: it has its own copy of the
// formats and keys, so that a defect here cannot change what its checks expect.
//
// Package address, below it, says when two email addresses are the same.
//
// Terms (docs/glossary.md): chunk, dedupe key, generation, lane, request, ticket, wake-up message.
package contract
