package faults

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/internal/sleep"
)

const routeHeader = "X-Webhook-Route" // sends a webhook to another route under /webhooks/

// Webhooks stands between the mail API and the processes that accept its webhooks, as a load balancer
// does: a process has another port after each start. It repeats a webhook that failed after a
// second, because the mail API would wait for minutes.
type Webhooks struct {
	loopback
	// Secret is the one with which the API signs.
	Secret string

	api       *resendapi.Server
	receivers func() []string

	ctx     context.Context
	stop    context.CancelFunc
	repeats sync.WaitGroup
	turn    atomic.Int64
	waiting atomic.Int64
	forging atomic.Int32 // faults that are in place
	forged  atomic.Int64
}

// StartWebhooks passes on what the API posts to [Webhooks.URL]. receivers returns the addresses of the
// processes that run. api is nil for the bounce emails of an SMTP server.
func StartWebhooks(api *resendapi.Server, receivers func() []string) (*Webhooks, error) {
	h := &Webhooks{api: api, receivers: receivers}
	h.ctx, h.stop = context.WithCancel(context.Background())
	return h, h.serve(h.pass)
}

// Close gives up the webhooks that wait.
func (h *Webhooks) Close() error {
	h.stop()
	err := h.server.Shutdown(context.Background())
	h.repeats.Wait()
	return err
}

func (h *Webhooks) pass(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	header, delivered := r.Header.Clone(), []byte(`"email.delivered"`)
	if h.forging.Load() > 0 && bytes.Contains(body, delivered) {
		h.post(header, bytes.Replace(body, delivered, []byte(`"email.bounced"`), 1))
		h.forged.Add(1)
	}
	if status, final := h.post(header, body); final {
		w.WriteHeader(status)
		return
	}
	h.repeat(signedHook{header, body}, time.Second)
	w.WriteHeader(http.StatusAccepted)
}

// repeat posts a webhook after a delay, and then each second until the response is final.
func (h *Webhooks) repeat(hook signedHook, delay time.Duration) {
	h.waiting.Add(1)
	h.repeats.Go(func() {
		defer h.waiting.Add(-1)
		for final := false; !final && sleep.For(h.ctx, delay); delay = time.Second {
			_, final = h.post(hook.header, hook.body)
		}
	})
}

// post reports whether a repetition would change nothing.
func (h *Webhooks) post(header http.Header, body []byte) (status int, final bool) {
	all := h.receivers()
	if len(all) == 0 {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(h.ctx, askBound)
	defer cancel()
	base, route := path.Split(all[int(h.turn.Add(1))%len(all)])
	resp, _, err := request(ctx, http.MethodPost, base+cmp.Or(header.Get(routeHeader), route), header, body)
	if err != nil {
		return 0, false
	}
	return resp.StatusCode, resp.StatusCode/100 == 2 || resp.StatusCode == http.StatusUnauthorized
}

// returnedBy are the webhooks about an email that did not reach its recipient, with the action that causes each.
var returnedBy = map[string]string{"email.bounced": "lifecycle:bounce", "email.failed": "lifecycle:fail", "email.suppressed": "lifecycle:suppress", "undelivered": "lifecycle:undelivered"}

// Returned reports whether the mail API let an email bounce or gave it up, by [evidence.Attempt.Fault].
func Returned(actions string) bool {
	for _, action := range returnedBy {
		if strings.Contains(actions, action) {
			return true
		}
	}
	return false
}

// Open is how many webhooks the system has still to accept: those that failed, and those of emails that bounce.
func (h *Webhooks) Open() (n int) {
	if h.api == nil {
		return int(h.waiting.Load())
	}
	told := map[string]bool{}
	for _, d := range h.api.Deliveries() {
		told[d.Key] = told[d.Key] || returnedBy[d.Event] != "" && d.Status/100 == 2
	}
	for _, a := range h.api.Ledger() {
		if a.Stored && Returned(a.Fault) && !told[a.Key] {
			n++
		}
	}
	return n + int(h.waiting.Load())
}

// hasAccepted reports that the system has answered a webhook of the mail API about an email with 2xx.
func (h *Webhooks) hasAccepted(event, key string) bool {
	return slices.ContainsFunc(h.api.Deliveries(), func(d resendapi.Delivery) bool { return d.Event == event && d.Key == key && d.Status/100 == 2 })
}

// webhooksForged sends each email.delivered first as a bounce, with the signature of the true one.
func webhooksForged(s Site, p Params) Outage {
	return Outage{Target: "webhooks", Inject: func(ctx context.Context) (Witness, error) {
		before := s.Webhooks.forged.Load()
		s.Webhooks.forging.Add(1)
		defer s.Webhooks.forging.Add(-1)
		err := For(p.Lasts)(ctx)
		return counted(int(s.Webhooks.forged.Load()-before), "bounces were forged"), err
	}}
}
