package targets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/kafka"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/harness/overdue"
	"mailproof/internal/sleep"
)

const (
	// topicTimeout bounds reading the whole topic.
	topicTimeout = time.Minute
	// drainPoll is how often a queue is looked at whose messages somebody holds.
	drainPoll = 20 * time.Millisecond
	// deadLetterTime is how long notifyd may take to read its dead letters. They are all unacked meanwhile.
	deadLetterTime = 10 * time.Millisecond // for each
	// quorumTick is how often quorum queues refresh the figures that the
	// broker's tool lists (rabbit.quorum_tick_interval).
	quorumTick = 5 * time.Second
	// reportedAtOnce limits the parallel requests to the booking service.
	reportedAtOnce = 8
	// maxQuoted lines of a log are kept of each kind.
	maxQuoted = 5
)

// addressPattern finds phone numbers and email addresses in a log line, whatever stands around them.
var addressPattern = regexp.MustCompile(`\+\d{7,15}\b|[^\s<>()\[\]",;:=@\\]+@[^\s<>()\[\]",;:@\\]+`)

// query reads one result set from one of the run's databases.
func query[T any](ctx context.Context, db *pgxpool.Pool, what, sql string, scan pgx.RowToFunc[T], args ...any) ([]T, error) {
	rows, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	out, err := pgx.CollectRows(rows, scan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return out, nil
}

// Final reads all that was left. It changes nothing, so it can be repeated.
func (p *Pipeline) Final(ctx context.Context) (evidence.Final, error) {
	var f evidence.Final
	var errs []error
	read := func(err error) { errs = append(errs, err) }
	var err error
	f.Committed = p.committed(ctx) // before the rows, so that each consumed event has its row
	f.Rows, err = p.rows(ctx)
	read(err)
	f.Outbox, err = p.outbox(ctx)
	read(err)
	f.Alerts, err = p.alerts(ctx)
	read(err)
	f.Pending, err = p.Pending(ctx)
	read(err)
	f.Queues, err = p.idleQueues(ctx)
	read(err)
	f.DLQ, err = p.readDLQ(ctx, countDeadLetters(f.Queues))
	read(err)
	f.Topic, err = p.readTopic(ctx)
	read(err)
	f.Counters, err = p.Counters(ctx)
	read(err)
	f.Reported, err = reported(ctx, f.Rows, p.reportedStatus)
	read(err)
	f.Logs, err = p.readLogs(f.Rows)
	read(err)
	return f, errors.Join(errs...)
}

const rowsSQL = `
SELECT dedupe_key, booking_id, recipient, lower(status), attempts, token, unsettled,
       coalesce(event_id::text, ''), coalesce(provider_msg_id, ''), coalesce(last_error, ''), dlq_published_at IS NOT NULL
FROM notifications ORDER BY created_at, id`

func (p *Pipeline) rows(ctx context.Context) ([]evidence.MailState, error) {
	return query(ctx, p.dbs[notifyDB], "rows of the emails", rowsSQL, pgx.RowToStructByPos[evidence.MailState])
}

const outboxSQL = `
SELECT event_id::text, coalesce(payload->>'dedupe_key', ''), coalesce(payload->>'booking_id', ''),
       published_at IS NOT NULL, dead_at IS NOT NULL, octet_length(payload::text)
FROM outbox ORDER BY id`

func (p *Pipeline) outbox(ctx context.Context) ([]evidence.OutboxLeft, error) {
	return query(ctx, p.dbs[bookingDB], "outbox", outboxSQL, pgx.RowToStructByPos[evidence.OutboxLeft])
}

const (
	alertsSQL = `SELECT kind, dedupe_key, created_at FROM alerts ORDER BY id`
	// A dead event counts as alerted once alerted_at is set.
	deadOutboxSQL = `
SELECT 'dead-outbox', coalesce(payload->>'dedupe_key', ''), alerted_at FROM outbox
WHERE dead_at IS NOT NULL AND alerted_at IS NOT NULL ORDER BY id`
)

func (p *Pipeline) alerts(ctx context.Context) ([]evidence.Alert, error) {
	mails, err := query(ctx, p.dbs[notifyDB], "alerts", alertsSQL, pgx.RowToStructByPos[evidence.Alert])
	if err != nil {
		return nil, err
	}
	events, err := query(ctx, p.dbs[bookingDB], "alerts of dead events", deadOutboxSQL, pgx.RowToStructByPos[evidence.Alert])
	return append(mails, events...), err
}

// idleQueues reads the queues' figures, which a quorum queue refreshes only every quorumTick.
// Unless they show an idle system, it reads again until they must be newer than this call.
func (p *Pipeline) idleQueues(ctx context.Context) ([]evidence.QueueState, error) {
	for begin := time.Now(); ; {
		asked := time.Since(begin)
		qs, err := p.queues(ctx)
		if err != nil || asked > 2*quorumTick+time.Duration(countDeadLetters(qs))*deadLetterTime || p.showIdle(qs) {
			return qs, err
		}
		if !sleep.For(ctx, quorumTick/10) {
			return qs, nil
		}
	}
}

// showIdle reports whether the dead-letter queue's figures match its live count, and all other
// queues are empty.
func (p *Pipeline) showIdle(qs []evidence.QueueState) bool {
	dead, err := p.countDLQ()
	for _, q := range qs {
		want := 0
		if q.Name == queueDLQ {
			want = dead
		}
		if err != nil || q.Messages != want || q.Ready != want || q.Unacked != 0 {
			return false
		}
	}
	return true
}

// countDLQ asks the queue itself how many messages wait in it.
func (p *Pipeline) countDLQ() (int, error) {
	conn, ch, err := p.channel()
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }() // only asked
	q, err := ch.QueueDeclarePassive(queueDLQ, true, false, false, false, nil)
	return q.Messages, err
}

func (p *Pipeline) queues(ctx context.Context) ([]evidence.QueueState, error) {
	qs, err := p.cfg.Stack.RabbitMQ().Queues(ctx, p.vhost)
	if err != nil {
		return nil, fmt.Errorf("queues: %w", err)
	}
	out := make([]evidence.QueueState, len(qs))
	for i, q := range qs {
		out[i] = evidence.QueueState{
			Name: q.Name, Type: q.Type, Leader: q.Leader, Members: len(q.Members), Online: len(q.Online),
			Messages: q.Messages, Ready: q.Ready, Unacked: q.Unacked,
			DeadLettering: &evidence.DeadLettering{Exchange: q.DeadLetterExchange, Strategy: q.DeadLetterStrategy, Overflow: q.Overflow},
		}
	}
	return out, nil
}

// channel opens a channel on the first node that answers.
func (p *Pipeline) channel() (*amqp091.Connection, *amqp091.Channel, error) {
	var errs []error
	for _, url := range p.cfg.Stack.RabbitMQ().URLs(p.vhost) {
		conn, ch, err := rabbitmq.Open(context.Background(), url)
		if err == nil {
			return conn, ch, nil
		}
		errs = append(errs, err)
	}
	return nil, nil, fmt.Errorf("no RabbitMQ node responds: %w", errors.Join(errs...))
}

// countDeadLetters returns the length of the dead-letter queue.
func countDeadLetters(qs []evidence.QueueState) int {
	for _, q := range qs {
		if q.Name == queueDLQ {
			return q.Messages
		}
	}
	return 0
}

// readDLQ reads every dead letter, and leaves it in the queue.
// It waits for want of them, because the mail service may hold some for a moment.
func (p *Pipeline) readDLQ(ctx context.Context, want int) ([]evidence.DeadLetter, error) {
	conn, ch, err := p.channel()
	if err != nil {
		return nil, fmt.Errorf("dead-letter queue: %w", err)
	}
	defer func() { _ = conn.Close() }() // which gives the messages back
	out := []evidence.DeadLetter{}
	for deadline := time.Now().Add(quorumTick + time.Duration(want)*deadLetterTime); ctx.Err() == nil; {
		d, ok, err := ch.Get(queueDLQ, false)
		if err != nil {
			return out, fmt.Errorf("dead-letter queue: %w", err)
		}
		if !ok && len(out) < want && time.Now().Before(deadline) {
			time.Sleep(drainPoll) // no event tells that a message was given back
			continue
		}
		if !ok {
			return out, nil
		}
		out = append(out, decodeDeadLetter(d))
	}
	return out, fmt.Errorf("dead-letter queue: %w", ctx.Err())
}

// decodeDeadLetter returns a dead letter without a key for a malformed message.
func decodeDeadLetter(d amqp091.Delivery) evidence.DeadLetter {
	reason, _ := d.Headers[headerReason].(string)
	if reason == "" { // dead-lettered by the broker itself
		reason, _ = d.Headers["x-first-death-reason"].(string)
	}
	var m wakeUpMessage
	if err := json.Unmarshal(d.Body, &m); err != nil {
		return evidence.DeadLetter{Reason: strings.TrimSpace(reason + " (message body: " + err.Error() + ")")}
	}
	if m.NotificationID == "" {
		return evidence.DeadLetter{Reason: strings.TrimSpace(reason + " (message body: notificationId is empty)")}
	}
	return evidence.DeadLetter{Key: m.DedupeKey, Reason: reason}
}

// readTopic reads every record of the topic, from its first offset to the end
// as it is now.
func (p *Pipeline) readTopic(ctx context.Context) ([]evidence.TopicRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	recs, err := kafka.ReadTopic(ctx, p.cfg.Stack.Kafka().Brokers(), p.topic)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", p.topic, err)
	}
	out := make([]evidence.TopicRecord, len(recs))
	for i, r := range recs {
		out[i] = evidence.TopicRecord{Partition: r.Partition, Offset: r.Offset, Booking: string(r.Key), Time: r.Timestamp}
		for _, h := range r.Headers {
			if h.Key == evidence.HeaderProducer {
				out[i].Producer = string(h.Value)
			}
		}
		var e struct {
			bookingEvent
			Notification *struct{ Key string }
		}
		if out[i].Producer != malformed && json.Unmarshal(r.Value, &e) == nil { // what cannot be read has no key
			out[i].EventID = e.EventID
			out[i].Key = e.DedupeKey
			out[i].Type = e.EventType
			if e.Notification != nil {
				out[i].Key = requestKey(e.Notification.Key)
			}
		}
	}
	return out, nil
}

// reported asks the system what it says of the ticket of each booking. ask returns that
// by the key of each channel.
func reported(ctx context.Context, rows []evidence.MailState, ask func(ctx context.Context, booking string) (map[string]string, error)) (map[string]string, error) {
	var mu sync.Mutex
	all := map[string]string{}
	asked := map[string]bool{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(reportedAtOnce)
	for _, row := range rows {
		if row.Booking == "" || asked[row.Booking] {
			continue
		}
		asked[row.Booking] = true
		group.Go(func() error {
			statuses, err := ask(ctx, row.Booking)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, statuses)
			return err
		})
	}
	return all, group.Wait()
}

// readLogs looks for panics, for the addresses of the run's recipients, and for the content of their
// messages in the log of each process.
func (p *Pipeline) readLogs(rows []evidence.MailState) ([]evidence.Log, error) {
	recipients := map[string]bool{}
	for _, r := range rows {
		recipients[strings.ToLower(r.Recipient)] = true
	}
	var logs []evidence.Log
	for _, prog := range p.programs {
		body, err := os.ReadFile(prog.Log())
		if err != nil {
			return logs, fmt.Errorf("log of %s: %w", prog.name, err)
		}
		log := evidence.Log{Process: prog.name}
		log.Panics, log.PanicEntries = panicsIn(string(body))
		for line := range strings.Lines(string(body)) {
			log.Lines++
			if excerpt := contentIn(line); excerpt != "" && len(log.Content) < maxQuoted {
				log.Content = append(log.Content, excerpt)
			}
			named := slices.ContainsFunc(addressPattern.FindAllString(line, -1), func(a string) bool { return recipients[strings.ToLower(a)] })
			if named && len(log.Addresses) < maxQuoted {
				log.Addresses = append(log.Addresses, line)
			}
		}
		logs = append(logs, log)
	}
	return logs, nil
}

// Counters reads the services' counters once more and adds those of earlier
// lives as they were last read. After a SIGKILL each sum is a lower bound: what
// a process counted within the last second of its life died with it.
func (p *Pipeline) Counters(ctx context.Context) (map[string]float64, error) {
	var errs []error
	for _, prog := range p.programs {
		wait := overdue.Begin(overdue.Response)
		if err := p.counters.scrape(ctx, prog.PID(), prog.addr()); err != nil {
			errs = append(errs, wait.Ended(ctx, fmt.Errorf("%s did not serve its metrics: %w", prog.name, err)))
		}
	}
	return p.counters.sum(), errors.Join(errs...)
}

const (
	// What the mail service has and has not settled. DEAD counts as settled once
	// its dead letter and its alert are confirmed.
	pendingSQL = `
SELECT dedupe_key,
       status || ' after ' || attempts || ' of ' || attempt_limit || ' attempts'
       || CASE WHEN status = 'SENDING' THEN ', leased for ' || round(extract(epoch FROM locked_until - clock_timestamp())::numeric, 1) || ' s'
               WHEN status = 'DEAD' THEN ', its dead letter is not confirmed'
               WHEN next_attempt_at > clock_timestamp() THEN ', due in ' || round(extract(epoch FROM next_attempt_at - clock_timestamp())::numeric, 1) || ' s'
               ELSE ', due' END
       || CASE WHEN published_at IS NULL THEN ', not marked as published' ELSE '' END
       || coalesce(', last error: ' || left(last_error, 80), '')
FROM notifications
WHERE campaign_id IS NULL
  AND (status IN ('PENDING', 'SENDING', 'FAILED') OR (status = 'DEAD' AND dlq_published_at IS NULL) OR (status = 'UNKNOWN' AND $1 AND ` + mayBeReconciled + `))`

	// The log is the primary's, so an email that went to the backup stays UNKNOWN. It counts as pending until a
	// reconciler that trusts that log would have sent it again. Older releases have no such column.
	mayBeReconciled = `(to_jsonb(notifications)->>'provider' IS DISTINCT FROM 'backup' OR changed_at > clock_timestamp() - interval '18 seconds')`

	// Marketing emails are only counted, from the index. Reading 50,000 rows several times a second
	// would disturb the measurement.
	pendingCampaignsSQL = `
SELECT campaign_id, status, count(*) FROM notifications
WHERE campaign_id IS NOT NULL AND (status IN ('PENDING', 'SENDING', 'FAILED') OR (status = 'UNKNOWN' AND $1))
GROUP BY campaign_id, status ORDER BY campaign_id, status`

	// Every event that some email must follow, or that is not published yet.
	eventsSQL = `
SELECT coalesce(payload->>'dedupe_key', event_id::text), published_at IS NOT NULL, attempts, coalesce(left(last_error, 80), '')
FROM outbox WHERE dead_at IS NULL`

	keysSQL   = `SELECT dedupe_key FROM notifications`
	parkedSQL = `SELECT body FROM parked_events WHERE octet_length(body) < 100000` // what the outbox holds is smaller
)

type event struct {
	Key       string
	Published bool
	Attempts  int
	LastError string
}

// Pending says for each email that is not settled what it waits for: in the
// outbox, between Kafka and the mail service, or in the mail service. The emails
// of a campaign stand together under its name and their number.
func (p *Pipeline) Pending(ctx context.Context) (map[string]string, error) {
	// Read the outbox first, so that an event that moves on meanwhile is found in the mail service.
	events, err := query(ctx, p.dbs[bookingDB], "pending events", eventsSQL, pgx.RowToStructByPos[event])
	if err != nil {
		return nil, err
	}
	pending, err := p.notArrived(ctx, events)
	if err != nil {
		return nil, err
	}
	type pendingRow struct{ Key, Reason string }
	rows, err := query(ctx, p.dbs[notifyDB], "pending emails", pendingSQL, pgx.RowToStructByPos[pendingRow], p.cfg.ReconcileEvery > 0)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		pending[r.Key] = r.Reason
	}
	return pending, p.pendingCampaigns(ctx, pending)
}

func (p *Pipeline) pendingCampaigns(ctx context.Context, pending map[string]string) error {
	type count struct {
		Campaign, Status string
		N                int
	}
	counts, err := query(ctx, p.dbs[notifyDB], "pending campaigns", pendingCampaignsSQL, pgx.RowToStructByPos[count], p.cfg.ReconcileEvery > 0)
	if err != nil {
		return err
	}
	total, reason := map[string]int{}, map[string]string{}
	for _, c := range counts {
		total[c.Campaign] += c.N
		reason[c.Campaign] += fmt.Sprintf(" %s %d", c.Status, c.N)
	}
	for campaign, n := range total {
		pending[fmt.Sprintf("campaign:%s, %d emails", campaign, n)] = strings.TrimSpace(reason[campaign])
	}
	return nil
}

// notArrived finds events of which the mail service has no row.
func (p *Pipeline) notArrived(ctx context.Context, events []event) (map[string]string, error) {
	pending := map[string]string{}
	var missing []event
	p.mu.Lock()
	for _, e := range events {
		switch {
		case !e.Published:
			pending[e.Key] = fmt.Sprintf("in the outbox, %d failed publishes %s", e.Attempts, e.LastError)
		case !p.seen[e.Key]:
			missing = append(missing, e)
		}
	}
	p.mu.Unlock()
	if len(missing) == 0 {
		return pending, nil
	}
	keys, err := query(ctx, p.dbs[notifyDB], "keys", keysSQL, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	parked, err := query(ctx, p.dbs[notifyDB], "parked events", parkedSQL, pgx.RowTo[[]byte])
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range keys {
		p.seen[k], p.seen[strings.TrimSuffix(k, smsSuffix)] = true, true
	}
	for _, body := range parked {
		var e bookingEvent
		if json.Unmarshal(body, &e) == nil { // what cannot be read is no event of the outbox
			p.seen[e.DedupeKey] = true
		}
	}
	for _, e := range missing {
		if !p.seen[e.Key] {
			pending[e.Key] = "published, not yet with the mail service"
		}
	}
	return pending, nil
}

// removeOwn removes what the run had on the shared infrastructure. A long search makes hundreds of
// runs, and a server that is killed would have to recover the data of all of them.
func (p *Pipeline) removeOwn(ctx context.Context) error {
	p.producer.close()
	err := p.dropDatabases(ctx)
	if len(p.programs) == 0 || p.vhost == "" {
		return err // there are no queues and topics, or they may not exist
	}
	if err = errors.Join(err, p.cfg.Stack.RabbitMQ().DeleteVhost(ctx, p.vhost)); p.topic == "" {
		return err
	}
	return errors.Join(err, kafka.DeleteTopics(ctx, p.cfg.Stack.Kafka().Brokers(), p.topic, p.MailTopic()))
}

func (p *Pipeline) dropDatabases(ctx context.Context) error {
	for _, db := range p.dbs {
		db.Close()
	}
	if len(p.dbs) == 0 {
		return nil
	}
	conn, err := pgx.Connect(ctx, p.cfg.Stack.Postgres().URL("postgres"))
	if err != nil {
		return fmt.Errorf("drop the run's databases: %w", err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // nothing is buffered
	var errs []error
	for service := range p.dbs {
		name := p.database(service)
		if _, err := conn.Exec(ctx, "DROP DATABASE IF EXISTS "+pgx.Identifier{name}.Sanitize()+" WITH (FORCE)"); err != nil {
			errs = append(errs, fmt.Errorf("drop database %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
