package targets

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
)

// Requests is another service that asks for messages: over HTTP, over Kafka, or in SQL.
type Requests struct {
	service string // that sends them
	api     api
	model   *Model

	topics   *Topics       // of the pipeline
	bookings *Bookings     // of the pipeline: the ticket of which a message reminds may be an SMS
	shop     *pgxpool.Pool // of monolithd
}

// Notify makes one call about a notification, in the way of o.Terms, and writes the answer into o. o.Name is
// [evidence.OpNotify], cancel or ask, and in SQL also [evidence.OpReplace].
func (r *Requests) Notify(ctx context.Context, o *evidence.Op, n Notification) {
	if o.Terms.Way == evidence.BySQL {
		r.notifyBySQL(ctx, o, n)
		return
	}
	if o.Name == evidence.OpNotify {
		o.Email = r.model.notification(n)
	}
	if n.Booking != "" {
		ticket := evidence.Op{Booking: n.Booking, Key: ticketKey(n.Booking, 1)}
		if r.bookings != nil {
			r.bookings.AddSMS(&ticket)
		}
		o.Terms.Reminds = ticket.Key
	}
	if o.Terms.Way == evidence.ByKafka {
		r.notifyByKafka(ctx, o, n)
		return
	}
	method, path, body := http.MethodPost, "/notifications", any(n.request())
	switch o.Name {
	case "cancel":
		path, body = "/notifications/"+n.Key+"/cancel", struct{}{}
	case "ask":
		method, path, body = http.MethodGet, "/notifications/"+n.Key, nil
	}
	if o.Terms.Way == evidence.ByCommand {
		o.Key, o.Terms.Reminds = n.DedupeKey()+":resend:1", n.DedupeKey()
		path, body = "/admin/mail/send-again", map[string]string{"key": n.DedupeKey(), "actor": "mailproof", "why": "it has not arrived"}
	}
	status, said := r.api.call(ctx, o, method, r.api.next(r.service), path, body)
	switch {
	case o.Name == "cancel" && status == http.StatusOK:
		o.Answer = "cancelled"
	case o.Name == "cancel" && status == http.StatusConflict:
		o.Outcome, o.Code, o.Err, o.Answer = evidence.OpOK, 0, "", "too-late"
	case o.Name == "ask" && status == http.StatusOK:
		var state struct{ Status string }
		if json.Unmarshal(said, &state) == nil {
			o.Answer = strings.ToLower(state.Status)
		}
	}
}

func (r *Requests) notifyByKafka(ctx context.Context, o *evidence.Op, n Notification) {
	body, err := n.event(o.Name)
	switch {
	case err != nil:
	case n.OneBatch && o.Name == evidence.OpNotify:
		err = r.topics.produceCancelled(ctx, n, body)
	default:
		err = r.topics.produce(ctx, n.Key, body)
	}
	if o.Outcome = evidence.OpOK; err != nil {
		o.Outcome, o.Err = evidence.OpUnknown, err.Error()
	}
}

// NotifyWrongly sends a request that must be refused, under the key of one that the mail service has accepted.
// The outcome of o is ok if the answer is the right refusal.
func (r *Requests) NotifyWrongly(ctx context.Context, o *evidence.Op, n Notification) {
	name, code, _ := n.fields()
	all := []struct {
		mistake
		status int
	}{
		{mistake{"data", map[string]string{"name": name, "code": code + "1"}, ""}, http.StatusConflict},
		{mistake{"urgent", !n.Terms.Urgent, ""}, http.StatusConflict},
		{mistake{"template", "no-such-template", "no-such-template"}, http.StatusBadRequest},
		{mistake{"data", map[string]string{"name": name}, "code"}, http.StatusBadRequest},
	}
	if n.Template != "" { // only the user knows what data is wrong for it
		all = all[1:3]
	}
	m, request := all[drawOf(n.Key, "mistake")%len(all)], n.request()
	if request[m.field] = m.value; m.status == http.StatusBadRequest {
		request["key"] = n.Key + ".wrong"
	}
	status, said := r.api.call(ctx, o, http.MethodPost, r.api.next(r.service), "/notifications", request)
	switch o.Code = 0; {
	case status == 0 || status >= http.StatusInternalServerError:
		o.Outcome = evidence.OpUnknown
	case status == m.status && bytes.Contains(said, []byte(m.named)):
		o.Outcome, o.Err = evidence.OpOK, ""
	default:
		o.Outcome, o.Err = evidence.OpFail, fmt.Sprintf("another %s got %d %.200s, and not %d %s", m.field, status, said, m.status, m.named)
	}
}

func (r *Requests) notifyBySQL(ctx context.Context, o *evidence.Op, n Notification) {
	if o.Name == evidence.OpNotify || o.Name == evidence.OpReplace {
		o.Email = r.model.notification(n)
	}
	answer, err := transact(ctx, r.shop, o.Name, n)
	if err == nil {
		o.Outcome = evidence.OpOK
		o.Answer = answer
		return
	}
	o.Outcome = evidence.OpFail
	o.Err = err.Error()
	o.RolledBack = errors.Is(err, errRolledBack)
	if errors.Is(err, errCommit) {
		o.Outcome = evidence.OpUnknown
	} else if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		o.Code = refusalCodes[refusal.Code]
	}
}
