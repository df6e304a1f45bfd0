package sim

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/dispatch/worker"
	"mailproof/system/intake/bridge"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

// As in package config.
const (
	lease            = 45 * time.Second
	sendDeadline     = 30 * time.Second
	statementTimeout = 10 * time.Second
)

var delays = []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute}

var (
	quiet = slog.New(slog.DiscardHandler)
	count = metrics.New() // made once, because it costs more than a schedule
	// The jitter of one nanosecond is none: a schedule must repeat.
	noWait = retry.Backoff{First: 1, Max: 1}
)

var laneTypes = []contract.MailType{contract.TicketConfirmation, contract.Transactional}

// defaults are the settings of notifyd as it ships.
var defaults *config.Config

func loadDefaults(t *testing.T) {
	if defaults != nil {
		return
	}
	for _, variable := range os.Environ() { // such as those of "mailproof up"
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, config.Prefix) {
			require.NoError(t, os.Unsetenv(name))
		}
	}
	for name, value := range map[string]string{
		"DATABASE_URL": "postgres://unused", "AMQP_URLS": "amqp://unused", "KAFKA_BROKERS": "unused:1", "SMTP_ADDR": "127.0.0.1:1",
		"MAIL_FROM": "tickets@example.test",
	} {
		t.Setenv(config.Prefix+name, value)
	}
	loaded, err := config.Load()
	require.NoError(t, err)
	defaults = &loaded
}

// newProcess starts the real code: workers, the bridge or the sweeper.
func (w *world) newProcess(n int) *process {
	p := &process{w: w, n: n}
	p.ctx, p.end = context.WithCancel(context.Background())
	again := retry.Retrier{Backoff: noWait, Timeout: statementTimeout, Log: quiet, Count: count}
	messages := wakeup.Publisher{Broker: p, Backoff: noWait, Log: quiet, Count: count}
	dead := dlq.Publisher{Store: store{p}, Messages: messages, Alerts: p, Retry: again, Count: count}
	switch n {
	case bridgeN:
		b := bridge.New(bridge.Config{
			Store: store{p}, Parker: p, Alerts: p, Messages: messages, Retry: again, Metrics: count, Log: quiet,
			Timeout: statementTimeout, StaleAfter: 1e6 * time.Hour,
			CancelEach: store{p}.CancelEach, Requests: requests{p}, ApplyEach: requests{p}.ApplyEach, MarkWaiting: store{p}.MarkPublished,
		})
		h := kafka.Handler{Begin: store{p}.hold, Handle: b.Handle, Works: func(context.Context) error { return nil }, Park: b.Park, Finish: b.Finish, Retry: again}
		p.run = func(ctx context.Context) {
			from, to := w.topic.committed, w.topic.arrived
			w.note("%-19s  polls %s", "bridge", w.topic.describe(from, to))
			if h.Process(ctx, w.topic.records[from:to]) == nil {
				_ = p.step(ctx, "commit", func() {
					w.topic.committed = to
					w.noteCancellations(w.topic.records[from:to])
				})
			}
		}
	case announcerN:
		p.run = func(ctx context.Context) {
			_ = retry.Safely(func() error { return store{p}.announce(ctx, messages) }) // the next round finds the rows again
		}
	case sweepN:
		var swept []sweeper.Lane // whose lost messages it replaces
		if w.has(loses) {
			swept = []sweeper.Lane{{Type: contract.TicketConfirmation, Prefetch: 1}, {Type: contract.Transactional, Prefetch: 1}}
		}
		s := sweeper.New(sweeper.Config{
			Store: store{p}, Messages: messages, Dead: dead, Alerts: p, Depth: p, Metrics: count, Log: quiet,
			Grace: 5 * time.Minute, Batch: 100, Rate: 100, Retention: 1e6 * time.Hour, Timeout: statementTimeout, PublishTimeout: time.Minute, Lanes: swept,
		})
		letters := dlq.Syncer{Queue: p, Rows: store{p}, Discards: p, Messages: messages, Count: count, Log: quiet, Timeout: statementTimeout}
		p.run = func(ctx context.Context) {
			_ = s.Round(ctx)
			_ = retry.Safely(func() error { _, err := letters.Round(ctx, 0); return err }) // as notifyd does
		}
	default:
		workers := map[contract.MailType]*worker.Worker{}
		account, precedence := worker.NewAccount(budget.New(budget.Config{})), &worker.Precedence{}
		for _, t := range laneTypes {
			size := lanes.SizeOf(*defaults, t)
			wk := worker.New(worker.Config{
				Type: t, RetryDelays: delays, SlowSends: size.SlowSends(defaults.SlowSends), From: "shop@example.test",
				Store: store{p}, EndUnsendable: store{p}.EndUnsendable, Providers: []worker.Provider{{Sender: p, Account: account}},
				Render:   func(r delivery.Row) ([]byte, error) { return []byte(r.DedupeKey), nil },
				Messages: messages, Dead: dead, Alerts: p, Retry: again, Metrics: count, Log: quiet, Pause: accounts.Pause, Precedence: precedence,
			})
			wk.Grow(size.Consumers, size.Workers(), func(int) {})
			context.AfterFunc(p.ctx, wk.Stop)
			workers[t] = wk
		}
		p.work = func(ctx context.Context, slot int, m *message) {
			t := w.rows[m.row].mailType
			workers[t].Handle(ctx, amqp.NewDelivery(amqp.Delivery{
				Body: m.Body, Headers: m.Headers, MessageID: m.ID, Queue: t.Queue(), DeliveryCount: m.count,
			}, func() error { return p.ack(ctx, slot, m) }))
		}
	}
	return p
}

func (w *world) read() bool {
	p := w.procs[bridgeN]
	if p.slot[0].busy.Load() || w.topic.committed == w.topic.arrived {
		return false
	}
	p.start(0, "bridge", p.run)
	return true
}

// deliver gives the first message that is due to a free worker.
func (w *world) deliver(now time.Time) bool {
	i := slices.IndexFunc(w.broker.queue, func(m *message) bool { return !m.at.After(now) })
	if i < 0 {
		return false
	}
	for range processes - workerN {
		p := w.procs[workerN+w.nextWorker]
		w.nextWorker = (w.nextWorker + 1) % (processes - workerN)
		for slot := range p.slot {
			if p.slot[slot].busy.Load() || p.till().After(now) {
				continue
			}
			m := w.broker.queue[i]
			w.broker.queue = slices.Delete(w.broker.queue, i, i+1)
			p.slot[slot].unacked = m
			p.start(slot, w.rows[m.row].who, func(ctx context.Context) { p.work(ctx, slot, m) })
			return true
		}
	}
	return false
}

// sweep makes one round of the sweeper and of the dead-letter queue, if the broker loses a
// message or one was put aside. Other faults must not need their help.
func (w *world) sweep() bool {
	p := w.procs[sweepN]
	if !w.has(loses, panics, failsOn) || w.rounds == 40 || w.rounds > 0 && w.judge() == "" {
		return false
	}
	w.rounds++
	time.Sleep(time.Minute)
	p.start(0, "sweeper", p.run)
	return true
}

// broker is RabbitMQ.
type broker struct {
	queue   []*message
	letters []*message
}

type message struct {
	amqp.Message
	row   uuid.UUID
	at    time.Time // when it leaves the retry queue
	count int64
}

func (b *broker) next(now time.Time) (next time.Time) {
	for _, m := range b.queue {
		if m.at.After(now) && (next.IsZero() || m.at.Before(next)) {
			next = m.at
		}
	}
	return next
}

func (b *broker) giveBack(s *slot) {
	if s.unacked != nil {
		s.unacked.count++
		b.queue = append(b.queue, s.unacked)
		s.unacked = nil
	}
}

// Publish implements [wakeup.Broker].
func (p *process) Publish(ctx context.Context, msgs []amqp.Message) []error {
	// The bridge takes them out of a map.
	msgs = slices.SortedFunc(slices.Values(msgs), func(a, b amqp.Message) int { return bytes.Compare(a.Body, b.Body) })
	err := p.step(ctx, "publish "+msgs[0].Exchange, func() {
		for _, m := range msgs {
			body, _ := contract.DecodeMessage(m.Body)
			out := &message{Message: m, row: uuid.MustParse(body.NotificationID), at: time.Now()}
			if m.Exchange == contract.ExchangeDLQ {
				p.w.broker.letters = append(p.w.broker.letters, out)
				continue
			}
			for _, d := range delays {
				if m.Exchange == contract.RetryExchange(body.Type, d) {
					out.at = out.at.Add(d)
				}
			}
			p.w.broker.queue = append(p.w.broker.queue, out)
		}
	})
	out := make([]error, len(msgs))
	for i := range out {
		out[i] = err
	}
	return out
}

func (p *process) ack(ctx context.Context, slot int, m *message) error {
	held := false
	err := p.step(ctx, "ack", func() {
		if held = p.slot[slot].unacked == m; held {
			p.slot[slot].unacked = nil
		}
	})
	if err != nil || !held {
		return amqp.ErrStaleSession
	}
	return nil
}

// Depth implements [sweeper.Depth].
func (p *process) Depth(context.Context, string) (ready, consumers int, err error) {
	for _, m := range p.w.broker.queue {
		if !m.at.After(time.Now()) {
			ready++
		}
	}
	return ready, 4, nil
}

// Count implements [dlq.Queue].
func (p *process) Count(context.Context) (int, error) { return len(p.w.broker.letters), nil }

// Browse implements [dlq.Queue].
func (p *process) Browse(ctx context.Context, do func([]dlq.DeadLetter) error) error {
	var out []dlq.DeadLetter
	for _, m := range p.w.broker.letters {
		out = append(out, dlq.DeadLetter{Body: m.Body, Remove: func() error {
			return p.step(ctx, "remove letter", func() {
				p.w.broker.letters = slices.DeleteFunc(p.w.broker.letters, func(l *message) bool { return l == m })
			})
		}})
	}
	return do(out)
}

// Discarded implements [dlq.Discards].
func (*process) Discarded(context.Context, []delivery.Row) (map[uuid.UUID]bool, error) {
	return nil, nil
}

// CountDeadLetters implements [dlq.Discards].
func (p *process) CountDeadLetters(context.Context) (dead int, err error) {
	for _, r := range p.w.rows {
		if r.row().Status == delivery.Dead {
			dead++
		}
	}
	return dead, nil
}

// Park implements [bridge.Parker]: no event is malformed.
func (p *process) Park(context.Context, ...parked.Event) error {
	p.w.violation("lost: an event was parked")
	return nil
}

// Raise implements the Alerts of all packages.
func (p *process) Raise(ctx context.Context, a ...alerts.Alert) error {
	_, err := p.RaiseNew(ctx, a...)
	return err
}

// RaiseNew implements [sweeper.Alerts].
func (p *process) RaiseNew(ctx context.Context, all ...alerts.Alert) (fresh int, err error) {
	if len(all) == 0 {
		return 0, nil
	}
	err = p.step(ctx, "alert "+string(all[0].Kind), func() {
		for _, a := range all {
			if id := string(a.Kind) + " " + a.Subject + " " + a.Occurrence; !p.w.alerts[id] {
				p.w.alerts[id] = true
				fresh++
			}
			p.w.alerts[string(a.Kind)+" "+a.Subject] = true
		}
	})
	return fresh, err
}

// Close implements [provider.EmailSender].
func (*process) Close() error { return nil }

// Send implements [provider.EmailSender]: the mail server, and what package provider says about it.
func (p *process) Send(ctx context.Context, m provider.Message, beforeCommit func() error) (string, error) {
	began, a := time.Now(), p.slot[slotOf(ctx)].attempt
	failure := func(stage provider.Stage, code int, err error) error {
		f := provider.Failure{Stage: stage, Code: code, Err: err}
		switch {
		case err.Error() == string(rejected):
			f.Code = 550
			a.email.rejected = true
			return &provider.PermanentError{Failure: f}
		case err.Error() == string(notAllowed):
			f.Code = 535
			return &provider.SenderRejectedError{Failure: f}
		case code == 0 && stage == provider.StageConnect:
			f.Unavailable, f.Free = true, true
		}
		return &provider.TransientError{Failure: f}
	}
	if err := p.step(ctx, "connect", func() {}); err != nil {
		return "", failure(provider.StageConnect, 0, err)
	}
	if time.Since(began) >= sendDeadline {
		return "", failure(provider.StageRcpt, 0, context.DeadlineExceeded)
	}
	if err := beforeCommit(); err != nil {
		return "", failure(provider.StageDot, 0, err)
	}
	err := p.step(ctx, "dot", func() {
		p.w.checkMessage(a.email, m)
		a.store(p.w)
	})
	switch {
	case err == nil:
		return "250", nil
	case a.stored:
		return "", &provider.AmbiguousError{Failure: provider.Failure{Stage: provider.StageDot, Err: err}}
	}
	return "", failure(provider.StageDot, 451, err)
}
