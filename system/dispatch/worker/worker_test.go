package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

var (
	delays = []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute}
	rowID  = uuid.MustParse("0190a0a0-0000-7000-8000-000000000001")
	events = "0190a0a0-0000-7000-8000-0000000000e1"
)

// world is everything around a worker; it writes down each call in order.
type world struct {
	metrics *metrics.Set // of the last worker
	t       *testing.T
	mu      sync.Mutex
	steps   []string

	claims   []delivery.Claim // answers in order, the last one repeats
	claimIDs []uuid.UUID      // of each claim, in order
	settled  delivery.Outcome // what a settle finds
	refused  int              // so many settles are refused first
	noRow    int              // at this claim, from 1, the row is gone
	gone     bool             // the row is gone when it is settled
	notHeld  bool             // the row is another's when the email is stored
	sendErr  error
	storeErr map[string]int // so many failures of a step before it works
	pubErr   map[string]int
	now      time.Time
	slow     time.Duration // how long the send takes until the dot
	slowAsk  time.Duration // how long the answer to a claim takes
	slowDot  time.Duration // how long the reply to the final dot takes, in the bubble's time
	dots     int           // times that the final dot was sent
	messages []amqp.Message
	alerts   []alerts.Alert
	row      delivery.Row // what Get answers
	limit    Limiter
	render   func(delivery.Row) ([]byte, error)
	panics   bool             // the sender, after the final dot
	away     int              // so many questions whether the database works fail first
	hangs    int              // so many calls of Extend get no answer
	refusal  delivery.Refusal // of the last transient outcome
}

func (w *world) step(name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.storeErr[name] > 0 {
		w.storeErr[name]--
		return errors.New("the database is away")
	}
	w.steps = append(w.steps, name)
	return nil
}

// clock is also read by the worker's background goroutines.
func (w *world) clock() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

func (w *world) advance(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.now = w.now.Add(d)
}

func (w *world) Claim(_ context.Context, id, claimID uuid.UUID) (delivery.Claim, error) {
	require.Equal(w.t, rowID, id)
	w.claimIDs = append(w.claimIDs, claimID)
	if err := w.step("claim"); err != nil {
		return delivery.Claim{}, err
	}
	w.advance(w.slowAsk)
	if w.noRow > 0 {
		w.noRow--
		if w.noRow == 0 {
			return delivery.Claim{}, fmt.Errorf("claim: %w", delivery.ErrNoRow)
		}
	}
	c := w.claims[0]
	if len(w.claims) > 1 {
		w.claims = w.claims[1:]
	}
	return c, nil
}

func (w *world) StoreRendered(_ context.Context, _ uuid.UUID, token int64, b []byte) ([]byte, error) {
	require.Equal(w.t, int64(7), token)
	err := w.step("store mail")
	if err == nil && w.notHeld {
		err = delivery.ErrNotHeld
	}
	return append([]byte("stored "), b...), err
}

func (w *world) settle(name string) (delivery.Outcome, error) {
	if err := w.step(name); err != nil {
		return delivery.Outcome{}, err
	}
	if w.gone {
		return delivery.Outcome{}, fmt.Errorf("settle refused: %w", delivery.ErrNoRow)
	}
	if w.refused > 0 {
		w.refused--
		return delivery.Outcome{}, nil
	}
	return w.settled, nil
}

func (w *world) Accepted(_ context.Context, _ uuid.UUID, _ int64, id string) (delivery.Outcome, error) {
	require.Equal(w.t, "server-id", id)
	return w.settle("accepted")
}

func (w *world) Transient(_ context.Context, _ uuid.UUID, _ int64, r delivery.Refusal) (delivery.Outcome, error) {
	w.refusal = r
	if r.Free {
		return w.settle("transient, free")
	}
	return w.settle("transient")
}

func (w *world) Permanent(context.Context, uuid.UUID, int64, delivery.Refusal) (delivery.Outcome, error) {
	return w.settle("permanent")
}

func (w *world) Ambiguous(context.Context, uuid.UUID, int64, string) (delivery.Outcome, error) {
	return w.settle("ambiguous")
}

func (w *world) Extend(ctx context.Context, _ uuid.UUID, _ int64) (time.Duration, error) {
	if w.hangs--; w.hangs >= 0 {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return 45 * time.Second, w.step("extend")
}

func (w *world) Get(context.Context, uuid.UUID) (delivery.Row, error) { return w.row, w.step("get") }

func (w *world) works(context.Context) error {
	if w.away--; w.away >= 0 {
		return errors.New("the database is away")
	}
	return nil
}

func (w *world) MarkDLQPublished(context.Context, []delivery.Row) error { return w.step("mark") }

func (w *world) Publish(_ context.Context, msgs []amqp.Message) []error {
	errs := make([]error, len(msgs))
	for i, m := range msgs {
		name := "publish " + m.Exchange
		if w.pubErr[name] > 0 {
			w.pubErr[name]--
			errs[i] = amqp.ErrUnconfirmed
			continue
		}
		if errs[i] = w.step(name); errs[i] == nil {
			w.messages = append(w.messages, m)
		}
	}
	return errs
}

func (w *world) Raise(_ context.Context, a ...alerts.Alert) error {
	for _, one := range a {
		if err := w.step("alert " + string(one.Kind)); err != nil {
			return err
		}
	}
	w.alerts = append(w.alerts, a...)
	return nil
}

// Send is the mail server as the sender sees it.
func (w *world) Send(ctx context.Context, m provider.Message, beforeCommit func() error) (string, error) {
	require.Equal(w.t, "anna@example.test", m.To)
	if err := w.step("send " + string(m.Bytes)); err != nil {
		return "", &provider.AmbiguousError{Failure: provider.Failure{Err: err}}
	}
	w.advance(w.slow)
	if err := beforeCommit(); err != nil {
		return "", &provider.TransientError{Failure: provider.Failure{Stage: provider.StageDot, Err: err}}
	}
	w.dots++
	if w.panics {
		panic("the reply has no text")
	}
	if retry.Sleep(ctx, w.slowDot) != nil {
		return "", &provider.AmbiguousError{Failure: provider.Failure{Stage: provider.StageDot, Err: ctx.Err()}}
	}
	if w.sendErr != nil {
		return "", w.sendErr
	}
	return "server-id", nil
}

func (w *world) Close() error { return nil }

func row() delivery.Row {
	return delivery.Row{
		ID: rowID, DedupeKey: "ticket:b1", BookingID: "b1", EventID: &events, Type: contract.TicketConfirmation,
		Channel: contract.Email, Recipient: "anna@example.test", Payload: []byte(`{"event":"Concert","seats":["A1"]}`),
		Status: delivery.Sending, Attempts: 2, Token: 7, Version: 5,
	}
}

func won() delivery.Claim {
	r := row()
	return delivery.Claim{Row: &r, LeaseLeft: 45 * time.Second, Status: delivery.Sending, Token: 7, Attempts: 2}
}

func settledAs(s delivery.Status, wait time.Duration) delivery.Outcome {
	r := row()
	r.Status = s
	return delivery.Outcome{Applied: true, Row: r, Wait: wait}
}

func body(t *testing.T) []byte {
	b, err := json.Marshal(contract.Message{
		NotificationID: rowID.String(), DedupeKey: "ticket:b1", Type: contract.TicketConfirmation,
		Channel: contract.Email, To: "anna@example.test", Template: contract.TemplateTicketConfirmed,
		Data: contract.MessageData{BookingID: "b1", Event: "Concert", Seats: []string{"A1", "A2"}},
	})
	require.NoError(t, err)
	return b
}

func (w *world) run(t *testing.T, body []byte) []string {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w.deliver(t.Context(), w.worker(), body)
	})
	return w.steps
}

func (w *world) deliver(ctx context.Context, worker *Worker, body []byte) {
	worker.Handle(ctx, amqp.NewDelivery(amqp.Delivery{Body: body, MessageID: "m1", Queue: contract.QueueTicket}, func() error { return w.step("ack") }))
}

func (w *world) worker() *Worker {
	m := metrics.New()
	w.metrics = m
	quick := retry.Backoff{First: time.Millisecond, Max: time.Second}
	log := slog.New(slog.DiscardHandler)
	retry := retry.Retrier{Backoff: quick, Log: log, Count: m}
	wakeUps := wakeup.Publisher{Broker: w, Backoff: quick, Log: log, Count: m}
	return New(Config{
		Type: contract.TicketConfirmation, RetryDelays: delays, SlowSends: 8, From: "shop@example.test",
		Store: w, Works: w.works, Providers: []Provider{{Sender: w}}, Render: w.render, Messages: wakeUps, Alerts: w,
		Dead:  dlq.Publisher{Store: w, Messages: wakeUps, Alerts: w, Retry: retry, Count: m},
		Retry: retry, Metrics: m, Log: log, Pause: quick, Limit: w.limit, Now: w.clock,
	})
}

func newWorld(t *testing.T) *world {
	return &world{
		t: t, now: time.Now(), claims: []delivery.Claim{won()}, storeErr: map[string]int{}, pubErr: map[string]int{},
		render: func(delivery.Row) ([]byte, error) { return []byte("mail"), nil },
	}
}

const (
	dlx      = "publish notify.dlx"
	retry10s = "publish notify.retry.ticket.10s"
	retry1m  = "publish notify.retry.ticket.1m"
	retry5m  = "publish notify.retry.ticket.5m"
	sending  = "send stored mail"
)

func failure(stage provider.Stage) provider.Failure {
	return provider.Failure{Stage: stage, Code: 451, Err: errors.New("<anna@example.test> later")}
}

// Order: settle → publish (confirmed) → ack, for each outcome (design §3).
func TestOutcomes(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		set   func(*world)
		steps []string
	}{
		"accepted": {
			func(w *world) { w.settled = settledAs(delivery.Sent, 0) },
			[]string{"claim", "store mail", sending, "accepted", "ack"},
		},
		"the bytes of the first claim are sent again": {
			func(w *world) {
				w.claims[0].Row.Rendered = []byte("first bytes")
				w.settled = settledAs(delivery.Sent, 0)
			},
			[]string{"claim", "send first bytes", "accepted", "ack"},
		},
		"transient goes to the retry queue that covers the wait": {
			func(w *world) {
				w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Failed, time.Minute)
			},
			[]string{"claim", "store mail", sending, "transient", retry1m, "ack"},
		},
		"a wait beyond all retry delays goes to the longest": {
			func(w *world) {
				w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Failed, time.Hour)
			},
			[]string{"claim", "store mail", sending, "transient", retry5m, "ack"},
		},
		"attempts used up: dead letter, alert, mark, ack (AC4)": {
			func(w *world) {
				w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Dead, 0)
			},
			[]string{"claim", "store mail", sending, "transient", dlx, "alert mail-dead", "mark", "ack"},
		},
		"permanent: dead at once, no retry (AC5)": {
			func(w *world) {
				w.sendErr = &provider.PermanentError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Dead, 0)
			},
			[]string{"claim", "store mail", sending, "permanent", dlx, "alert mail-dead", "mark", "ack"},
		},
		"ambiguous under at-most-once: UNKNOWN and an alert": {
			func(w *world) {
				w.sendErr = &provider.AmbiguousError{Failure: failure(provider.StageDot)}
				w.settled = settledAs(delivery.Unknown, 0)
			},
			[]string{"claim", "store mail", sending, "ambiguous", "alert mail-unknown", "ack"},
		},
		"ambiguous under at-least-once: tried again": {
			func(w *world) {
				w.sendErr = &provider.AmbiguousError{Failure: failure(provider.StageDot)}
				w.settled = settledAs(delivery.Failed, 10*time.Second)
			},
			[]string{"claim", "store mail", sending, "ambiguous", retry10s, "ack"},
		},
		"an error of no known kind is ambiguous, not a refusal": {
			func(w *world) {
				w.sendErr = errors.New("something else")
				w.settled = settledAs(delivery.Unknown, 0)
			},
			[]string{"claim", "store mail", sending, "ambiguous", "alert mail-unknown", "ack"},
		},
		"a refusal of the lane costs no attempt and is alerted": {
			func(w *world) {
				w.sendErr = &provider.SenderRejectedError{Failure: failure(provider.StageAuth)}
				w.settled = settledAs(delivery.Failed, time.Millisecond)
				w.claims = append(w.claims, delivery.Claim{Status: delivery.Cancelled})
			},
			[]string{"claim", "store mail", sending, "transient, free", "alert sender-rejected", "claim", "ack"},
		},

		"the lease was over before the email was rendered": {
			func(w *world) {
				w.notHeld = true
				w.claims = append(w.claims, delivery.Claim{Status: delivery.Sending, Wait: 30 * time.Second})
			},
			[]string{"claim", "store mail", "claim", retry1m, "ack"},
		},
		"a row that somebody deleted does not crash the worker (C-05)": {
			func(w *world) { w.noRow = 1 },
			[]string{"claim", dlx, "alert message-undecodable", "ack"},
		},
		"a row that is deleted while its email is sent": {
			func(w *world) { w.gone, w.noRow = true, 2 },
			[]string{"claim", "store mail", sending, "accepted", "claim", dlx, "alert message-undecodable", "ack"},
		},
		"a channel without a sender is dead, visibly": {
			func(w *world) {
				w.claims[0].Row.Channel = contract.SMS
				w.settled = settledAs(delivery.Dead, 0)
			},
			[]string{"claim", "permanent", dlx, "alert mail-dead", "mark", "ack"},
		},

		"an SMS in the queue of emails loses no attempt": {
			func(w *world) {
				w.claims[0].Row.Type, w.claims[0].Row.Channel = contract.TextMessage, contract.SMS
				w.settled = settledAs(delivery.Failed, time.Millisecond)
			},
			[]string{"claim", "transient, free", retry10s, "ack"},
		},

		"not due": {
			func(w *world) {
				w.claims = []delivery.Claim{{Status: delivery.Failed, Wait: 9 * time.Second, Attempts: 1}}
			},
			[]string{"claim", retry10s, "ack"},
		},
		"scheduled for later: its message comes when it is due": {
			func(w *world) { w.claims = []delivery.Claim{{Status: delivery.Pending}} },
			[]string{"claim", "ack"},
		},

		"dead and finished": {
			func(w *world) {
				w.claims, w.row = []delivery.Claim{{Status: delivery.Dead}}, settledAs(delivery.Dead, 0).Row
				w.row.DLQPublishedAt = &w.now
			},
			[]string{"claim", "get", "ack"},
		},
		"unknown: the alert is raised again, which changes nothing": {
			func(w *world) {
				w.claims, w.row = []delivery.Claim{{Status: delivery.Unknown}}, settledAs(delivery.Unknown, 0).Row
			},
			[]string{"claim", "get", "alert mail-unknown", "ack"},
		},
		"the database fails at every step": {
			func(w *world) {
				w.storeErr = map[string]int{"claim": 3, "store mail": 2, "transient": 4, "mark": 2}
				w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Dead, 0)
			},
			[]string{"claim", "store mail", sending, "transient", dlx, "alert mail-dead", "mark", "ack"},
		},
		"a publish without a confirm is repeated before the ack": {
			func(w *world) {
				w.pubErr[retry10s] = 3
				w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
				w.settled = settledAs(delivery.Failed, 10*time.Second)
			},
			[]string{"claim", "store mail", sending, "transient", retry10s, "ack"},
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			c.set(w)
			require.Equal(t, c.steps, w.run(t, body(t)))
		})
	}
}

// The database may have committed a claim whose answer was lost: the repetition
// carries the same id, so that the row is recognised. The next claim is another.
func TestRepeatedClaimKeepsItsID(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.storeErr["claim"] = 2
	w.refused = 1
	w.settled = settledAs(delivery.Sent, 0)
	steps := w.run(t, body(t))
	require.Equal(t, "ack", steps[len(steps)-1])
	require.Len(t, w.claimIDs, 4)
	require.Equal(t, w.claimIDs[0], w.claimIDs[1])
	require.Equal(t, w.claimIDs[0], w.claimIDs[2])
	require.NotEqual(t, w.claimIDs[0], w.claimIDs[3], "after a refused settle the row is claimed anew")
}

// The dot is not sent once the lease is over, by the clock of the claim (R11).
func TestLeaseIsCheckedRightBeforeTheDot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		slow  time.Duration
		ask   time.Duration
		dots  int
		steps []string
	}{
		"in time":         {44 * time.Second, 0, 1, []string{"claim", "store mail", sending, "extend", "accepted", "ack"}},
		"at its very end": {45 * time.Second, 0, 0, []string{"claim", "store mail", sending, "transient", "ack"}},
		"the lease counts from before the claim was asked": {40 * time.Second, 6 * time.Second, 0, []string{"claim", "store mail", sending, "transient", "ack"}},
		"long past it": {time.Hour, 0, 0, []string{"claim", "store mail", sending, "transient", "ack"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.slow, w.slowAsk, w.settled = c.slow, c.ask, settledAs(delivery.Sent, 0)
			require.Equal(t, c.steps, w.run(t, body(t)))
			require.Equal(t, c.dots, w.dots)
		})
	}
}

// A 429 is about the client: the next email is not claimed before it is over, though
// it had its token, and costs the lane nothing else.
func TestThrottleHoldsTheLane(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err  provider.Failure
		wait time.Duration
	}{
		"429, come again":            {provider.Failure{Stage: provider.StageResponse, Code: 429, Free: true, RetryAfter: 3 * time.Second}, 3 * time.Second},
		"429 alone":                  {provider.Failure{Stage: provider.StageResponse, Code: 429, Free: true}, time.Second},
		"503 is the email's own":     {provider.Failure{Stage: provider.StageResponse, Code: 503, RetryAfter: 3 * time.Second}, 0},
		"no connection: never tried": {provider.Failure{Stage: provider.StageConnect, Free: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.now = time.Time{} // the bubble's own clock
				w.limit = &limits{}
				w.sendErr = &provider.TransientError{Failure: c.err}
				w.settled = settledAs(delivery.Cancelled, 0)
				worker := w.worker()
				worker.cfg.Pause = retry.Backoff{First: time.Second, Max: time.Minute}
				worker.cfg.Now = time.Now
				w.deliver(t.Context(), worker, body(t))
				w.sendErr, w.settled = nil, settledAs(delivery.Sent, 0)
				began := time.Now()
				w.deliver(t.Context(), worker, body(t))
				require.Equal(t, c.wait, time.Since(began).Round(time.Millisecond))
				require.Equal(t, limits{taken: 2}, *w.limit.(*limits))
			})
		})
	}
}

// closing is a bucket during whose wait the server says that it takes no more.
type closing struct{ worker *Worker }

func (c *closing) Wait(ctx context.Context) error {
	permit, err := c.worker.providers[""].Account.budget.TakeAfter(ctx, budget.Marketing, 0)
	if err == nil {
		permit.Done(budget.Reply{Result: provider.Throttled, RetryAfter: 2 * time.Second})
	}
	return err
}
func (*closing) Return() {}

func TestAThrottleDuringTheWaitForATokenCounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.settled = settledAs(delivery.Sent, 0)
		worker := w.worker()
		worker.cfg.Limit = &closing{worker}
		worker.cfg.Now = time.Now
		began := time.Now()
		w.deliver(t.Context(), worker, body(t))
		require.Equal(t, 2*time.Second, time.Since(began).Round(time.Millisecond))
		require.Equal(t, "ack", w.steps[len(w.steps)-1])
	})
}

// A mail server may answer the final dot after minutes. The lease is extended meanwhile, and a
// successor replaces the delivery. The end of the drain time ends the wait, and the unknown outcome is recorded.
func TestWaitForASlowServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		drained time.Duration
		steps   []string
	}{
		"until it answers":        {time.Hour, []string{"claim", "store mail", sending, retry10s, "ack", "extend", "extend", "accepted"}},
		"until the drain is over": {20 * time.Second, []string{"claim", "store mail", sending, retry10s, "ack", "extend", "ambiguous"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.slowDot, w.settled = 40*time.Second, settledAs(delivery.Sent, 0)
				ctx, cancel := context.WithTimeout(t.Context(), c.drained)
				defer cancel()
				w.deliver(ctx, w.worker(), body(t))
				require.Equal(t, c.steps, w.steps)
			})
		})
	}
}

// Postgres may not answer at all, and the lease must not end because of one such call.
func TestLeaseIsExtendedAfterACallWithoutAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		worker := w.worker()
		worker.cfg.Retry.Timeout = 10 * time.Second
		w.hangs, w.slowDot, w.settled = 1, 40*time.Second, settledAs(delivery.Sent, 0)
		w.deliver(t.Context(), worker, body(t))
		require.Equal(t, []string{"claim", "store mail", sending, retry10s, "ack", "extend", "accepted"}, w.steps)
	})
}

// Deliveries that wait for the mail server end with the service, and not with its drain time.
func TestStopEndsTheWaitOfAPausedLane(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.sendErr = &provider.SenderRejectedError{Failure: failure(provider.StageAuth)}
		w.settled = settledAs(delivery.Failed, time.Millisecond)
		worker := w.worker()
		time.AfterFunc(time.Second/2, worker.Stop)
		w.deliver(t.Context(), worker, body(t))
		require.Equal(t, []string{"claim", "store mail", sending, "transient, free", "alert sender-rejected"}, w.steps)
	})
}

func TestUnreadableMessagesAreParked(t *testing.T) {
	t.Parallel()
	for name, bad := range map[string]string{
		"not JSON":      "{",
		"no id":         `{"dedupeKey":"ticket:b1"}`,
		"id is no UUID": `{"notificationId":"42"}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			require.Equal(t, []string{dlx, "alert message-undecodable", "ack"}, w.run(t, []byte(bad)))
			require.Equal(t, bad, string(w.messages[0].Body), "the body is kept as it came")
			require.NotEmpty(t, w.messages[0].Headers[contract.HeaderReason])
		})
	}
}

// What fails for one message only must not hold its worker, whatever the error says.
func TestMessageThatFailsForItsOwnSakeIsPutAside(t *testing.T) {
	t.Parallel()
	deadLettered := []string{dlx, "alert message-failed", "ack"}
	for name, c := range map[string]struct {
		set  func(*world)
		want []string
	}{
		"Postgres cannot read its row": {func(w *world) { w.storeErr["claim"] = 1000 }, deadLettered},
		"a panic before the email is sent": {
			func(w *world) { w.render = func(delivery.Row) ([]byte, error) { panic("no such seat") } }, append([]string{"claim"}, deadLettered...),
		},
		// The outcome is unknown, so nothing is recorded: the lease ends, and the policy decides.
		"a panic after the final dot": {func(w *world) { w.panics = true }, append([]string{"claim", "store mail", sending}, deadLettered...)},
		"an outage of Postgres": {
			func(w *world) {
				w.storeErr["claim"], w.away, w.settled = 100, 92, settledAs(delivery.Sent, 0)
			}, []string{"claim", "store mail", sending, "accepted", "ack"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			c.set(w)
			require.Equal(t, c.want, w.run(t, body(t)))
		})
	}
}

func TestSuccessorIsWrittenFromTheRow(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.sendErr = &provider.TransientError{Failure: failure(provider.StageRcpt)}
	w.settled = settledAs(delivery.Failed, time.Minute)
	w.run(t, body(t))
	m := w.messages[0]
	require.Equal(t, contract.RoutingKey(contract.TicketConfirmation), m.RoutingKey, "it must find its way back")
	require.Equal(t, int32(2), m.Headers[contract.HeaderAttempt])
	require.Equal(t, events, m.Headers[contract.HeaderEventID])
	got, err := contract.DecodeMessage(m.Body)
	require.NoError(t, err)
	require.Equal(t, rowID.String(), got.NotificationID)
	require.Equal(t, []string{"A1"}, got.Data.Seats)
}

func TestAMessageThatGoesRoundKeepsItsBody(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.claims = []delivery.Claim{{Status: delivery.Failed, Wait: 9 * time.Second, Attempts: 3}}
	w.run(t, body(t))
	require.JSONEq(t, string(body(t)), string(w.messages[0].Body))
	require.Equal(t, int32(3), w.messages[0].Headers[contract.HeaderAttempt])
}

func TestLateLaneStoresOnlyWhatFailed(t *testing.T) {
	for _, test := range []struct {
		err  error
		end  delivery.Status
		want []string
	}{
		{nil, delivery.Sent, []string{"claim", "send mail", "accepted", "ack"}},
		{&provider.TransientError{Failure: failure(provider.StageRcpt)}, delivery.Failed, []string{"claim", "send mail", "store mail", "transient", retry10s, "ack"}},
	} {
		w := newWorld(t)
		w.sendErr, w.settled = test.err, settledAs(test.end, time.Second)
		synctest.Test(t, func(t *testing.T) {
			worker := w.worker()
			worker.cfg.StoreLate = true
			w.deliver(t.Context(), worker, body(t))
		})
		require.Equal(t, test.want, w.steps)
	}
}
