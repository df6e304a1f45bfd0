package resendapi

import (
	"cmp"
	"slices"
	"time"
)

// bounced is what a webhook says about a bounce.
type bounced struct {
	Type       string   `json:"type"`
	SubType    string   `json:"subType"`
	Message    string   `json:"message"`
	Diagnostic []string `json:"diagnosticCode"`
}

type reason struct {
	Type    string `json:"type,omitempty"`
	Message string `json:"message,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// event is the envelope of a webhook.
type event struct {
	Type      string    `json:"type"`
	CreatedAt string    `json:"created_at"`
	Data      eventData `json:"data"`
}

type eventData struct {
	EmailID    string            `json:"email_id"`
	MessageID  string            `json:"message_id"`
	CreatedAt  string            `json:"created_at"`
	From       string            `json:"from"`
	To         addresses         `json:"to"`
	Subject    string            `json:"subject"`
	TemplateID string            `json:"template_id,omitempty"`
	Headers    []eventHeader     `json:"headers,omitempty"`
	Tags       map[string]string `json:"tags,omitempty"`
	Bounce     *bounced          `json:"bounce,omitempty"`
	Failed     *reason           `json:"failed,omitempty"`
	Suppressed *reason           `json:"suppressed,omitempty"`
}

type eventHeader struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// eventSource is what all events of an email share while they wait. It does not change.
type eventSource struct {
	id       string
	key      string        // in the ledger
	at       time.Duration // accepted, on the movable clock
	from     string
	subject  string
	template string
	headers  []eventHeader
	tags     []tag
}

func newEventSource(e email, m *mail, key string) *eventSource {
	headers := make([]eventHeader, 0, len(m.Headers))
	for name, value := range m.Headers {
		headers = append(headers, eventHeader{name, value})
	}
	slices.SortFunc(headers, func(a, b eventHeader) int { return cmp.Compare(a.Name, b.Name) })
	return &eventSource{
		id: e.id, key: key, at: e.at, from: m.From, subject: m.Subject, template: m.templateID(), headers: headers, tags: m.Tags,
	}
}

// payload is the body of a webhook, the same on each attempt.
func (k *hooks) payload(m *message) []byte {
	iso := func(d time.Duration) string { return k.s.started.Add(d).UTC().Format("2006-01-02T15:04:05.000Z") }
	e := m.email
	x := event{Type: m.event, CreatedAt: iso(m.happened), Data: eventData{
		EmailID: e.id, MessageID: messageID(e.id), CreatedAt: iso(e.at), From: e.from, To: addresses{m.to.address},
		Subject: e.subject, TemplateID: e.template, Headers: e.headers,
	}}
	for _, t := range e.tags {
		if x.Data.Tags == nil {
			x.Data.Tags = map[string]string{}
		}
		x.Data.Tags[t.Name] = t.Value
	}
	switch m.event {
	case "email.bounced":
		kind := cmp.Or(m.to.outcome.cause, "Permanent")
		x.Data.Bounce = &bounced{
			Type: kind, SubType: bounceTypes[kind], Message: "The recipient's mail server did not take the mail.",
			Diagnostic: []string{"smtp; 550 5.1.1 no such mailbox"},
		}
	case "email.failed":
		x.Data.Failed = &reason{Reason: cmp.Or(m.to.outcome.cause, "failed_by_script")}
	case "email.suppressed":
		x.Data.Suppressed = &reason{Type: "OnAccountSuppressionList", Message: "The recipient is on the account's suppression list."}
	}
	return marshal(x)
}
