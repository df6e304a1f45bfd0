package verify_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// A small language for histories. A world is a run on a clock that only moves
// when a test advances it; an email in it lives by calling the steps of its life, and
// each step leaves the evidence that a real one would leave. Steps follow the
// system's rules; what breaks them is written by editing the evidence.

const (
	simStart = int64(1_000_000_000_000)
	simLease = 4 * time.Second
	simStale = 10 * time.Minute
)

var (
	simDelays = []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, 800 * time.Millisecond}
	simWall   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
)

type world struct {
	now      int64
	meta     evidence.Meta
	records  []evidence.Record
	final    evidence.Final
	mails    []*mail
	orders   map[string]int64 // of the changes of each database
	attempts int64
}

type mail struct {
	w       *world
	booking string
	key     string
	row     map[string]string // nil: none
	outbox  *evidence.OutboxLeft
	topic   int // records of its event; the harness made all but the first
	// published is when the first was made.
	published time.Time
	letters   int
	alerts    []string
	client    string // who holds it
	lastTry   *evidence.Attempt
	bodyHash  string
	// recipient is set where it is another than the usual one.
	recipient string
	campaign  string // that asked for it; its emails have no booking
	// cancelAsked: the customer's cancel was acknowledged.
	cancelAsked bool
}

func (m *mail) address() string {
	if m.recipient != "" {
		return m.recipient
	}
	return m.booking + "@customers.test"
}

// subject names what the email is about: its booking, or the reader.
func (m *mail) subject() string {
	if m.campaign != "" {
		return m.address()
	}
	return m.booking
}

func newWorld(policy, server string) *world {
	return &world{now: simStart, orders: map[string]int64{}, meta: evidence.Meta{
		Scenario: "golden", Policy: policy, Server: server, MaxAttempts: 3, RetryDelays: simDelays, Lease: simLease,
		Wall: simWall, Minimums: evidence.Minimums{Confirmed: 1, Undelivered: 1000},
		Params: map[string]string{evidence.ParamStaleAfter: simStale.String(), evidence.ParamSubject: "booking", evidence.ParamMeasuresStalls: "true"},
	}}
}

// ofEarlierRelease makes the world that of a saved run which has no stalls among its readings.
func (w *world) ofEarlierRelease() *world {
	delete(w.meta.Params, evidence.ParamMeasuresStalls)
	return w
}

func (w *world) wall() time.Time { return simWall.Add(time.Duration(w.now - simStart)) }

func (w *world) pass(d time.Duration) *world { w.now += int64(d); return w }

func (w *world) step() { w.pass(time.Millisecond) }

func (w *world) add(r evidence.Record) { w.records = append(w.records, r) }

func (w *world) phase(name string) {
	w.step()
	w.add(evidence.Record{T: w.now, Kind: evidence.KindPhase, Phase: &evidence.Phase{Name: name, Wall: w.wall()}})
}

func (w *world) process(name, event string) {
	w.step()
	w.add(evidence.Record{T: w.now, Kind: evidence.KindProcess, Process: &evidence.Process{Name: name, PID: 42, Event: event, Wall: w.wall()}})
}

// fault records one that struck from d ago until now.
func (w *world) fault(name, target string, d time.Duration) *evidence.Fault {
	f := &evidence.Fault{
		Name: name, Target: target, Start: w.now - int64(d), End: w.now,
		Outcome: evidence.Installed, Witness: "the mail server saw it", Count: 1,
	}
	w.add(evidence.Record{T: w.now, Kind: evidence.KindFault, Fault: f})
	return f
}

func (w *world) mail(booking string) *mail {
	m := &mail{w: w, booking: booking, key: "ticket:" + booking, client: "notifyd-1.w1", bodyHash: "sha-" + booking}
	w.mails = append(w.mails, m)
	return m
}

func (m *mail) op(name string, outcome evidence.OpOutcome) *evidence.Op {
	w := m.w
	w.step()
	o := &evidence.Op{
		Client: "client of " + m.booking, Name: name, Booking: m.booking, Key: m.key, Recipient: m.address(),
		Intended: w.now, Call: w.now, Return: w.now + int64(500*time.Microsecond), Outcome: outcome,
	}
	w.add(evidence.Record{T: o.Return, Kind: evidence.KindOp, Op: o})
	if name == "cancel" && outcome == evidence.OpOK {
		m.cancelAsked = true
		w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
			Database: "booking", Table: "public.bookings", Op: "UPDATE", XID: 1, Order: w.next("booking"), CommitAt: w.wall(),
			New: map[string]string{"id": m.booking, "status": "CANCELLED"},
		}})
	}
	w.step()
	return o
}

// change moves the row and logs it.
func (m *mail) change(set map[string]string) {
	w := m.w
	w.step()
	order := w.next("notify")
	c := &evidence.Change{Database: "notify", Table: "public.notifications", XID: uint64(order), Order: order, CommitAt: w.wall(), Op: "UPDATE", Old: maps.Clone(m.row)}
	if m.row == nil {
		c.Op = "INSERT"
		m.row = map[string]string{"id": "id-" + m.booking, "dedupe_key": m.key, "booking_id": m.booking, "attempts": "0", "token": "0", "unsettled": "0", "attempt_limit": "3", "cancel_requested": "false"}
	}
	if set["status"] == "SENT" {
		m.row["sent_at"] = m.pg(0)
	}
	for col, v := range set {
		if v == "" {
			delete(m.row, col)
			continue
		}
		m.row[col] = v
	}
	c.New = maps.Clone(m.row)
	w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: c})
}

// next is the place of the next change in the commit order of a database.
func (w *world) next(database string) int64 {
	w.orders[database]++
	return w.orders[database]
}

func (m *mail) num(col string, plus int) string {
	n, err := strconv.Atoi(m.row[col])
	if err != nil {
		panic(err)
	}
	return strconv.Itoa(n + plus)
}

func (m *mail) pg(d time.Duration) string {
	return m.w.wall().Add(d).Format("2006-01-02 15:04:05.999999-07")
}

// confirmed books, relays and leaves a row that waits.
func (m *mail) confirmed() *mail {
	m.op("confirm", evidence.OpOK)
	return m.relayed().arrives()
}

// relayed commits the booking with its outbox row and puts it in the topic.
func (m *mail) relayed() *mail {
	w := m.w
	xid := uint64(1_000_000 + w.orders["booking"])
	for _, table := range []string{"public.bookings", "public.outbox"} {
		w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
			Database: "booking", Table: table, Op: "INSERT", XID: xid, Order: w.next("booking"), CommitAt: w.wall(),
			New: map[string]string{"id": m.booking, "status": "CONFIRMED"},
		}})
	}
	m.outbox = &evidence.OutboxLeft{EventID: "event-" + m.booking, Key: m.key, Booking: m.booking, Published: true}
	m.topic, m.published = 1, w.wall()
	return m
}

func (m *mail) arrives() *mail { m.change(map[string]string{"status": "PENDING"}); return m }

func (m *mail) claimed(client string) *mail {
	m.client = client
	m.change(map[string]string{
		"status": "SENDING", "attempts": m.num("attempts", 1), "token": m.num("token", 1), "unsettled": m.num("unsettled", 1),
		"locked_until": m.pg(simLease), "next_attempt_at": "",
	})
	return m
}

// try is an attempt as the server saw it: by default the email is stored and a
// 250 answered.
func (m *mail) try(how ...func(*evidence.Attempt)) *mail {
	w := m.w
	w.attempts++
	w.step()
	a := &evidence.Attempt{
		ID: w.attempts, Transport: "smtp", Session: w.attempts, Client: m.client, Key: m.key, MessageID: "<" + m.booking + "@mailproof.test>",
		Recipient: m.address(), From: w.now, Stage: "replied", BodyHash: m.bodyHash,
		Subject: "Your ticket for Final of " + m.subject() + " is confirmed",
	}
	w.step()
	a.DotAt, a.Stored, a.ReplyWritten, a.Reply = w.now, true, true, "250 2.0.0 Ok: queued as "+m.booking
	w.step()
	a.To = w.now
	for _, h := range how {
		h(a)
	}
	m.lastTry = a
	w.add(evidence.Record{T: a.To, Kind: evidence.KindAttempt, Attempt: a})
	return m
}

// lost250 keeps the email and drops the answer.
func lost250(a *evidence.Attempt) {
	a.Stage, a.ReplyWritten, a.Reply, a.Fault = "stored", false, "", "stored:drop"
}

// slowly accepts the email two seconds after its dot, when its sender has hung up.
func slowly(a *evidence.Attempt) {
	a.To, a.PeerGone, a.Fault = a.DotAt+int64(2*time.Second), true, "dot:delay"
}

// hungUp writes the 250 and closes the connection.
func hungUp(a *evidence.Attempt) { a.Fault = "replied:drop" }

// lostBeforeStored reads the dot, keeps nothing and drops the session.
func lostBeforeStored(a *evidence.Attempt) {
	a.Stage, a.Stored, a.ReplyWritten, a.Reply, a.Fault, a.ClosedWithoutStoring = "dot", false, false, "", "dot:drop", true
}

// brokenOff is an attempt that its sender ends before the final dot.
func brokenOff(a *evidence.Attempt) {
	a.Stage, a.DotAt, a.Stored, a.ReplyWritten, a.Reply, a.PeerGone, a.ClosedWithoutStoring = "body", 0, false, false, "", true, true
}

// refuse answers at RCPT, before the server has seen a header.
func refuse(reply string) func(*evidence.Attempt) {
	return func(a *evidence.Attempt) {
		a.Stage, a.Stored, a.DotAt, a.Reply, a.ClosedWithoutStoring = "rcpt", false, 0, reply, true
		a.Key, a.MessageID, a.BodyHash = "", "", ""
	}
}

// nameless is an attempt that ended before RCPT.
func nameless(a *evidence.Attempt) { a.Stage, a.Recipient = "mail", "" }

// refuseAfterDot answers the dot with a refusal.
func refuseAfterDot(reply string) func(*evidence.Attempt) {
	return func(a *evidence.Attempt) {
		a.Stored, a.Reply, a.ClosedWithoutStoring = false, reply, true
	}
}

// overHTTP is an attempt at an API, which gave the email an id if it kept it.
func overHTTP(a *evidence.Attempt) {
	a.Transport = "resend"
	if !a.Stored && !a.Deduplicated {
		a.MessageID = ""
	}
}

// throttle is the answer of an API that answers 429.
func throttle(wait time.Duration) func(*evidence.Attempt) {
	return func(a *evidence.Attempt) {
		a.Stored, a.Reply, a.RetryAfter, a.ClosedWithoutStoring = false, "429 rate_limit_exceeded", wait, true
		overHTTP(a)
	}
}

// known is the answer of a server that has the key already.
func known(a *evidence.Attempt) { a.Stored, a.Deduplicated = false, true }

// postponed is a claim that leads to no attempt, while the mail server stalls the emails of
// a recipient.
func (m *mail) postponed(of string) *mail {
	m.w.step()
	m.w.fault("one-domain-stalls", "smtp server", time.Millisecond).Delays = []string{of}
	const wait = 3 * time.Second // longer than its own delay: the server decides
	return m.claimed("notifyd-1.w1").spared(wait).after(wait + 5*time.Millisecond)
}

func (m *mail) after(d time.Duration) *mail {
	m.w.pass(d)
	return m
}

// cannotConnect is a moment in which the mail server refuses every connection.
func (m *mail) cannotConnect() *mail {
	const moment = 2 * time.Millisecond
	from := m.w.now
	m.w.pass(moment)
	m.w.fault("mail-server-down", "smtp server", moment).Refused = []evidence.Span{{From: from, To: m.w.now}}
	return m
}

func (m *mail) settled(status string, set map[string]string) *mail {
	all := map[string]string{"status": status, "locked_until": ""}
	maps.Copy(all, set)
	m.change(all)
	return m
}

// expired ends an email that waited beyond its time.
func (m *mail) expired() *mail {
	return m.settled("EXPIRED", map[string]string{"expires_at": m.pg(-time.Millisecond)})
}

// tooOld is an event that asked for an email when it was too old for one.
func (m *mail) tooOld() *mail {
	m.op("confirm", evidence.OpOK)
	m.relayed().w.pass(simStale)
	m.change(map[string]string{"status": "EXPIRED"})
	return m
}

func (m *mail) sent() *mail { return m.settled("SENT", nil) }

func (m *mail) delay() time.Duration {
	n, _ := strconv.Atoi(m.row["attempts"])
	return simDelays[min(n, len(simDelays))-1]
}

// spared settles an attempt that was throttled: it costs none of the email's.
func (m *mail) spared(wait time.Duration) *mail {
	return m.settled("FAILED", map[string]string{
		"unsettled": m.num("unsettled", -1), "attempts": m.num("attempts", -1), "next_attempt_at": m.pg(wait + 2*time.Millisecond),
	})
}

// failed waits after a refusal; unclear after an answer that got lost. Both
// pass the delay.
func (m *mail) failed() *mail {
	d := m.delay()
	m.settled("FAILED", map[string]string{"unsettled": m.num("unsettled", -1), "next_attempt_at": m.pg(d + 2*time.Millisecond)})
	m.w.pass(d + 5*time.Millisecond)
	return m
}

func (m *mail) unclear() *mail {
	d := m.delay()
	m.settled("FAILED", map[string]string{"next_attempt_at": m.pg(d + 2*time.Millisecond)})
	m.w.pass(d + 5*time.Millisecond)
	return m
}

func (m *mail) dead() *mail {
	m.settled("DEAD", map[string]string{"unsettled": m.num("unsettled", -1)})
	m.letters, m.alerts = 1, append(m.alerts, "mail-dead")
	return m
}

func (m *mail) unknown() *mail {
	m.settled("UNKNOWN", nil)
	m.alerts = append(m.alerts, "mail-unknown")
	return m
}

func (m *mail) cancelled() *mail {
	m.op("cancel", evidence.OpOK)
	m.change(map[string]string{"status": "CANCELLED", "cancel_requested": "true", "next_attempt_at": ""})
	return m
}

func (m *mail) delivered() *mail { return m.confirmed().claimed("notifyd-1.w1").try().sent() }

// rest ends the run: everything that was left is read.
func (w *world) rest() *world {
	w.phase("evaluate")
	w.pass(20 * time.Millisecond)
	f := &w.final
	f.Wall, f.Reported = w.wall(), map[string]string{}
	f.Logs = []evidence.Log{{Process: "notifyd-1", Lines: 10}}
	for _, m := range w.mails {
		m.leave(f)
	}
	f.Queues = []evidence.QueueState{
		{Name: "q.notify.ticket", Type: "quorum", Leader: "rabbit-1", Members: 3},
		{Name: "q.notify.retry.200ms", Type: "quorum", Leader: "rabbit-1", Members: 3},
		{Name: "q.notify.dlq", Type: "quorum", Leader: "rabbit-1", Members: 3, Messages: len(f.DLQ), Ready: len(f.DLQ)},
	}
	f.Counters = map[string]float64{`sweeper_rescues_total{cause="lease"}`: 0}
	for _, r := range w.records {
		if c := r.Change; c != nil && c.Table == "public.notifications" && c.New["status"] == "SENDING" && c.New["token"] != c.Old["token"] {
			f.Counters[`claims_total{answer="won"}`]++
		}
	}
	return w
}

// reported is the reported status at the end.
func (m *mail) reported() string {
	switch m.row["status"] {
	case "SENT":
		if m.cancelAsked {
			return "too-late"
		}
		return "sent"
	case "CANCELLED":
		return "cancelled"
	case "DEAD", "EXPIRED":
		return "failed"
	default:
		return "pending"
	}
}

func (m *mail) leave(f *evidence.Final) {
	if m.row != nil {
		attempts, _ := strconv.Atoi(m.row["attempts"])
		row := evidence.MailState{
			Key: m.key, Booking: m.booking, Recipient: m.address(),
			State: strings.ToLower(m.row["status"]), Attempts: attempts,
		}
		if row.State == "sent" {
			row.ProviderID = m.booking
		}
		f.Rows = append(f.Rows, row)
		if m.campaign == "" {
			f.Reported[m.key] = m.reported()
		}
	}
	if m.outbox != nil {
		f.Outbox = append(f.Outbox, *m.outbox)
	}
	for i := range m.topic {
		rec := evidence.TopicRecord{Offset: int64(len(f.Topic)), EventID: m.outbox.EventID, Key: m.key, Booking: m.booking, Time: m.published}
		if i > 0 {
			rec.Producer = "duplicate-records"
		}
		f.Topic = append(f.Topic, rec)
	}
	for range m.letters {
		f.DLQ = append(f.DLQ, evidence.DeadLetter{Key: m.key, Reason: "used up"})
	}
	for _, kind := range m.alerts {
		key := m.key
		if kind == "event-parked" {
			key = fmt.Sprintf("booking.events/0/%d", len(f.Topic)-1)
		}
		f.Alerts = append(f.Alerts, evidence.Alert{Kind: kind, Key: key})
	}
}

// all are the run's records, the meta first and the final state last.
func (w *world) all() []evidence.Record {
	meta, final := w.meta, w.final
	records := []evidence.Record{{T: simStart - 1, Kind: evidence.KindMeta, Meta: &meta}}
	records = append(records, w.records...)
	return append(records, evidence.Record{T: w.now, Kind: evidence.KindFinal, Final: &final})
}

func (w *world) history() *evidence.History { return evidence.FromRecords(w.all()) }

func (w *world) evaluate() verify.Result { return evaluateHistory(w.history()) }

func evaluateHistory(h *evidence.History) verify.Result {
	return verify.Evaluate(verify.NewEvidence(h, verify.ColumnsOf(h)), nil)
}

// campaign hands over a campaign of one email for each name.
func (w *world) campaign(id string, outcome evidence.OpOutcome, names ...string) []*mail {
	mails := make([]*mail, len(names))
	for i, name := range names {
		mails[i] = w.mail(name)
		mails[i].key, mails[i].campaign = "campaign:"+id+":"+name, id
	}
	w.handOver(id, outcome, mails...)
	return mails
}

// handOver is one call for the campaign's emails; it may be repeated.
func (w *world) handOver(id string, outcome evidence.OpOutcome, mails ...*mail) {
	c := &evidence.Campaign{ID: id}
	for _, m := range mails {
		c.Recipients, c.Keys = append(c.Recipients, m.address()), append(c.Keys, m.key)
	}
	w.campaignOp("campaign", outcome, c)
}

func (w *world) stop(id string, outcome evidence.OpOutcome) {
	w.campaignOp("stop", outcome, &evidence.Campaign{ID: id})
}

func (w *world) campaignOp(name string, outcome evidence.OpOutcome, c *evidence.Campaign) {
	w.step()
	o := &evidence.Op{Name: name, Key: "campaign:" + c.ID, Intended: w.now, Call: w.now, Return: w.now + int64(500*time.Microsecond), Outcome: outcome, Campaign: c}
	w.add(evidence.Record{T: o.Return, Kind: evidence.KindOp, Op: o})
	w.step()
}

// campaignLives are what may become of one email of a campaign that was accepted.
// Policy at-most-once is theirs, whatever that of the tickets.
func campaignLives() map[string]func(m *mail) {
	return map[string]func(m *mail){
		"delivered": func(m *mail) { m.arrives().claimed("notifyd-1.marketing-1").try().sent() },
		"refused, then delivered": func(m *mail) {
			m.arrives().claimed("notifyd-1.marketing-1").try(refuse("451 4.7.1 later")).failed().claimed("notifyd-1.marketing-2").try().sent()
		},
		"permanent error": func(m *mail) {
			m.arrives().claimed("notifyd-1.marketing-1").try(refuse("550 5.1.1 no such user")).dead()
		},
		"answer lost, held":         func(m *mail) { m.arrives().claimed("notifyd-1.marketing-1").try(lost250).unknown() },
		"throttled, then delivered": func(m *mail) { throttledOften(m.arrives(), "notifyd-1.marketing-1") },
		"sent before its time was over": func(m *mail) {
			m.change(map[string]string{"status": "PENDING", "expires_at": m.pg(time.Minute)})
			m.claimed("notifyd-1.marketing-1").try().sent()
		},
		"expired, one alert for all": func(m *mail) {
			m.change(map[string]string{"status": "PENDING", "expires_at": m.pg(-2 * time.Second)}) // handed over too late
			m.settled("EXPIRED", nil)
			alert := evidence.Alert{Kind: "mail-expired", Key: "campaign:" + m.campaign}
			if !slices.Contains(m.w.final.Alerts, alert) {
				m.w.final.Alerts = append(m.w.final.Alerts, alert)
			}
		},
		"stopped before the claim": func(m *mail) {
			m.arrives().w.stop(m.campaign, evidence.OpOK)
			m.settled("CANCELLED", nil)
		},
		"stopped while it was sent": func(m *mail) {
			m.arrives().claimed("notifyd-1.marketing-1").w.stop(m.campaign, evidence.OpOK)
			m.try().sent()
		},
		"handed over twice": func(m *mail) {
			m.arrives().w.handOver(m.campaign, evidence.OpOK, m)
			m.claimed("notifyd-1.marketing-1").try().sent()
		},
	}
}

// throttledOften is told to come again more often than an email has tries, comes
// when it was told to, and is delivered.
func throttledOften(m *mail, client string) {
	const wait = 2 * time.Second
	for range 5 {
		m.claimed(client).try(throttle(wait)).spared(wait).w.pass(wait)
	}
	m.claimed(client).try(overHTTP).sent()
}

// lives are the well-behaved lives that an email may have under a policy and a
// server. Each starts with a client's operation and ends idle.
func lives(policy, server string) map[string]func(m *mail) {
	all := map[string]func(m *mail){
		"delivered": func(m *mail) { m.delivered() },
		"refused, and the server stamps the end of the attempt late": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 4.7.1 later"))
			first := m.lastTry
			m.failed()
			first.To += int64(m.delay() / 2) // long after the reply was read and the row settled
			m.claimed("notifyd-1.w2").try().sent()
		},
		"refused, then delivered": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 4.7.1 later")).failed().claimed("notifyd-1.w2").try().sent()
		},
		"refused after the dot, then delivered": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuseAfterDot("451 4.3.0 later")).failed().claimed("notifyd-1.w2").try().sent()
		},
		"connection refused more often than an email has attempts, then delivered": func(m *mail) {
			m.confirmed()
			for range 5 {
				m.claimed("notifyd-1.w1").cannotConnect().spared(simDelays[0]).after(simDelays[0] + 5*time.Millisecond)
			}
			m.claimed("notifyd-1.w1").try().sent()
		},
		"postponed while the server holds another email to its domain": func(m *mail) {
			held := func(a *evidence.Attempt) {
				lost250(a)
				a.Fault, a.To = "stored:hang", a.From+int64(2*time.Second)
			}
			other := m.w.mail(m.booking + "-other").confirmed().claimed("notifyd-1.w2").try(held)
			m.w.pass(1500 * time.Millisecond)
			m.confirmed().claimed("notifyd-1.w1").spared(time.Second)
			m.w.pass(time.Second)
			other.sent()
			m.claimed("notifyd-1.w1").try().sent()
		},
		"postponed while the server is slow for its domain": func(m *mail) { m.confirmed().postponed(m.address()).claimed("notifyd-1.w1").try().sent() },
		"sender rejected, then delivered": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("530 5.7.0 authentication required"), nameless).spared(simDelays[0]).w.pass(simDelays[0] + 5*time.Millisecond)
			m.claimed("notifyd-1.w1").try().sent()
		},
		"disconnected after its 250": func(m *mail) { m.confirmed().claimed("notifyd-1.w1").try(hungUp).sent() },
		"throttled, then delivered":  func(m *mail) { throttledOften(m.confirmed(), "notifyd-1.w1") },
		"throttled, while the client had claimed another": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1")
			other := m.w.mail(m.booking + "-other").confirmed().claimed("notifyd-1.w1")
			m.try(throttle(2 * time.Second)).spared(2 * time.Second)
			other.try().sent() // it was claimed before anybody could know
			m.w.pass(2 * time.Second)
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		},
		"an API that is unavailable or rejects the client, which costs no attempt": func(m *mail) {
			const wait = 100 * time.Millisecond // shorter than each delay
			m.confirmed()
			for _, reply := range []string{"503 service_unavailable", "401 missing_api_key", "403 invalid_api_key"} {
				m.claimed("notifyd-1.w1").try(throttle(wait), func(a *evidence.Attempt) { a.Reply = reply }).spared(wait).w.pass(wait)
			}
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		},
		"throttled, then cancelled": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.try(throttle(time.Minute)).settled("CANCELLED", map[string]string{"unsettled": "0", "attempts": "0"}).w.pass(time.Minute)
		},
		"tries used up": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 4.7.1 later")).failed()
			m.claimed("notifyd-1.w1").try(refuse("451 4.7.1 later")).failed().claimed("notifyd-1.w1").try(refuse("451 4.7.1 later")).dead()
		},
		"permanent error": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).dead()
		},
		"no address": func(m *mail) {
			m.recipient = m.booking + "@@customers.test"
			m.confirmed().claimed("notifyd-1.w1").dead()
		},
		"dead, replayed, delivered": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).dead()
			m.op("replay", evidence.OpOK)
			m.change(map[string]string{"status": "PENDING", "attempt_limit": "4"})
			m.letters = 0
			m.claimed("notifyd-1.w1").try().sent()
		},
		"cancelled before the claim": func(m *mail) { m.confirmed().cancelled() },
		"cancelled while it was sent, then refused": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.try(refuse("451 4.7.1 later")).settled("CANCELLED", map[string]string{"unsettled": "0"})
		},
		"cancelled while it was sent, then accepted": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.try().sent()
		},
		"dead, then cancelled": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).dead().cancelled() // its dead letter stays: a message is a pointer
		},
		"cancelled too late": func(m *mail) { m.delivered().op("cancel", evidence.OpOK) },
		"cancelled before it came": func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed().cancelled()
		},
		"event read five times": func(m *mail) { m.delivered().topic = 5 },
		"unknown to the client, happened": func(m *mail) {
			m.op("confirm", evidence.OpUnknown)
			m.relayed().arrives().claimed("notifyd-1.w1").try().sent()
		},
		"unknown to the client, did not happen": func(m *mail) { m.op("confirm", evidence.OpUnknown) },
		"failed":                                func(m *mail) { m.op("confirm", evidence.OpFail) },
		"expired":                               func(m *mail) { m.confirmed().expired().alerts = []string{"expired"} },
		"its event came too late":               func(m *mail) { m.tooOld().alerts = []string{"stale"} },
		"dead in the outbox": func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed()
			m.topic, m.outbox.Published, m.outbox.Dead, m.outbox.Bytes, m.alerts = 0, false, true, 2<<20, []string{"dead_outbox"}
		},
		"parked": func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed().alerts = []string{"event-parked"}
			m.w.fault("spoil-records", "topic booking.events", time.Second).Keys = []string{m.key}
		},
		"thrown away by the server": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Stored, a.Breach = false, true }).sent()
		},
	}
	if policy == "at-most-once" {
		maps.Copy(all, map[string]func(m *mail){
			"answer lost, held": func(m *mail) { m.confirmed().claimed("notifyd-1.w1").try(lost250).unknown() },
			"answer lost, found": func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1").try(lost250).unknown().settled("SENT", nil)
			},
			"proven absent, sent again": func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1").try(lostBeforeStored).unknown()
				m.settled("PENDING", map[string]string{"unsettled": "0"}).claimed("notifyd-1.w1").try().sent()
			},
		})
		return all
	}
	again := []func(*evidence.Attempt){}
	if server == "deduplicating" {
		again = append(again, known)
	}
	maps.Copy(all, map[string]func(m *mail){
		"answer lost, sent again": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try(again...).sent()
		},
		"answer lost, then rejected": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).unknown()
		},
		"every answer lost": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear()
			for range 2 {
				m.claimed("notifyd-1.w1").try(append(again, func(a *evidence.Attempt) { a.ReplyWritten, a.Reply, a.Fault = false, "", "stored:drop" })...)
				if m.row["attempts"] == "3" {
					m.unknown()
					return
				}
				m.unclear()
			}
		},
	})
	return all
}

// affectedLives need a fault of a process, which touches the whole run.
func affectedLives(policy, server string) map[string]func(m *mail) {
	again := []func(*evidence.Attempt){}
	if server == "deduplicating" {
		again = append(again, known)
	}
	if policy == "at-most-once" {
		return map[string]func(m *mail){
			"killed before it dialled": func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1")
				m.w.process("notifyd-1", "killed")
				m.w.pass(simLease)
				m.unknown()
			},
			"killed between dot and mark": func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1").try()
				m.w.process("notifyd-1", "killed")
				m.w.pass(simLease)
				m.unknown()
			},
		}
	}
	return map[string]func(m *mail){
		"killed between dot and mark, taken over": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try()
			m.w.process("notifyd-1", "killed")
			m.w.pass(simLease)
			m.claimed("notifyd-2.w1").try(again...).sent()
		},
		"held before it named its email, until the sender gave up": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1")
			held := evidence.Span{From: m.w.now}
			m.w.pass(2 * time.Second)
			m.failed()
			held.To = m.w.now
			m.w.fault("kill-while-held", "notifyd-1", 3*time.Second).Held = []evidence.Span{held}
			m.claimed("notifyd-2.w1").try().sent()
		},
		"killed before the dot, taken over": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse(""), func(a *evidence.Attempt) { a.ReplyWritten = false })
			m.w.process("notifyd-1", "killed")
			m.w.pass(simLease)
			m.claimed("notifyd-2.w1").try().sent()
		},
		"stopped past its lease, taken over": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try()
			m.w.process("notifyd-1", "paused")
			m.w.pass(simLease)
			m.claimed("notifyd-2.w1").try(again...).sent()
			m.w.process("notifyd-1", "resumed")
		},
		"database gone between dot and mark, taken over": func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try()
			m.w.pass(simLease)
			m.w.fault("kill-postgres", "postgres", simLease)
			m.claimed("notifyd-2.w1").try(again...).sent()
		},
	}
}

var modes = [][2]string{{"idempotent", "deduplicating"}, {"at-least-once", "deduplicating"}, {"at-least-once", "plain"}, {"at-most-once", "plain"}, {"at-most-once", "deduplicating"}}

func simName(i int) string { return fmt.Sprintf("b%04d", i) }
