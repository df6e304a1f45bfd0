// Package evidence records what happened in a run:
//
//   - operations of clients
//   - faults with their witnesses
//   - the mail server's ledger
//   - every committed change of a row, from Postgres' write-ahead log
//   - events of processes, and the final state
//
// The history is saved before it is evaluated, one JSON object per line, so that "mailproof
// check RUN" can evaluate it again. All times are nanoseconds of CLOCK_MONOTONIC_RAW (field t).
//
// Package evidence knows nothing of the system under test.
package evidence

import (
	"encoding/json"
	"fmt"
	"time"
)

// Record is one line of history.jsonl. Exactly one of the pointers is set, the
// one that Kind names.
type Record struct {
	T    int64 `json:"t"` // monotonic nanoseconds; for an Op, of its return
	Kind Kind  `json:"kind"`

	Meta    *Meta    `json:"meta,omitempty"`
	Phase   *Phase   `json:"phase,omitempty"`
	Op      *Op      `json:"op,omitempty"`
	Fault   *Fault   `json:"fault,omitempty"`
	Process *Process `json:"process,omitempty"`
	Attempt *Attempt `json:"attempt,omitempty"`
	Change  *Change  `json:"change,omitempty"`
	Final   *Final   `json:"final,omitempty"`
	Note    *Note    `json:"note,omitempty"`
	Depth   *Depth   `json:"depth,omitempty"`
	Refused *Refused `json:"refused,omitempty"`
	Machine *Machine `json:"machine,omitempty"`
}

// Kind names the part of a [Record] that is set.
type Kind string

const (
	KindMeta    Kind = "meta"
	KindPhase   Kind = "phase"
	KindOp      Kind = "op"
	KindFault   Kind = "fault"
	KindProcess Kind = "process"
	KindAttempt Kind = "attempt"
	KindChange  Kind = "change"
	KindFinal   Kind = "final"
	KindNote    Kind = "note"
	KindDepth   Kind = "depth"
	KindRefused Kind = "refused"
	KindMachine Kind = "machine"
)

// Meta is the first record: what the run is evaluated by.
type Meta struct {
	Scenario string `json:"scenario"` // "lost-reply"
	Policy   string `json:"policy"`   // idempotent, at-least-once, at-most-once
	Server   string `json:"server"`   // plain or deduplicating
	Seed     uint64 `json:"seed"`
	// MaxAttempts and RetryDelays as configured in the system under test.
	MaxAttempts int             `json:"max_attempts"`
	RetryDelays []time.Duration `json:"retry_delays_ns"`
	Lease       time.Duration   `json:"lease_ns"`
	Wall        time.Time       `json:"wall"` // wall clock at T
	Minimums    Minimums        `json:"minimums"`
	Invariants  []string        `json:"invariants"` // names of the checkers that evaluate it
	// Params are further settings that checks read, by name.
	Params map[string]string `json:"params,omitempty"`
	// UserTemplates is zero if all templates are the built-in ones and the harness's.
	UserTemplates UserTemplates `json:"user_templates,omitzero"`

	// At is the record's T, the instant of Wall. Filled in by [FromRecords].
	At int64 `json:"-"`
}

// Names of Params that the checks read. All are optional.
const (
	// ParamFaults lists the faults that were planned, comma-separated names:
	// one that has no record makes the run invalid.
	ParamFaults = "planned_faults"
	// ParamArrivals is the number of scheduled operations, distinct by name and key. A run that
	// made fewer is invalid.
	ParamArrivals = "arrivals"
	// ParamSendDeadline is the sender's own limit on one attempt, as
	// time.ParseDuration reads it: a reply written later reached nobody.
	ParamSendDeadline = "send_deadline"
	// ParamReplyDeadline is how long the sender waits for the reply to the final dot, if that has a
	// separate limit (RFC 5321 4.5.3.2.6).
	ParamReplyDeadline = "reply_deadline"
	// ParamDrain is how long a process waits for its attempts after SIGTERM. Without it, every exit
	// counts as a kill.
	ParamDrain = "drain"
	// ParamStaleAfter is the age, as time.ParseDuration reads it, from which an event is too old.
	// The email of a younger event must be sent.
	ParamStaleAfter = "stale_after"
	// ParamSubject says what the subject of an email contains, so that a check finds mixed-up
	// contents. "booking" means the booking's id, or the recipient of a marketing email. The
	// default is nothing.
	ParamSubject = "subject_names"
	// ParamOnlyNotifications is set if the run planned notifications, and no customer.
	ParamOnlyNotifications = "only_notifications"
	// ParamSystem names the system under test, whose tables the checks read; default
	// mailproof's own of bookingd and notifyd.
	ParamSystem = "system"
	// ParamEvidence lists the evidence that the target has apart from the ledger, comma-separated:
	// wal, outbox, topic, queues, alerts. A run is invalid if one of its checks lacks evidence of a
	// listed kind. Without the list, all kinds are expected.
	ParamEvidence = "evidence"
	// ParamReportsReplays is set if the system reports a replayed email as pending. Runs of
	// earlier releases lack it: their booking service still said failed.
	ParamReportsReplays = "reports_replays"
	// ParamRequiresGeneration is set if a change of a reopened booking must name its generation. Runs of
	// earlier releases lack it: such a change was about the latest generation.
	ParamRequiresGeneration = "requires_generation"
	// ParamSMSPolicy is for SMS what [Meta.Policy] is for emails.
	ParamSMSPolicy = "sms_policy"
	// ParamMarketingPolicy is for campaigns what [Meta.Policy] is for tickets. The default is at-most-once.
	ParamMarketingPolicy = "marketing_policy"
	// ParamSuppresses is set if the system may send no marketing to an address that has bounced.
	ParamSuppresses = "suppresses"
	// ParamAwaitsBacklog is set if a restarted process may read the waiting events before it sends.
	ParamAwaitsBacklog = "awaits_backlog"
	// ParamAwaitsEvents is set if a scheduled message may wait for the events that were in Kafka when it fell due.
	ParamAwaitsEvents = "awaits_events"
	// ParamAwaitsKafka is set if a scheduled message waits while Kafka gives no offsets, and afterwards for the relay.
	ParamAwaitsKafka = "awaits_kafka"
	// ParamSweepGrace is how long a row must have been due before the sweeper recovers it, as time.ParseDuration
	// reads it. Runs of earlier releases lack it: any fault of a sender, the database or the broker excuses their recoveries.
	ParamSweepGrace = "sweep_grace"
	// ParamTicketSweepGrace is the same for every lane but marketing. Without it, ParamSweepGrace holds for all.
	ParamTicketSweepGrace = "ticket_sweep_grace"
	// ParamShortTimers is "true" if the system's timeouts are so short that a busy machine can make them expire.
	ParamShortTimers = "short_timers"
	// ParamKafkaBatch is how many records a consumer takes at a time. It is set if the run is meant to have backlogs of
	// full batches, which tickets overtake.
	ParamKafkaBatch = "kafka_batch"
	// ParamPostfixLog is "true" if the system's reader of Postfix's log resolves unknown outcomes during the run.
	ParamPostfixLog = "postfix_log"
	// ParamAwaitsEvidence is "true" if the system has a log reader or an email provider's webhook, for which a retry
	// may wait after an unknown outcome.
	ParamAwaitsEvidence = "awaits_evidence"
	// ParamMeasuresStalls is "true" if the readings of the machine include stalls. Runs of earlier releases lack it: a
	// busy machine excuses fewer of their findings.
	ParamMeasuresStalls = "measures_stalls"
	// ParamLightServers is "true" if RabbitMQ has one node, and Postgres runs without fsync.
	ParamLightServers = "light_servers"
	// ParamBackup is "true" if the system has a backup provider.
	ParamBackup = "backup"
)

// Minimums are what a run must have reached to count at all.
type Minimums struct {
	Confirmed int `json:"confirmed"` // acknowledged confirmations
	Faults    int `json:"faults"`    // faults installed, each with a witness
	// Injections is how often a fault must have taken effect, by its name.
	Injections map[string]int `json:"injections,omitempty"`
	// Undelivered is how many confirmed emails of bookings the faults may leave
	// undelivered; all others must arrive.
	Undelivered int `json:"undelivered,omitempty"`
}

// Phase marks the start of one phase of the run.
type Phase struct {
	Name string `json:"name"` // start baseline faults heal quiesce evaluate
	// Wall is the same instant as T on the wall clock; the recorder fills it in.
	Wall time.Time `json:"wall,omitzero"`
	At   int64     `json:"-"` // the record's T
}

// OpOutcome is what the client knows of its own operation.
type OpOutcome string

// The outcomes. Unknown stays unknown for ever: no answer came, so the
// operation may or may not have happened, now or later.
const (
	OpOK      OpOutcome = "ok"
	OpFail    OpOutcome = "fail" // definitely did not happen
	OpUnknown OpOutcome = "unknown"
)

// Op is one operation of a client against the system under test.
type Op struct {
	// Client is the logical process that made it, "" if the caller does not
	// say. A client has one operation open at a time.
	Client string `json:"client,omitempty"`
	// Name is confirm, cancel, reopen, replay, campaign, stop, ask, refusal, [OpNotify], [OpReplace] or [OpUnsubscribe].
	// ask reads the reported status. refusal is an invalid request, and is ok if the answer says what is wrong.
	Name      string    `json:"name"`
	Booking   string    `json:"booking"`
	Key       string    `json:"key"` // dedupe key of the email it is about, or the campaign's name
	Recipient string    `json:"recipient"`
	Intended  int64     `json:"intended"` // when it should have been made
	Call      int64     `json:"call"`
	Return    int64     `json:"return"`
	Outcome   OpOutcome `json:"outcome"`
	Err       string    `json:"err,omitempty"`
	// Contains are words that the email must contain: what this customer booked.
	Contains []string `json:"contains,omitempty"`
	// Email is the whole email that it asks for; nil if the target does not say.
	Email *Email `json:"email,omitempty"`
	// Answer says what became of the email, in the words of the system's clients: cancelled, sent …
	Answer string `json:"answer,omitempty"`
	// Generation is the one of the booking that the request named; 0: none.
	Generation int `json:"generation,omitempty"`
	// Saw is the booking as the answer showed it; nil if it did not. With the outcome fail, this
	// state is why the request was refused.
	Saw *BookingState `json:"saw,omitempty"`
	// Campaign is set in an operation on many emails at once.
	Campaign *Campaign `json:"campaign,omitempty"`
	// Terms are those of the message of Key, and Also the other messages of the same booking.
	Terms Terms  `json:"terms,omitzero"`
	Also  []Part `json:"also,omitempty"`
	// Code is the HTTP status of an answer that refused a request about no booking, or 400 or 409 for one in SQL; 0: there was none.
	Code int `json:"code,omitempty"`
	// RolledBack is set if the call was answered, and its client then undid it on purpose. Its outcome is fail.
	RolledBack bool `json:"rolled_back,omitempty"`
}

// BookingState is what an answer says about a booking.
type BookingState struct {
	Status     string `json:"status"`               // as in its table; "": there is no such booking
	Generation int    `json:"generation,omitempty"` // 0: not said
	// Changed says whether this request changed the booking; nil: not said.
	Changed *bool `json:"changed,omitempty"`
}

// Refused reports a request that the state of its booking did not allow, or that has a Code. A repeat would not help.
func (o *Op) Refused() bool { return o.Outcome == OpFail && (o.Saw != nil || o.Code != 0) }

// Record returns the operation as a record of its return.
func (o Op) Record() Record { return Record{T: o.Return, Kind: KindOp, Op: &o} }

// Campaign is what an operation on a whole campaign was about: "campaign" asks
// for one email to each recipient, "stop" sets the flag that ends it.
type Campaign struct {
	ID string `json:"id"`
	// Recipients that were asked for, and the dedupe keys of their emails in the
	// same order. A stop names none: it is about all that the campaign has.
	Recipients []string `json:"recipients,omitempty"`
	Keys       []string `json:"keys,omitempty"`
	// Emails are the versions of its email: see [Version].
	Emails []Email `json:"emails,omitempty"`
	// ExpiresAt is when unsent emails expire; zero: never.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// SendAfter is when the emails may be sent at the earliest; zero: at once.
	SendAfter time.Time `json:"send_after,omitzero"`
	// New and Known are what the system under test answered: emails that it took
	// now, and that it had before.
	New   int `json:"new"`
	Known int `json:"known"`
}

// FaultOutcome says whether a fault was injected.
type FaultOutcome string

const (
	Installed     FaultOutcome = "installed"
	Skipped       FaultOutcome = "skipped"
	Indeterminate FaultOutcome = "indeterminate"
)

// Pause is a time in which each sender is to probe a server once in ProbeGap, and to send it nothing else.
type Pause struct {
	Span
	ProbeGap time.Duration `json:"probe_gap"`
}

// Fault is one fault that the run injected, written when it was removed.
type Fault struct {
	Name    string       `json:"name"`
	Target  string       `json:"target"`
	Start   int64        `json:"start"`
	End     int64        `json:"end"`
	Outcome FaultOutcome `json:"outcome"`
	// Witness is the evidence, from outside the system, that it took effect; empty
	// means none was seen, and the run is invalid.
	Witness string `json:"witness"`
	Count   int    `json:"count"`            // how often it took effect
	Reason  string `json:"reason,omitempty"` // of a skip
	// Unfinished says that it was removed before its last step, or that its witness could not be read.
	// The run is then invalid.
	Unfinished bool `json:"unfinished,omitempty"`
	// Keys of the emails that it affected, when it affects single ones.
	Keys []string `json:"keys,omitempty"`
	// Held are the times for which it held a session that had not named its email yet.
	Held []Span `json:"held,omitempty"`
	// Refused are the times at which its target refused every connection.
	Refused []Span `json:"refused,omitempty"`
	// Early is how many requests came before the Retry-After that it had given on their connection.
	Early int `json:"early,omitempty"`
	// Pause is set if it has given the senders a reason to pause its server.
	Pause Pause `json:"pause,omitzero"`
	// Delays are patterns (path.Match, lower case) of the recipients whose emails it
	// delays: all others must be as fast as without it. Nil: it may delay every email.
	Delays []string `json:"delays,omitempty"`
	// Processes that it acts on, by their names or by that of their program.
	Processes []string `json:"processes,omitempty"`
	Harm
}

// Span is a stretch of time.
type Span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Process is a change in the life of one process of the system under test.
type Process struct {
	Name string `json:"name"` // notifyd-1
	PID  int    `json:"pid"`
	// Event is started, ready, unready (it runs and says that it cannot do its
	// work; Detail is why), terminated (SIGTERM), killed, paused, resumed, exited.
	Event  string `json:"event"`
	Detail string `json:"detail,omitempty"`
	// Wall is the same instant as T on the wall clock.
	Wall time.Time `json:"wall"`
	At   int64     `json:"-"` // the record's T
}

// Attempt is one row of the mail server's ledger: one attempt to hand over one email
// to one recipient.
type Attempt struct {
	ID        int64  `json:"id"`
	Transport string `json:"transport"` // smtp, resend, [TransportSMS]
	Session   int64  `json:"session"`
	Client    string `json:"client"` // EHLO name or User-Agent: process and worker
	Key       string `json:"key"`    // dedupe key as the mail server read it
	MessageID string `json:"message_id"`
	Recipient string `json:"recipient"`
	From      int64  `json:"from"` // first byte of the attempt
	To        int64  `json:"to"`   // the end of it
	// Stage is the last stage reached: rcpt, data, body, dot, replied …
	Stage string `json:"stage"`
	// DotAt is when the final dot (the whole request body) had been read; 0 if
	// it never was.
	DotAt int64 `json:"dot_at"`
	// Stored is set when a copy was kept, so that the customer has it.
	Stored bool `json:"stored"`
	// Deduplicated is set when the mail server recognised the key and kept no
	// second copy.
	Deduplicated bool `json:"deduplicated"`
	// ReplyWritten is set when the whole final reply was handed to the socket.
	ReplyWritten bool   `json:"reply_written"`
	Reply        string `json:"reply,omitempty"` // the final reply's first line
	// RetryAfter is how long the reply asked the client to wait (HTTP Retry-After), or 0.
	RetryAfter time.Duration `json:"retry_after,omitempty"`
	// PeerGone is set when the client's end was seen closed before the reply
	// was written: it reached nobody.
	PeerGone bool `json:"peer_gone,omitempty"`
	// ClosedWithoutStoring is proof of absence: the attempt is over and
	// nothing was kept.
	ClosedWithoutStoring bool `json:"closed_without_storing"`
	// Fault is the scripted action that affected it, "" if none.
	Fault string `json:"fault,omitempty"`
	// Breach is set if the mail server broke the protocol: 250 without storing, or 451 after
	// storing. The loss or duplicate that follows is the provider's fault.
	Breach   bool   `json:"breach,omitempty"`
	BodyHash string `json:"body_hash,omitempty"` // sha256 of the whole email as read
	Subject  string `json:"subject,omitempty"`
	// Texts are the email's plain text and its HTML, decoded; empty where the email
	// was not kept, and for most emails of a campaign.
	Texts []string `json:"texts,omitempty"`
	// Headers, not decoded, and the content type of each part, in lower case. Set with Texts.
	Headers map[string][]string `json:"headers,omitempty"`
	Parts   []string            `json:"parts,omitempty"`
	Sender  string              `json:"sender,omitempty"` // of the envelope
	Backup  bool                `json:"backup,omitempty"` // it went to the backup provider
}

// Change is one committed change of one row, read from the write-ahead log in
// commit order. Column values are text as Postgres writes them; a NULL is
// absent from the map.
type Change struct {
	Database string            `json:"db"`
	Table    string            `json:"table"` // schema-qualified
	Op       string            `json:"op"`    // INSERT UPDATE DELETE
	XID      uint64            `json:"xid"`
	LSN      string            `json:"lsn"`
	CommitAt time.Time         `json:"commit_at"`
	Order    int64             `json:"order"` // position in commit order, from 1
	Old      map[string]string `json:"old,omitempty"`
	New      map[string]string `json:"new,omitempty"`
	// Row identifies the row within its table, "" if the collector knows no identity column.
	Row string `json:"row,omitempty"`
	// Delta is set on a saved line whose Old and New hold only the changed columns, to keep the
	// file small. Loading a history restores the whole rows and clears Delta.
	Delta bool `json:"delta,omitempty"`

	// At is CommitAt on the run's time base: see [History.Monotonic].
	At int64 `json:"-"`
}

// Final is what was left at the end of the run.
type Final struct {
	Rows   []MailState  `json:"rows,omitempty"`
	Outbox []OutboxLeft `json:"outbox,omitempty"`
	DLQ    []DeadLetter `json:"dlq,omitempty"`
	Alerts []Alert      `json:"alerts,omitempty"`
	Queues []QueueState `json:"queues,omitempty"`
	// Topic is the whole event topic read from its start.
	Topic []TopicRecord `json:"topic,omitempty"`
	// Committed is the offset up to which each partition of Topic had been consumed before the rows were read.
	Committed map[int32]int64 `json:"committed,omitempty"`
	// Reported is the final reported status of each booking's latest email, by dedupe key: pending,
	// sent, failed, cancelled, too-late, bounced.
	Reported map[string]string `json:"reported,omitempty"`
	// Logs summarize the logs of the system's processes.
	Logs []Log `json:"logs,omitempty"`
	// Counters of the system under test: sweeper recoveries by cause, deliveries,
	// redeliveries …
	Counters map[string]float64 `json:"counters,omitempty"`
	// Counted is the number of records that each collector reports: see [CountedAttempts] and
	// [CountedChanges]. A history with fewer records is truncated.
	Counted map[string]int64 `json:"counted,omitempty"`
	// Pending says for each email that is not settled what it waits for.
	Pending map[string]string `json:"pending,omitempty"`
	// Busy means that the system was working while it was read. The fields, the log and the ledger
	// are then of different moments.
	Busy bool `json:"busy,omitempty"`
	// Usage of the system's processes over the faults phase: CPU seconds and
	// wall seconds per process name.
	Usage map[string]Usage `json:"usage,omitempty"`
	// Settings are those of the processes that differ from the defaults, without addresses, names and credentials.
	Settings []Setting `json:"settings,omitempty"`
	// MaxHeld is how many claims one process can hold at once with these settings, by lane: ticket, urgent,
	// transactional, marketing, sms and urgent-sms. Without it, a kill excuses no undelivered email.
	MaxHeld map[string]int `json:"max_held,omitempty"`

	// Wall is the same instant as T on the wall clock; the recorder fills it in.
	Wall time.Time `json:"wall,omitzero"`
	At   int64     `json:"-"` // the record's T
}

// Setting is a variable of the system's processes.
type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Default string `json:"default"`
}

// Names of what [Final.Counted] counts.
const (
	CountedAttempts = "attempts" // rows of the mail server's ledger
	CountedChanges  = "changes " // and the name of a database: its changes in the log
)

// Usage is what a process consumed over a stretch of time.
type Usage struct {
	CPUSeconds  float64 `json:"cpu_seconds"`
	WallSeconds float64 `json:"wall_seconds"`
}

// MailState is the final state of one email's row.
type MailState struct {
	Key            string `json:"key"`
	Booking        string `json:"booking"`
	Recipient      string `json:"recipient"`
	State          string `json:"state"` // pending sending sent failed unknown dead cancelled expired
	Attempts       int    `json:"attempts"`
	Token          int64  `json:"token"`
	Unresolved     int    `json:"unsettled"`
	EventID        string `json:"event_id,omitempty"`
	ProviderID     string `json:"provider_id,omitempty"`
	LastError      string `json:"last_error,omitempty"`
	DeadLetterSent bool   `json:"dead_letter_sent"`
}

// OutboxLeft is one outbox row.
type OutboxLeft struct {
	EventID   string `json:"event_id"`
	Key       string `json:"key"`
	Booking   string `json:"booking"`
	Published bool   `json:"published"`
	Dead      bool   `json:"dead"`
	Bytes     int    `json:"bytes,omitempty"` // of its payload; 0: not known
}

// DeadLetter is one message of the dead-letter queue.
type DeadLetter struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// Alert is one alert that the system raised.
type Alert struct {
	Kind string    `json:"kind"` // dead, unknown, parked, dead_outbox, stale …
	Key  string    `json:"key"`
	At   time.Time `json:"at"`
}

// QueueState is one queue of the broker at the end.
type QueueState struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Leader   string `json:"leader,omitempty"` // node, "" if there is none
	Members  int    `json:"members"`
	Online   int    `json:"online,omitempty"` // members that run
	Messages int    `json:"messages"`
	Ready    int    `json:"ready"`
	Unacked  int    `json:"unacked"`
	// DeadLettering is nil in the histories of releases that did not read it.
	DeadLettering *DeadLettering `json:"dead_lettering,omitempty"`
}

// DeadLettering has a queue's arguments x-dead-letter-exchange, x-dead-letter-strategy and x-overflow.
type DeadLettering struct {
	Exchange string `json:"exchange,omitempty"`
	Strategy string `json:"strategy,omitempty"`
	Overflow string `json:"overflow,omitempty"`
}

// HeaderProducer is the record header by which the harness marks what it puts on
// the event topic itself.
const HeaderProducer = "mailproof-producer"

// TopicRecord is one record of the event topic.
type TopicRecord struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	EventID   string `json:"event_id"`
	Key       string `json:"key"`
	Booking   string `json:"booking"`
	Type      string `json:"type"`
	// Producer is the part of the harness that made the record, "" where it was the
	// system under test.
	Producer string `json:"producer,omitempty"`
	// Time is the record's timestamp, in whole milliseconds.
	Time time.Time `json:"time,omitzero"`

	// At is Time on the run's time base, 0 where there is no Time.
	At int64 `json:"-"`
}

// Log is what the log of one process shows.
type Log struct {
	Process string `json:"process"`
	Lines   int    `json:"lines"`
	// Panics are the first entries that mention a panic or a fatal error of Go's runtime, each with its stack.
	Panics []string `json:"panics,omitempty"`
	// PanicEntries counts all such entries. It is 0 in runs up to 2f55f719.
	PanicEntries int `json:"panic_entries,omitempty"`
	// Addresses are the first lines that contain a recipient's address.
	Addresses []string `json:"addresses,omitempty"`
	// Content has excerpts of the first lines that contain a part of an email or SMS.
	Content []string `json:"content,omitempty"`
}

// Depth is how many messages of a queue wait for a consumer, as the broker said
// at that time.
type Depth struct {
	Queue string `json:"queue"`
	Ready int    `json:"ready"`
	At    int64  `json:"-"` // the record's T
}

// Machine says what kept the machine busy over a stretch of time that ended at T.
type Machine struct {
	Seconds float64 `json:"seconds"` // length of the stretch
	Cores   int     `json:"cores"`
	// Own is the CPU time of the run: the harness, the system under test, and the
	// servers that the run started. Others is that of everything else, in seconds
	// of one core.
	Own    float64 `json:"own"`
	Others float64 `json:"others"`
	// Beside is how many other variants of the run were running.
	Beside int `json:"beside,omitempty"`
	// Stall is the longest time, in seconds, by which a timer of the harness was late.
	Stall float64 `json:"stall,omitempty"`
	// DiskWait is for how many seconds all of the machine's work waited for a disk.
	DiskWait float64 `json:"disk_wait,omitempty"`

	// Wall is the same instant as T on the wall clock; the recorder fills it in. A
	// machine whose clock is being corrected gained 5 ms each second.
	Wall time.Time `json:"wall,omitzero"`
	At   int64     `json:"-"` // the record's T
}

// Note is a line for people: what the harness saw or decided.
type Note struct {
	Text string `json:"text"`
	At   int64  `json:"-"` // the record's T
}

// Refused replaces a malformed record. A history that has one is incomplete.
type Refused struct {
	Kind   Kind   `json:"kind"`
	Reason string `json:"reason"`
	Record string `json:"record"` // what was offered
}

// Decode reads one line of history.jsonl. A kind that it does not know is no
// error: a newer harness may have written it.
func Decode(line []byte) (Record, error) {
	var r Record
	if err := json.Unmarshal(line, &r); err != nil {
		return Record{}, fmt.Errorf("history line: %w", err)
	}
	return r, nil
}
