// Package platform has no code. Its packages are what the services need of servers and of their process. They change
// no email's row, and of the rest of the system they import only contract.
//
//	pgsession   connects to Postgres, with the same session parameters for all services
//	migrate     brings the tables of one package to their newest version
//	amqp        publishes to RabbitMQ and consumes from it, and reconnects by itself
//	kafka       reads a topic as a member of a consumer group
//	keybatch    divides a batch of events into rounds that share no key
//	lockwait    tells the consumer which events of a batch wait for locks
//	handover    gives up shared work while a process lacks a server
//	retry       repeats a call until its dependency answers
//	httpserver  serves HTTP, with limits and tokens
//	tcp         opens connections, through a network that a simulation can replace
//	envconfig   reads settings from the environment
//	secreturl   keeps the password of a URL out of errors and logs
//	logging     writes the log
//	terminal    escapes the text of others where people read it
//	plaintext   cleans the text of others for a header, an email or a log
//	metrics     the counters of /metrics
//	observe     the metrics of database pools and consumer groups
//	failpoint   the crash points, which a release build does not have
//
// They guarantee:
//
//   - Nothing is skipped, acked or committed because Postgres or RabbitMQ did not answer (A2-12, AC8).
//   - The offsets of a batch are committed only after the whole batch was handled.
//   - A publish without a confirm counts as unknown, never as refused. An ack cannot hit a message of another session.
//   - Any number of processes may migrate at once.
//   - No HTTP client stops the others.
//   - The log masks email addresses and phone numbers (M6-18).
//
// Terms (docs/glossary.md): crash point, dedupe key, lane, and a ticket that goes first (see "overtaken").
package platform
