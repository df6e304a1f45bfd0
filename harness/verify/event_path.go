package verify

import (
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// An event goes from bookingd's outbox through the relay to Kafka, and from there through the bridge into
// notifyd's database. This file finds what the evidence shows on that path, and for how long the manual lets it
// hold an event up. A mail server is not on the path.

const (
	// relayTakeover and partitionTakeover are how long a dead or silent process keeps the outbox or its partitions.
	relayTakeover     = 10 * time.Second
	partitionTakeover = 45 * time.Second
	// rejoinTime is Kafka's delay of a rebalance, which can apply twice.
	rejoinTime = 2 * 3 * time.Second
)

// serverRecovery is how long after a fault a client may still wait for a response that never comes: the timeouts
// of a statement, of a request to Kafka, and of a publisher confirm.
var serverRecovery = map[evidence.Server]time.Duration{
	serverDatabase: 10 * time.Second,
	serverTopic:    20 * time.Second,
	serverBroker:   30 * time.Second,
}

// serversDown returns when a fault of one of these servers can have held an event up. That includes a stopped
// queue, a rebalance, and a row that cannot be changed.
func serversDown(faults faultLog, servers ...evidence.Server) []span {
	var all []span
	for i := range faults {
		f := &faults[i]
		for _, server := range servers {
			if mayHaveActed(f) && f.Breaks(server) {
				all = append(all, span{from: f.Start, to: f.End + int64(serverRecovery[server])})
			}
		}
	}
	return all
}

// eventPath has the obstacles on the path of events.
type eventPath struct {
	// relayDown holds up only the events that are not in Kafka yet. blocked holds up all events.
	relayDown, blocked spans
	// awaitingKafka is when scheduled messages may wait for Kafka and the relay.
	awaitingKafka spans
	// published is when the relay marked an event as published, by the event's id.
	published map[string]int64
	topic     []evidence.TopicRecord
	backlog   backlog

	clock   runClock
	config  *systemConfig
	columns MailColumns
	mails   *MailIndex
}

func newEventPath(
	h *evidence.History, tables Columns, clock runClock, config *systemConfig, faults faultLog, mails *MailIndex, processes *processLog,
) *eventPath {
	relays := slices.DeleteFunc(slices.Clone(processes.names), func(name string) bool { return slices.Contains(processes.senders, name) })
	bridgeDown := processes.ownerDown(processes.senders, partitionTakeover, rejoinTime)
	events := &eventPath{
		relayDown:     union(processes.ownerDown(relays, relayTakeover, 0)),
		blocked:       union(append(bridgeDown, serversDown(faults, serverDatabase, serverTopic, serverBroker)...)),
		awaitingKafka: heldForKafka(config, faults, processes),
		published:     publishedEvents(tables, h.Changes),
		clock:         clock, config: config, columns: tables.Mails, mails: mails,
	}
	if h.Final != nil {
		events.topic = h.Final.Topic
		events.backlog = newBacklog(events.topic, events.blocked)
	}
	return events
}

func publishedEvents(tables Columns, changes []evidence.Change) map[string]int64 {
	published := map[string]int64{}
	for i := range changes {
		ch := &changes[i]
		if ch.Table != tables.Outbox {
			continue
		}
		if id := ch.New[tables.OutboxEvent]; ch.New[tables.OutboxPublished] != "" && published[id] == 0 {
			published[id] = ch.At
		}
	}
	return published
}

// cancelInKafka returns by when Kafka had acknowledged a cancellation of the email, or math.MaxInt64. A record's
// own timestamp does not show that, because its producer sets it before it sends the record.
func (events *eventPath) cancelInKafka(m *Mail) int64 {
	by := int64(math.MaxInt64)
	for _, o := range m.Ops {
		if o.Name == "cancel" && o.Outcome == evidence.OpOK && o.Terms.Way == evidence.ByKafka {
			by = min(by, o.Return)
		}
	}
	for _, rec := range m.cancelRecords() {
		if at, marked := events.published[rec.EventID]; marked {
			by = min(by, at)
		}
	}
	return by
}

// cancelHeldUp returns for how long in [from, to] the evidence lets the email's cancellation be held up.
func (events *eventPath) cancelHeldUp(m *Mail, from, to int64) time.Duration {
	inOutbox := spans{{from: from, to: events.cancelInKafka(m)}}
	obstacles := union(slices.Concat(events.relayDown.intersect(inOutbox), events.blocked))
	return obstacles.within(from, to) + events.behindBacklog(m, from)
}

// behindBacklog returns how long the email's cancellation may wait for the events ahead of it. If the email's own
// event has passed them, then the cancellation must follow it.
func (events *eventPath) behindBacklog(m *Mail, acknowledged int64) time.Duration {
	produced := int64(math.MaxInt64)
	for _, rec := range m.cancelRecords() {
		produced = min(produced, max(rec.At, acknowledged))
	}
	if produced == math.MaxInt64 {
		return 0
	}
	ahead := events.backlog.at(produced)
	if events.passedBacklog(m) && fitsReadAhead(ahead) {
		return 0
	}
	return timeToStore(len(ahead))
}

// releaseDelay is how long after its send_after the message may wait for Kafka, and then for a backlog of events.
func (events *eventPath) releaseDelay(m *Mail) time.Duration {
	if events.config.Params[evidence.ParamAwaitsEvents] == "" || m.terms.Urgent || m.Campaign != "" {
		return 0
	}
	due := events.clock.monotonic(m.SendAfter)
	reading := due
	for _, held := range events.awaitingKafka {
		if held.from <= due && due < held.to {
			reading = held.to
		}
	}
	return time.Duration(reading-due) + timeToStore(len(events.backlog.at(reading)))
}

// passedBacklog reports an email whose row was stored before those of more than one batch of the events that
// precede it in its partition. Within one batch, rows are stored in any order.
func (events *eventPath) passedBacklog(m *Mail) bool {
	own := m.firstRecord()
	if own == nil || m.direct() || len(m.Transitions) == 0 { // a request may also have come by HTTP
		return false
	}
	passed := 0
	for i := range events.topic {
		rec := &events.topic[i]
		if rec.Partition == own.Partition && rec.Offset < own.Offset && events.storedAfter(rec, m.Transitions[0].Order) {
			passed++
		}
	}
	return passed > events.config.pollRecords()
}

// storedAfter reports a record whose effect on its email's row was committed after this commit.
func (events *eventPath) storedAfter(rec *evidence.TopicRecord, order int64) bool {
	m := events.mails.ByKey[rec.Key]
	if m == nil {
		return false
	}
	effect := slices.IndexFunc(m.Transitions, func(tr Transition) bool {
		return !cancelRecord(rec) || isTrue(tr.New[events.columns.CancelAsked]) || tr.To == stCancelled
	})
	return effect >= 0 && m.Transitions[effect].Order > order
}
