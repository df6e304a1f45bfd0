package resendapi

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

// Delivery is one attempt to deliver one event to one webhook.
type Delivery struct {
	ID      string    `json:"id"` // svix-id, the same on each attempt
	Webhook string    `json:"webhook"`
	URL     string    `json:"url"`
	Event   string    `json:"event"`
	EmailID string    `json:"email_id"`
	Key     string    `json:"key,omitempty"`
	Attempt int       `json:"attempt"`
	At      time.Time `json:"at"`               // on the movable clock
	Status  int       `json:"status,omitempty"` // of the reply; 0 for none
	Error   string    `json:"error,omitempty"`
	Fault   string    `json:"fault,omitempty"`
	// Next is when it is tried again, on the movable clock; nil when it was
	// delivered or given up.
	Next *time.Time `json:"next,omitempty"`
}

// signingPrefix begins each signing secret of a webhook.
const signingPrefix = "whsec_"

// Deliveries lists the latest attempts to deliver webhooks (10,000 at least),
// oldest first.
func (s *Server) Deliveries() []Delivery {
	log, _ := s.hooks.sender.Attempts()
	return log
}

func (k *hooks) note(h *webhook, m *message, d Delivery) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.record(h, m, d)
}

// record is note for callers that hold the lock.
func (k *hooks) record(h *webhook, m *message, d Delivery) {
	d.ID = m.id
	d.Webhook = h.id
	d.Event = m.event
	d.EmailID = m.email.id
	d.Key = m.email.key
	d.Attempt = m.attempt
	d.Fault = m.fault
	d.URL, d.At = h.endpoint, k.s.wall()
	k.sender.Record(h.queue.ctx, d)
}

// message is one event on its way to one webhook.
type message struct {
	id       string
	event    string
	email    *eventSource
	to       *recipient
	happened time.Duration // on the movable clock
	due      time.Duration // of the next attempt, on the same clock
	order    int64         // of entering the queue
	attempt  int

	asked     bool // the rules have been asked for this attempt
	faults    []Action
	fault     string
	overtaken bool // waits until another one is delivered
}

// of reports whether cancelling or rescheduling the email affects the message.
func (m *message) of(email string) bool { return m.email.id == email && m.event != "email.scheduled" }

// deliveryQueue delivers the messages of one webhook by their time, one after
// another.
type deliveryQueue struct {
	k    *hooks
	hook *webhook
	ctx  context.Context
	stop context.CancelFunc
	done chan struct{}
	kick chan struct{}

	reordered bool // a message waits to be overtaken

	mu      sync.Mutex
	order   int64
	waiting []*message // sorted
}

func newDeliveryQueue(k *hooks, h *webhook) *deliveryQueue {
	ctx, stop := context.WithCancel(context.Background())
	q := &deliveryQueue{k: k, hook: h, ctx: ctx, stop: stop, done: make(chan struct{}), kick: make(chan struct{}, 1)}
	go q.run()
	return q
}

func byTime(a, b *message) int {
	return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.order, b.order))
}

// queueMax bounds the events that wait for one webhook, because a receiver may never answer.
const queueMax = httpcore.MaxWaiting

// push queues a message; false when it is a new one and too many wait.
func (q *deliveryQueue) push(m *message) bool {
	q.mu.Lock()
	if len(q.waiting) >= queueMax && m.attempt == 0 && !m.asked {
		q.mu.Unlock()
		return false
	}
	if m.order == 0 {
		q.order++
		m.order = q.order
	}
	i, _ := slices.BinarySearchFunc(q.waiting, m, byTime)
	q.waiting = slices.Insert(q.waiting, i, m)
	q.mu.Unlock()
	q.wake()
	return true
}

// change runs f on each waiting message; those for which it returns false are
// forgotten.
func (q *deliveryQueue) change(f func(*message) bool) {
	q.mu.Lock()
	q.waiting = slices.DeleteFunc(q.waiting, func(m *message) bool { return !f(m) })
	slices.SortFunc(q.waiting, byTime)
	q.mu.Unlock()
	q.wake()
}

func (q *deliveryQueue) wake() {
	select {
	case q.kick <- struct{}{}:
	default:
	}
}

func (q *deliveryQueue) close() {
	q.stop()
	<-q.done
}

func (q *deliveryQueue) run() {
	defer close(q.done)
	for q.ctx.Err() == nil {
		if m, due := q.next(); m != nil {
			q.deliver(m)
		} else {
			q.k.sender.WaitUntil(q.ctx, due, q.kick)
		}
	}
}

// next takes the message that is due, or says when the next one is.
func (q *deliveryQueue) next() (*message, time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		return nil, math.MaxInt64
	}
	m := q.waiting[0]
	if m.due > q.k.s.engine.Now() {
		return nil, m.due
	}
	q.waiting[0], q.waiting = nil, q.waiting[1:]
	return m, 0
}

// deliver makes one attempt, as far as rules let it.
func (q *deliveryQueue) deliver(m *message) {
	q.k.mu.Lock()
	url, on := q.hook.endpoint, q.hook.wants(m.event)
	q.k.mu.Unlock()
	if !on || (!m.asked && !q.ask(m)) {
		return
	}
	m.asked = false
	m.attempt++
	times := 1
	shift, forge := time.Duration(0), false
	for _, a := range m.faults {
		switch a.Kind {
		case script.Duplicate:
			times = 2
		case BadSignature:
			forge = true
		case StaleTimestamp:
			shift = a.For.Or(10 * time.Minute)
		}
	}
	m.faults, m.overtaken = nil, false
	for range times {
		q.post(url, m, shift, forge)
	}
	if !q.reordered {
		return
	}
	q.reordered = false
	now := q.k.s.engine.Now()
	q.change(func(m *message) bool {
		if m.overtaken {
			m.due = now
		}
		return true
	})
}

// ask asks the rules about the next attempt; false when it is not made now.
func (q *deliveryQueue) ask(m *message) bool {
	s := q.k.s
	m.fault = ""
	to := bare(m.to.address)
	if s.engine.QuietFor(to) {
		return true
	}
	subject := "webhook:" + m.id
	now := s.engine.Now() // before the rule counts: whoever sees the count may move the clock past the delay
	faults := s.engine.Decide(script.Event{
		Stage: StageWebhook, Transport: "resend", Sender: bare(m.email.from), Recipients: []string{to}, Key: m.email.key,
		Subject: subject, Nth: s.engine.CountAttempt(subject),
		Header: func(name string) []string {
			if strings.EqualFold(name, ":type") {
				return []string{m.event}
			}
			return nil
		},
	})
	for _, st := range faults {
		a := st.Action
		m.fault = strings.TrimPrefix(m.fault+","+a.Name(), ",")
		switch a.Kind {
		case script.Drop:
			m.attempt++
			q.k.note(q.hook, m, Delivery{Error: "lost by script"})
			return false
		case script.Delay:
			m.due, m.asked = now+a.For.D(), true
		case script.Reorder:
			m.due, m.asked, m.overtaken = now+a.For.Or(30*time.Second), true, true
			q.reordered = true
		default:
			m.faults = append(m.faults, a)
		}
	}
	if m.asked {
		q.push(m)
	}
	return !m.asked
}

// post makes one attempt and plans the next if it fails.
func (q *deliveryQueue) post(url string, m *message, shift time.Duration, forge bool) {
	s := q.k.s
	body := q.k.payload(m)
	// The SDKs compare the timestamp with the receiver's clock, which has not moved with the fake's.
	at := strconv.FormatInt(time.Now().Add(-shift).Unix(), 10)
	secret := q.hook.secret
	if forge {
		secret = signingPrefix + "Zm9yZ2Vk"
	}
	status, err := q.k.sender.Post(q.ctx, url, body, map[string]string{
		"Content-Type": "application/json", "User-Agent": "Svix-Webhooks/1.0 (fake)",
		"svix-id": m.id, "svix-timestamp": at, "svix-signature": sign(secret, m.id, at, body),
	})
	d := Delivery{Status: status}
	if err != nil {
		d.Error = err.Error()
	}
	if wait, ok := httpcore.RetryAfter(m.attempt, status, err); ok {
		next := s.wall().Add(wait)
		d.Next = &next
		again := *m
		again.due, again.order = s.engine.Now()+wait, 0
		q.push(&again)
	}
	q.k.note(q.hook, m, d)
}

// sign makes a Svix signature: HMAC-SHA256 with the decoded secret over id,
// time and body.
func sign(secret, id, at string, body []byte) string {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, signingPrefix))
	if err != nil {
		key = []byte(secret)
	}
	h := hmac.New(sha256.New, key)
	_, _ = h.Write([]byte(id + "." + at + "."))
	_, _ = h.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
}
