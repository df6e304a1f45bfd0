package amqp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/proxy"
	"mailproof/internal/testwait"
)

func messages(exchange, key string, n int) []Message {
	out := make([]Message, n)
	for i := range out {
		out[i] = Message{Exchange: exchange, RoutingKey: key, ID: fmt.Sprint("m", i), Headers: map[string]any{"x-attempt": int64(i)}, Body: []byte(`{}`)}
	}
	return out
}

// publishBehindProxy starts a publisher whose connection the test can break.
func publishBehindProxy(t *testing.T, cfg Config) (b *broker, q string, px *proxy.Proxy, p *Publisher, st *stateLog) {
	t.Helper()
	b = connect(t)
	q = b.queue(nil)
	px, through := newProxy(t, b.url)
	cfg.URLs = []string{through}
	p, st = startPublisher(t, cfg)
	st.await(t, StateConnected)
	return b, q, px, p, st
}

func TestPublishConfirmsInOrder(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	p, _ := startPublisher(t, Config{URLs: []string{b.url}})

	const n = window + 500 // more than fits into the window
	for i, err := range p.Publish(t.Context(), messages("", q, n)) {
		require.NoError(t, err, "message %d", i)
	}

	got := b.take(q)
	require.Len(t, got, n)
	for i, d := range got {
		require.Equal(t, fmt.Sprint("m", i), d.MessageId)
		require.Equal(t, uint8(amqp091.Persistent), d.DeliveryMode)
		require.Equal(t, int64(i), d.Headers["x-attempt"])
	}
}

func TestPublishUnroutable(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	p, _ := startPublisher(t, Config{URLs: []string{b.url}})

	// The same message id everywhere: a return must still find its message.
	var msgs []Message
	for i := range 1000 {
		m := Message{RoutingKey: q, ID: "same", Body: []byte("x")}
		if i%3 == 0 {
			m.RoutingKey = "no.such.queue"
		}
		msgs = append(msgs, m)
	}
	for i, err := range p.Publish(t.Context(), msgs) {
		if i%3 == 0 {
			require.ErrorIs(t, err, ErrUnroutable, "message %d", i)
			require.ErrorContains(t, err, "NO_ROUTE")
		} else {
			require.NoError(t, err, "message %d", i)
		}
	}
	require.Len(t, b.take(q), 666)
}

// A channel that has asked a dying leader refuses for ever; here a full queue
// stands for it. The publisher asks over another channel, and goes on where the
// queue takes messages again.
func TestRefusalsThatLastEndTheSession(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(amqp091.Table{"x-max-length": int64(1), "x-overflow": "reject-publish"})
	p, st := startPublisher(t, Config{URLs: []string{b.url}})
	st.await(t, StateConnected)

	testwait.Until(t, func() bool {
		_ = p.Publish(t.Context(), messages("", q, 1))
		return slices.Contains(st.all(), StateLost)
	}, "another session")
	b.take(q)
	testwait.Until(t, func() bool {
		return p.Publish(t.Context(), messages("", q, 1))[0] == nil
	}, "the emptied queue takes a message")
}

// A nack is told from a lost confirm, and a header that cannot be encoded
// spoils its own message only.
func TestPublishBadHeaderSpoilsOnlyItsMessage(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	p, st := startPublisher(t, Config{URLs: []string{b.url}})

	msgs := messages("", q, 3)
	msgs[1].Headers["bad"] = struct{}{}
	errs := p.Publish(t.Context(), msgs)
	require.NoError(t, errs[0])
	require.ErrorIs(t, errs[1], ErrNotSent)
	require.NoError(t, errs[2])
	require.Equal(t, []State{StateConnected}, st.all())
	require.Len(t, b.take(q), 2)
}

// ADR 0005: of 2,000 publishes on a cut link 576 were stored and reported
// false. Here the broker's answers are held back, so that every message is in
// doubt, and then the link is cut.
func TestCutLinkLeavesPublishesUnknownNotRefused(t *testing.T) {
	t.Parallel()
	b, q, px, p, st := publishBehindProxy(t, Config{})
	require.NoError(t, p.Publish(t.Context(), messages("", q, 1))[0])

	px.StallAnswers(true)
	const n = 500
	result := make(chan []error)
	go func() { result <- p.Publish(t.Context(), messages("", q, n)) }()
	testwait.Until(t, func() bool { return b.ready(q) == n+1 }, "the broker has stored them")
	px.Reset()
	px.StallAnswers(false)

	for i, err := range <-result {
		require.ErrorIs(t, err, ErrUnconfirmed, "message %d", i)
		require.NotErrorIs(t, err, ErrRefused)
		require.ErrorContains(t, err, "closed")
	}
	st.await(t, StateLost)
	st.await(t, StateConnected)
	require.NoError(t, p.Publish(t.Context(), messages("", q, 1))[0], "the next session works")
	require.Len(t, b.take(q), n+2, "nothing that was written is written again")
}

func TestPublishGoesOnOverTheNextSession(t *testing.T) {
	t.Parallel()
	b, q, px, p, _ := publishBehindProxy(t, Config{})

	px.StallAnswers(true)
	const n = 3 * window // two thirds cannot be written before a confirm comes
	result := make(chan []error)
	go func() { result <- p.Publish(t.Context(), messages("", q, n)) }()
	testwait.Until(t, func() bool { return b.ready(q) == window }, "the window is full")
	px.Reset()
	px.StallAnswers(false)

	unknown := 0
	for i, err := range <-result {
		if err != nil {
			require.ErrorIs(t, err, ErrUnconfirmed, "message %d", i)
			unknown++
		}
	}
	require.Equal(t, window, unknown)
	require.Len(t, b.take(q), n)
}

func TestConfirmTimeoutEndsOnlyTheWait(t *testing.T) {
	t.Parallel()
	_, q, px, p, st := publishBehindProxy(t, Config{ConfirmTimeout: 300 * time.Millisecond})

	for range silences + 2 { // late confirms are confirms, however often they are late
		px.StallAnswers(true)
		for _, err := range p.Publish(t.Context(), messages("", q, 3)) {
			require.ErrorIs(t, err, ErrUnconfirmed)
			require.ErrorContains(t, err, "no confirm within 300ms")
		}
		px.StallAnswers(false)
		// The late confirms free their places; unroutable ones leave nothing behind.
		awaitEmptyWindow(t, p)
	}
	requireConfirmedSoonerOrLater(t, p, q)
	require.Equal(t, []State{StateConnected}, st.all(), "the session lives on")
}

// requireConfirmedSoonerOrLater is for a publisher whose confirm timeout is shorter than a busy
// broker may need.
func requireConfirmedSoonerOrLater(t *testing.T, p *Publisher, q string) {
	t.Helper()
	if err := p.Publish(t.Context(), messages("", q, 1))[0]; err != nil {
		require.ErrorContains(t, err, "no confirm within")
	}
	awaitEmptyWindow(t, p)
}

func awaitEmptyWindow(t *testing.T, p *Publisher) {
	t.Helper()
	testwait.Until(t, func() bool {
		s, err := p.session(t.Context())
		require.NoError(t, err)
		s.reap()
		return len(s.slots) == 0
	}, "the window is empty")
}

// A quorum queue that waits for a lost message confirms no later one of the channel. At low
// traffic, only the time shows it.
func TestDestinationThatConfirmsNothingEndsTheSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPubSession(&Connection{}, Config{}.withDefaults(), &queueFailures{})
		timer := time.NewTimer(0)
		for range 2 {
			require.Empty(t, s.failed)
			lost := inflight{to: destination{key: "queue"}, confirm: new(amqp091.DeferredConfirmation), until: time.Now().Add(s.timeout)}
			require.ErrorIs(t, s.settle(t.Context(), lost, timer), ErrUnconfirmed)
			time.Sleep(time.Hour)
		}
		require.Len(t, s.failed, 1)
	})
}

func TestPublishContextEndsWhileUnconfirmed(t *testing.T) {
	t.Parallel()
	b, q, px, p, _ := publishBehindProxy(t, Config{ConfirmTimeout: time.Hour})
	px.StallAnswers(true)
	giveUp := beginPublish(t, p, q)
	testwait.Until(t, func() bool { return b.ready(q) == 1 }, "the broker has the message")
	err := giveUp()
	require.ErrorIs(t, err, ErrUnconfirmed)
	require.ErrorIs(t, err, context.Canceled)
}

// beginPublish publishes one message. giveUp ends its context, and returns its result.
func beginPublish(t *testing.T, p *Publisher, q string) (giveUp func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- p.Publish(ctx, messages("", q, 1))[0] }()
	return func() error { cancel(); return <-result }
}

// Half a window of publishes that nobody waits for any more is a session that
// confirms nothing: it is given up.
func TestSessionThatConfirmsNothingIsGivenUp(t *testing.T) {
	t.Parallel()
	_, q, px, p, st := publishBehindProxy(t, Config{ConfirmTimeout: 300 * time.Millisecond})
	px.StallAnswers(true)
	for _, err := range p.Publish(t.Context(), messages("", q, window/2)) {
		require.ErrorIs(t, err, ErrUnconfirmed)
	}
	st.await(t, StateLost)
	px.StallAnswers(false)
	st.await(t, StateConnected)
	requireConfirmedSoonerOrLater(t, p, q)
}

func TestPublishWaitsForABroker(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	px, through := newProxy(t, b.url)
	px.Refuse(true)
	p, st := startPublisher(t, Config{URLs: []string{through}})
	st.await(t, StateWaiting)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := p.Publish(ctx, messages("", q, 1))[0]
	require.ErrorIs(t, err, ErrNotSent)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	result := make(chan []error)
	go func() { result <- p.Publish(t.Context(), messages("", q, 1)) }()
	px.Refuse(false)
	require.NoError(t, (<-result)[0])
}

func TestPublishAfterTheEnd(t *testing.T) {
	t.Parallel()
	b := connect(t)
	p := NewPublisher(Config{URLs: []string{b.url}})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, p.Run(ctx))
	require.ErrorIs(t, p.Publish(t.Context(), messages("", "q", 1))[0], ErrNotSent)
	require.False(t, p.Connected())
}

// The broker closes the channel of a publish to an exchange that is not there.
func TestMissingExchangeCostsTheSessionNotTheProcess(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	p, st := startPublisher(t, Config{URLs: []string{b.url}})
	err := p.Publish(t.Context(), messages("no.such.exchange", q, 1))[0]
	require.ErrorIs(t, err, ErrUnconfirmed)
	require.ErrorContains(t, err, "no exchange 'no.such.exchange'")
	st.await(t, StateLost)
	require.NoError(t, p.Publish(t.Context(), messages("", q, 1))[0])
}

// It runs alone, because the alarm is for every publisher.
func TestBlockedConnectionHoldsPublishersBack(t *testing.T) {
	b := connect(t)
	q := b.queue(nil)
	p, st := startPublisher(t, Config{URLs: []string{b.url}})
	st.await(t, StateConnected)
	node := rabbit(t).Nodes()[0]
	alarm := func(on bool) { require.NoError(t, rabbit(t).Alarm(context.WithoutCancel(t.Context()), node, on)) }
	t.Cleanup(func() { alarm(false) })
	alarm(true)
	giveUp := beginPublish(t, p, q)
	st.await(t, StateBlocked) // the broker says so only after a publish
	require.ErrorIs(t, giveUp(), ErrUnconfirmed)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, p.Publish(ctx, messages("", q, 1))[0], ErrNotSent)

	alarm(false)
	st.await(t, StateUnblocked)
	require.NoError(t, p.Publish(t.Context(), messages("", q, 1))[0])
	require.Len(t, b.take(q), 2)
}

// It runs alone, because the alarm is for every publisher.
func TestAProbeTellsANewConnectionOfAnAlarm(t *testing.T) {
	b := connect(t)
	node := rabbit(t).Nodes()[0]
	alarm := func(on bool) { require.NoError(t, rabbit(t).Alarm(context.WithoutCancel(t.Context()), node, on)) }
	t.Cleanup(func() { alarm(false) })
	alarm(true)
	p, st := startPublisher(t, Config{URLs: []string{b.url}, Setup: Topology{}.Declare, ConfirmTimeout: time.Hour})
	st.await(t, StateConnected)
	probed := make(chan error, 1)
	go func() { probed <- p.ProbeAlarm(t.Context()) }()
	st.await(t, StateBlocked)
	require.Empty(t, probed, "the broker has confirmed the probe during the alarm")

	alarm(false)
	require.NoError(t, <-probed)
}

func TestConcurrentPublishersKeepTheirOrder(t *testing.T) {
	t.Parallel()
	b := connect(t)
	p, _ := startPublisher(t, Config{URLs: []string{b.url}})
	var wg sync.WaitGroup
	for range 8 {
		q := b.queue(nil)
		wg.Go(func() {
			for range 5 {
				for _, err := range p.Publish(t.Context(), messages("", q, 300)) {
					assert.NoError(t, err)
				}
			}
		})
		t.Cleanup(func() {
			got := b.take(q)
			require.Len(t, got, 1500)
			for i, d := range got {
				require.Equal(t, fmt.Sprint("m", i%300), d.MessageId)
			}
		})
	}
	wg.Wait()
}

func TestSetupErrorIsReportedAndRetried(t *testing.T) {
	t.Parallel()
	b := connect(t)
	q := b.queue(nil)
	var mu sync.Mutex
	calls := 0
	p, st := startPublisher(t, Config{URLs: []string{b.url}, Setup: func(context.Context, Declarer) error {
		mu.Lock()
		defer mu.Unlock()
		calls++
		if calls == 1 {
			return errors.New("not yet")
		}
		return nil
	}})
	st.await(t, StateWaiting)
	require.ErrorContains(t, st.errs[0], "setup: not yet")
	require.NoError(t, p.Publish(t.Context(), messages("", q, 1))[0])
}

func TestOwnHeadersDropsWhatTheBrokerWrote(t *testing.T) {
	t.Parallel()
	got := ownHeaders(map[string]any{
		"x-attempt": int64(2), "x-death": "d", "x-first-death-queue": "q", "x-last-death-reason": "r", "x-delivery-count": int64(1),
	})
	require.Equal(t, amqp091.Table{"x-attempt": int64(2)}, got)
}

// A link that goes silent without closing is given up after three heartbeats.
func TestSilentLinkIsGivenUp(t *testing.T) {
	t.Parallel()
	_, q, px, p, st := publishBehindProxy(t, Config{Heartbeat: time.Second})
	px.StallAnswers(true)
	err := p.Publish(t.Context(), messages("", q, 1))[0] // long before the confirm timeout
	require.ErrorIs(t, err, ErrUnconfirmed)
	require.ErrorContains(t, err, "connection closed")
	st.await(t, StateLost)
	px.StallAnswers(false)
	st.await(t, StateConnected)
}

// However the link breaks, the answers add up: what is confirmed is stored, what
// was not sent is not, and nothing is stored twice.
func TestAnswersAddUpWhileLinksBreak(t *testing.T) {
	t.Parallel()
	b, q, px, p, _ := publishBehindProxy(t, Config{})

	const callers, rounds, batch = 4, 10, 100
	var mu sync.Mutex
	answers := make(map[string]error)
	var wg sync.WaitGroup
	for c := range callers {
		wg.Go(func() {
			for r := range rounds {
				msgs := messages("", q, batch)
				for i := range msgs {
					msgs[i].ID = fmt.Sprintf("%d.%d.%d", c, r, i)
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				errs := p.Publish(ctx, msgs)
				cancel()
				mu.Lock()
				for i, err := range errs {
					answers[msgs[i].ID] = err
				}
				if r%3 == c%3 {
					px.Reset()
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	require.Len(t, answers, callers*rounds*batch)

	stored := make(map[string]int)
	for _, d := range b.take(q) {
		stored[d.MessageId]++
	}
	unknown := 0
	for id, err := range answers {
		require.LessOrEqual(t, stored[id], 1, "%s: written twice", id)
		switch {
		case err == nil:
			require.Equal(t, 1, stored[id], "%s: confirmed and not there", id)
		case errors.Is(err, ErrNotSent):
			require.Zero(t, stored[id], "%s: said not to be sent", id)
		default:
			require.ErrorIs(t, err, ErrUnconfirmed)
			unknown++
		}
	}
	t.Logf("%d answers, %d unknown", len(answers), unknown)
}
