package resendapi

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
)

// eventTypes are the events that a webhook can ask for. They are those of Node SDK 6.45.0.
// Only those of [email.life] happen here.
var eventTypes = []string{
	"email.sent", "email.scheduled", "email.delivered", "email.delivery_delayed", "email.complained",
	"email.bounced", "email.opened", "email.clicked", "email.received", "email.failed", "email.suppressed",
	"contact.created", "contact.updated", "contact.deleted", "contact.topics.updated",
	"domain.created", "domain.updated", "domain.deleted",
	"suppression.added", "suppression.removed",
	"topic.created", "topic.updated", "topic.deleted",
	"inbox.created", "inbox.updated", "inbox.deleted", "inbox.email.received", "inbox.email.sent",
	"inbox.thread.created", "inbox.thread.assigned", "inbox.thread.unassigned",
	"inbox.thread.folder.updated", "inbox.thread.labels.updated",
	"inbox.draft.created", "inbox.draft.updated", "inbox.draft.sent", "inbox.draft.deleted",
}

type hooks struct {
	s      *Server
	sender *httpcore.Sender[Delivery]

	mu     sync.Mutex
	all    []*webhook // in the order in which they were made
	closed bool
}

// webhook is one subscription; its queue delivers what falls due, one message
// after another.
type webhook struct {
	id      string
	secret  string
	created time.Time
	queue   *deliveryQueue

	endpoint string // guarded by hooks.mu, as what follows
	events   []string
	status   string
}

func (h *webhook) wants(event string) bool {
	return h.status == "enabled" && slices.Contains(h.events, event)
}

func newHooks(s *Server) *hooks {
	return &hooks{s: s, sender: httpcore.NewSender[Delivery](s.opt.RemoteWebhooks, s.opt.WebhookTimeout, webhooksMax, s.engine.Now)}
}

const webhooksMax = 100

type webhookBody struct {
	Endpoint *string   `json:"endpoint"`
	Events   *[]string `json:"events"`
	Status   *string   `json:"status"`
}

func (b webhookBody) check() *APIError {
	if b.Endpoint != nil && !httpcore.IsWebhookURL(*b.Endpoint) {
		return must(422, "validation_error").saying("Invalid `endpoint` field: it must be a URL.")
	}
	if b.Events != nil {
		for _, e := range *b.Events {
			if !slices.Contains(eventTypes, e) {
				return must(422, "validation_error").saying("Invalid `events` field: there is no event `%s`.", e).ofFake()
			}
		}
		if len(*b.Events) == 0 {
			return must(422, "missing_required_field").saying("Missing `events` field.")
		}
	}
	if b.Status != nil && *b.Status != "enabled" && *b.Status != "disabled" {
		return must(422, "validation_error").saying("Invalid `status` field: it must be `enabled` or `disabled`.")
	}
	return nil
}

func (c *call) createWebhook(string) (any, *APIError) {
	var ask webhookBody
	if err := c.read(&ask); err != nil {
		return nil, err
	}
	switch {
	case ask.Endpoint == nil:
		return nil, must(422, "missing_required_field").saying("Missing `endpoint` field.")
	case ask.Events == nil:
		return nil, must(422, "missing_required_field").saying("Missing `events` field.")
	}
	if err := ask.check(); err != nil {
		return nil, err
	}
	h, err := c.s.hooks.add(*ask.Endpoint, *ask.Events)
	if err != nil {
		return nil, err
	}
	return struct {
		changed
		SigningSecret string `json:"signing_secret"`
	}{changed{"webhook", h.id}, h.secret}, nil
}

func (k *hooks) add(endpoint string, events []string) (*webhook, *APIError) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed || len(k.all) >= webhooksMax {
		return nil, must(422, "validation_error").saying("There cannot be more than %d webhooks.", webhooksMax).ofFake()
	}
	h := &webhook{
		id: k.s.random.UUID(), secret: signingPrefix + base64.StdEncoding.EncodeToString(k.s.random.Bytes(24)),
		created: k.s.wall(), endpoint: endpoint, events: events, status: "enabled",
	}
	h.queue = newDeliveryQueue(k, h)
	k.all = append(k.all, h)
	return h, nil
}

// shown is a webhook as the API gives it.
type shown struct {
	Object        string   `json:"object,omitempty"`
	ID            string   `json:"id"`
	CreatedAt     string   `json:"created_at"`
	Status        string   `json:"status"`
	Endpoint      string   `json:"endpoint"`
	Events        []string `json:"events"`
	SigningSecret string   `json:"signing_secret,omitempty"`
}

func (h *webhook) show() shown {
	return shown{ID: h.id, CreatedAt: formatTime(h.created), Status: h.status, Endpoint: h.endpoint, Events: h.events}
}

func (c *call) listWebhooks(string) (any, *APIError) {
	p, err := c.page()
	if err != nil {
		return nil, err
	}
	k := c.s.hooks
	k.mu.Lock()
	defer k.mu.Unlock()
	some, more, ok := cut(k.all, p, func(h *webhook) string { return h.id })
	if !ok {
		return nil, unknown("Webhook", p.after+p.before)
	}
	data := []shown{}
	for _, h := range some {
		data = append(data, h.show())
	}
	return page[shown]{"list", more, data}, nil
}

// with runs f on a webhook under the lock.
func (k *hooks) with(id string, f func(*webhook)) *APIError {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.all {
		if h.id == id {
			f(h)
			return nil
		}
	}
	return unknown("Webhook", id)
}

func (c *call) getWebhook(id string) (any, *APIError) {
	var x shown
	err := c.s.hooks.with(id, func(h *webhook) {
		x = h.show()
		x.Object, x.SigningSecret = "webhook", h.secret
	})
	return x, err
}

func (c *call) updateWebhook(id string) (any, *APIError) {
	var ask webhookBody
	if err := c.read(&ask); err != nil {
		return nil, err
	}
	if err := ask.check(); err != nil {
		return nil, err
	}
	err := c.s.hooks.with(id, func(h *webhook) {
		if ask.Endpoint != nil {
			h.endpoint = *ask.Endpoint
		}
		if ask.Events != nil {
			h.events = *ask.Events
		}
		if ask.Status != nil {
			h.status = *ask.Status
		}
	})
	return changed{"webhook", id}, err
}

func (c *call) deleteWebhook(id string) (any, *APIError) {
	k := c.s.hooks
	var gone *webhook
	err := k.with(id, func(h *webhook) {
		gone = h
		k.all = slices.DeleteFunc(k.all, func(x *webhook) bool { return x == h })
	})
	if gone != nil {
		gone.queue.close()
	}
	return struct {
		changed
		Deleted bool `json:"deleted"`
	}{changed{"webhook", id}, true}, err
}

// plan queues the events of an email that was stored. Each recipient has its own.
func (k *hooks) plan(e email, m *mail, recipients []recipient, key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.all) == 0 {
		return
	}
	source := newEventSource(e, m, key)
	for i := range recipients {
		e.outcome = recipients[i].outcome
		for _, p := range e.life() {
			k.publish(message{event: "email." + p.event, email: source, to: &recipients[i], happened: p.due, due: p.due})
		}
	}
}

// publish queues a copy of the message for each webhook that wants it. The caller holds the lock.
func (k *hooks) publish(m message) {
	for _, h := range k.all {
		if !h.wants(m.event) {
			continue
		}
		own := m
		own.id = "msg_" + hex.EncodeToString(k.s.random.Bytes(14))[:27]
		if !h.queue.push(&own) {
			k.record(h, &own, Delivery{Error: fmt.Sprintf("not sent: %d events already wait for this webhook", queueMax)})
		}
	}
}

// move shifts the events of an email that got another time.
func (k *hooks) move(id string, by time.Duration) {
	k.each(func(q *deliveryQueue) {
		q.change(func(m *message) bool {
			if m.of(id) {
				m.due += by
				m.happened += by
			}
			return true
		})
	})
}

// cancel forgets the events of an email that is not sent.
func (k *hooks) cancel(id string) {
	k.each(func(q *deliveryQueue) { q.change(func(m *message) bool { return !m.of(id) }) })
}

// reset forgets what waits and what was delivered; webhooks stay.
func (k *hooks) reset() {
	k.each(func(q *deliveryQueue) { q.change(func(*message) bool { return false }) })
	k.sender.Forget()
}

func (k *hooks) each(f func(*deliveryQueue)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.all {
		f(h.queue)
	}
}

func (k *hooks) close() {
	k.mu.Lock()
	k.closed = true
	all := k.all
	k.mu.Unlock()
	for _, h := range all {
		h.queue.close()
	}
	k.sender.Close()
}
