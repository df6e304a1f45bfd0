// Package ops has no code. Its packages are what operators and support staff use:
//
//	admin      notifyd's HTTP side: health, metrics, requests, campaigns and dead emails
//	support    the web page that shows whether a customer got a message
//	trace      finds emails, and explains what happened to them
//	readiness  reports a process that cannot work
//	mailcmd    the commands that notifyd and monolithd share, such as dlq, trace and erase
//	outboxcmd  the command "outbox"
//	parkedcmd  the command "parked"
//	previewcmd the command "preview"
//	offsets    shows and moves the Kafka offsets of notifyd's consumer group
//
// They guarantee:
//
//   - The support page shows no content of a message. An action there applies only to the state that its page
//     showed, so a repeated or stale form changes nothing.
//   - A trace only reads.
//   - /healthz says only that the process lives. A readiness check that has failed for a minute reaches the alert
//     webhook, even if Postgres cannot store the alert.
//   - Offsets move only while the group has no members.
//
// Terms (docs/glossary.md): copy, dedupe key, generation, hold, lane, parked event, provider report, request, UNKNOWN.
package ops
