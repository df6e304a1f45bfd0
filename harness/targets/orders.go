package targets

import (
	"context"
	"net/http"

	"mailproof/harness/evidence"
)

// orders is the customer of monolithd.
type orders struct{ client *client }

// Book does nothing: one request places an order.
func (*orders) Book(context.Context, string, string) error { return nil }

// Request implements [Answering].
func (c *orders) Request(ctx context.Context, o *evidence.Op, way Way) {
	method, path, body := http.MethodPost, "/orders/"+o.Booking+"/"+o.Name, any(map[string]any{})
	switch o.Name {
	case "confirm":
		path = "/orders"
		body = requestOf(o.Booking, o.Recipient)
	case "ask":
		method, path, body = http.MethodGet, "/orders/"+o.Booking, nil
	}
	c.client.send(ctx, way.Process, method, path, body).into(o)
}

// ReportedStatus implements [Answering].
func (c *orders) ReportedStatus(ctx context.Context, order string) (string, error) {
	var body struct{ Email string }
	err := c.client.get(ctx, "/orders/"+order, &body)
	return body.Email, err
}

// reportedStatus returns the same by the key of the email.
func (c *orders) reportedStatus(ctx context.Context, order string) (map[string]string, error) {
	status, err := c.ReportedStatus(ctx, order)
	return map[string]string{ticketKey(order, 1): status}, err
}
