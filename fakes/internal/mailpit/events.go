package mailpit

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/websocket"
)

type event struct {
	Type string
	Data any
}

// events hands the changes of marks, tags and deletions to the websockets. New messages come from the ledger.
type events struct {
	mu          sync.Mutex
	subscribers map[chan []event]context.CancelFunc
}

const (
	maxBatch     = 200 // more changes at once become a "prune", which tells a client to reload
	maxQueued    = 256 // batches; a client that is further behind is disconnected
	writeTimeout = 10 * time.Second
	pingInterval = 30 * time.Second
)

func (e *events) publish(batch ...event) {
	if len(batch) == 0 {
		return
	}
	if len(batch) > maxBatch {
		batch = []event{{Type: "prune"}}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for queue, disconnect := range e.subscribers {
		select {
		case queue <- batch:
		default:
			disconnect()
		}
	}
}

func (e *events) subscribe(disconnect context.CancelFunc) (queue chan []event, unsubscribe func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.subscribers == nil {
		e.subscribers = map[chan []event]context.CancelFunc{}
	}
	queue = make(chan []event, maxQueued)
	e.subscribers[queue] = disconnect
	return queue, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.subscribers, queue)
	}
}

// websocket subscribes before the handshake, so a client misses nothing that happens once it is connected.
func (a *API) websocket(w http.ResponseWriter, r *http.Request) error {
	if _, ok := w.(http.Hijacker); !ok || !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return errors.New("this route is a websocket")
	}
	ctx, disconnect := context.WithCancel(r.Context())
	defer disconnect()
	queue, unsubscribe := a.events.subscribe(disconnect)
	defer unsubscribe()
	_, _, last := a.fake.Ledger.MessagesChanged()
	websocket.Server{Handler: func(c *websocket.Conn) {
		go func() {
			defer disconnect()
			_, _ = io.Copy(io.Discard, c) // answers pings, and ends with the connection
		}()
		c.PayloadType = websocket.PingFrame // of Write; events are sent as text
		a.stream(ctx, c, queue, last)
		_ = c.Close()
	}}.ServeHTTP(w, r)
	return nil
}

// statsDelay gathers changes for one "stats" event.
const statsDelay = 250 * time.Millisecond

func (a *API) stream(ctx context.Context, c *websocket.Conn, queue <-chan []event, last int64) {
	var err error
	var statsDue <-chan time.Time
	send := func(e event) {
		if err == nil {
			err = errors.Join(c.SetWriteDeadline(time.Now().Add(writeTimeout)), websocket.JSON.Send(c, e))
		}
		if statsDue == nil {
			statsDue = time.After(statsDelay)
		}
	}
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()
	for err == nil {
		changed, _, _ := a.fake.Ledger.MessagesChanged()
		for _, m := range a.Box.After(last) {
			r := rowOf(m)
			r.common, last = r.withoutNull(), m.ID
			send(event{"new", r})
		}
		select {
		case <-changed:
		case batch := <-queue:
			for _, e := range batch {
				send(e)
			}
		case <-statsDue:
			all := a.Box.All()
			send(event{"stats", map[string]any{"Total": len(all), "Unread": countUnread(all), "Version": version}})
			statsDue = nil
		case <-ping.C:
			if err = c.SetWriteDeadline(time.Now().Add(writeTimeout)); err == nil {
				_, err = c.Write(nil)
			}
		case <-ctx.Done():
			return
		}
	}
}
