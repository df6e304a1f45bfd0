// Package notifyd is the mail service notifyd: it connects its packages, and starts
// and stops them.
//
//	Kafka ─▶ bridge ─▶ row store + RabbitMQ ─▶ workers ─▶ mail server
//	                        ▲                     │
//	                        └──── sweeper ◀───────┘
//
// The consumers start only when Postgres answers and has its tables; the log names
// what is missing. A process that lacks a server for 30 s leaves its work to the others.
// On SIGTERM the consumers stop taking messages first, running
// attempts are finished within the drain time, and the publishers stop last.
//
// It must not hold rules about emails: those are in the packages that it connects.
//
// Each part is a type in a file of its own, such as intake, laneBuilder, sweepers or health. service.go builds those
// that the commands need too, and notifyd.go the rest.
//
// Package config reads its settings, and package lanes sizes each lane and connects its workers to its queues.
//
// Terms (docs/glossary.md): bridge, lane, parked event, pipeline, policy, reconciler, request, sweeper.
package notifyd
