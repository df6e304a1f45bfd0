package people

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// invoice is a request for the template that has lists, objects and optional fields.
type invoice struct {
	key, name, coupon string
	items             []string
}

func (p *Person) invoice(name string) invoice {
	return invoice{
		key: p.ID + "." + name, name: pick(p.Rand, "Zoë", `Ann "&" <b>Söhne</b>`, "{{.total}}"), coupon: pick(p.Rand, "", "SAVE20"),
		items: []string{"ticket", "drink", "map"}[:p.Rand.IntN(4)],
	}
}

func (v invoice) to() string { return v.key + "@customers.test" }

func (v invoice) request() object {
	items := []object{}
	for i, what := range v.items {
		items = append(items, object{"count": i + 1, "what": what})
	}
	data := object{"number": v.key, "first name": v.name, "shop": object{"name": "Opera"}, "items": items, "seats": []any{"A1", 7}, "total": number("19.90")}
	if v.coupon != "" {
		data["coupon"] = v.coupon
	}
	return object{"key": v.key, "to": v.to(), "template": targets.InvoiceTemplate, "data": data}
}

// number keeps its spelling in JSON.
type number string

func (n number) MarshalJSON() ([]byte, error) { return []byte(n), nil }

// asks returns the request as the history has it.
func (p *Person) asks(v invoice, way evidence.Way) evidence.Op {
	email := p.Desk.Envelope("Invoice " + v.key + " of Opera")
	email.Text, email.HTML = "Dear "+v.name+",\n", []string{"lang=en", "Dear " + v.name + ","}
	for i, what := range v.items {
		line := fmt.Sprint(i+1, " ", what)
		if email.HTML = append(email.HTML, line); i == 0 {
			line += " (single)"
		}
		email.Text += line + " from Opera\n"
	}
	coupon := "No coupon"
	if v.coupon != "" {
		coupon = "Coupon: " + v.coupon
	}
	email.Text, email.HTML = email.Text+"Seats: A1, 7\n"+coupon+"\nTotal: 19.90 EUR\n", append(email.HTML, "Total: 19.90")
	return evidence.Op{Name: evidence.OpNotify, Key: "request:" + v.key, Recipient: v.to(), Email: &email, Terms: evidence.Terms{Way: way}}
}

// wrongField makes a request one that must be refused. A field of data begins with a dot, and nil leaves it out.
type wrongField struct {
	field string
	value any
	named string // by the answer
}

func wrongFields() []wrongField {
	file := func(name, content string) []object { return []object{{"filename": name, "content": []byte(content)}} }
	all := []wrongField{
		{"key", nil, "key"},
		{"key", "no key!", "key"},
		{"key", "a:resend:1", "key"},
		{"key", strings.Repeat("k", 201), "key"},
		{"template", nil, "template"},
		{"template", "invoce", "invoce"},
		{"template", "offer", "offer"},
		{"template", "ticket-confirmed", "ticket-confirmed"},
		{"channel", "FAX", "channel"},
		{"urgent", "yes", "urgent"},
		{"too", "ann@customers.test", "too"},
		{"generation", -1, "generation"},
		{"send_after", "tomorrow", "send_after"},
		{"expires_at", time.Now().Add(-time.Hour), "expires_at"},
		{"data", nil, "number"},
		{"data", []int{1}, "data"},
		{".total", nil, "total"},
		{".totl", "1", "totl"},
		{".total", object{"net": 1}, "total"},
		{".number", []int{1}, "number"},
		{".seats", []any{"A1", nil}, "seats"},
		{".seats", []any{object{}}, "seats"},
		{".shop", object{"city": "Hanoi"}, "name"},
		{".first name", nil, "first name"},
		{".coupon", strings.Repeat("c", 257<<10), "data"},
		{"attachments", file("", "%PDF"), "filename"},
		{"attachments", file(strings.Repeat("f", 256), "%PDF"), "filename"},
		{"attachments", file("a.pdf", ""), "attachment"},
		{"attachments", []object{{"filename": "a.pdf", "content_type": "pdf", "content": []byte("%PDF")}}, "content_type"},
	}
	for _, to := range []any{
		nil, "ann", "ann@", "Ann <ann@customers.test>", "ann b@customers.test", "ann\r\nBcc: bob@customers.test", "ann..b@customers.test",
		"ann@customers..test", "ann@-customers.test", "ann@customers.test,bob@customers.test", strings.Repeat("a", 65) + "@customers.test", "+4915112345678",
	} {
		all = append(all, wrongField{"to", to, "to"})
	}
	return all
}

func (w wrongField) in(request object) object {
	into, field := request, w.field
	if name, ok := strings.CutPrefix(field, "."); ok {
		into, field = request["data"].(object), name
	}
	if into[field] = w.value; w.value == nil {
		delete(into, field)
	}
	return request
}

// MakeRequests asks for messages as the author of another service does: with each mistake that docs/system/send-notifications.md
// names, and then correctly under the same key, which a refusal must leave free.
func MakeRequests(ctx context.Context, p *Person) {
	post := func(request object) step { return p.request(http.MethodPost, "/notifications", request) }
	for i, wrong := range wrongFields() {
		v := p.invoice(fmt.Sprint(i))
		if p.expect(ctx, post(wrong.in(v.request())), refused(http.StatusBadRequest, wrong.named)); sometimes(p.Rand, 4) {
			p.expect(ctx, post(v.request()), done(), p.asks(v, evidence.ByHTTP))
		}
	}
	v := p.invoice("twice")
	p.expect(ctx, p.request(http.MethodGet, "/notifications/"+v.key, nil), refused(http.StatusNotFound))
	p.expect(ctx, post(v.request()), done(), p.asks(v, evidence.ByHTTP))
	p.expect(ctx, post(wrongField{"to", "other@customers.test", ""}.in(v.request())), refused(http.StatusConflict))
	for _, wrong := range []object{
		{"to": "0151 1234"},
		{"template": targets.InvoiceTemplate},
		{"data": object{"name": strings.Repeat("n", 1600), "code": "1"}},
		{"attachments": []object{{"filename": "a.pdf", "content": []byte("%PDF")}}},
	} {
		sms := object{"key": p.ID + ".sms", "channel": "SMS", "to": "+99930000001", "template": targets.CodeTemplate, "data": object{"name": "Ann", "code": "1"}}
		maps.Copy(sms, wrong)
		p.expect(ctx, post(sms), refused(http.StatusBadRequest))
	}
	p.wrongBookings(ctx)
}

// wrongBookings never confirms one, so no email is due.
func (p *Person) wrongBookings(ctx context.Context) {
	path, to := "/bookings", p.ID+"@customers.test"
	if !p.pipeline() {
		path = "/orders"
	}
	all := []wrongField{{"id", "no id!", "id"}, {"recipient", nil, "recipient"}, {"seats", true, "seats"}, {"seats", make([]string, 101), "seats"}}
	if p.pipeline() {
		all = append(all, wrongField{"channels", []string{"FAX"}, "channels"}, wrongField{"channels", []string{"SMS"}, "phone"})
	}
	for _, wrong := range all {
		p.expect(ctx, p.request(http.MethodPost, path, wrong.in(object{"id": p.ID, "recipient": to})), refused(http.StatusBadRequest, wrong.named))
	}
	p.expect(ctx, p.request(http.MethodGet, path+"/"+p.ID, nil), refused(http.StatusNotFound))
	p.expect(ctx, p.request(http.MethodPost, path+"/"+p.ID+"/cancel", object{}), refused(http.StatusNotFound))
	if !p.pipeline() {
		return
	}
	p.expect(ctx, p.request(http.MethodPost, path, object{"id": p.ID, "recipient": to, "phone": "+99930000001"}), done(`"ignored":["phone"]`))
	p.expect(ctx, p.request(http.MethodPost, path, object{"id": p.ID, "recipient": "other-" + to}), refused(http.StatusConflict))
	p.expect(ctx, p.request(http.MethodPost, path+"/"+p.ID+"/confirm", object{"generation": -1}), refused(http.StatusBadRequest, "generation"))
	p.expect(ctx, p.request(http.MethodPost, path+"/"+p.ID+"/confirm", object{"generation": 2}), refused(http.StatusConflict))
	p.expect(ctx, p.request(http.MethodPost, path+"/"+p.ID+"/confirm", []byte("{")), refused(http.StatusBadRequest))
	p.expect(ctx, p.request(http.MethodPost, path+"/no%20id!/confirm", nil), refused(http.StatusNotFound))
	p.expect(ctx, p.request(http.MethodGet, path+"/no%20id!", nil), refused(http.StatusNotFound))
	p.expect(ctx, p.request(http.MethodPost, path, object{"recipient": to}), done(`"id":"`, `"NEW"`))
	p.expect(ctx, p.request(http.MethodPost, path, object{"id": p.ID + ".sms", "channel": "sms", "recipient": "+99930000001"}), done(`"channels":["SMS"]`, `"phone":"+99930000001"`))
	const noEvent = "0198c5a2-7c1e-7000-8000-000000000000"
	for named, args := range map[string][]string{
		"no id!": {"re-emit", "no id!"}, p.ID + ".none": {"re-emit", p.ID + ".none"},
		"b1": {"outbox", "revive", "b1"}, noEvent: {"outbox", "revive", noEvent},
	} {
		p.expect(ctx, commandAt(p.Desk.Bookings(), args...), refused(0, named))
	}
	p.expect(ctx, commandAt(p.Desk.Bookings(), "re-emit", p.ID), done()) // it was never confirmed, so no email may follow
}

func (p *Person) pipeline() bool { return p.Desk.Service == "notifyd" }
