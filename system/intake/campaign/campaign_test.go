package campaign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	today   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	errDied = errors.New("the process has died")
)

// world keeps what outlives a process: rows, queues, stopped campaigns.
type world struct {
	mu      sync.Mutex
	rows    map[string]*delivery.Row // by dedupe key
	wakeUps map[string][]string      // exchanges of the messages, by dedupe key
	stopped map[string]bool
	purged  bool
	steps   []string
	away    map[string]int
	log     bytes.Buffer
	hooks   map[string]func() // called once before a step
}

func newWorld() *world {
	return &world{rows: map[string]*delivery.Row{}, wakeUps: map[string][]string{}, stopped: map[string]bool{}, away: map[string]int{}, hooks: map[string]func(){}}
}

// step counts one step of a process; a dead process makes none.
func (w *world) step(name string) error {
	if hook := w.hooks[name]; hook != nil {
		delete(w.hooks, name)
		hook()
	}
	if w.away[name] > 0 {
		w.away[name]--
		return errors.New("away")
	}
	w.steps = append(w.steps, name)
	return nil
}

func (w *world) CampaignStopped(_ context.Context, id string) (*time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.step("look"); err != nil {
		return nil, err
	}
	if w.stopped[id] {
		return &today, nil
	}
	return nil, nil
}

func (w *world) CampaignPurged(context.Context, string) (bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.purged, nil
}

func (w *world) StopCampaign(_ context.Context, id string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.step("stop"); err != nil {
		return err
	}
	w.stopped[id] = true
	return nil
}

func (*world) CountDue(context.Context, contract.MailType) (int64, error) { return 0, nil }

func (w *world) Campaign(context.Context, string) (delivery.CampaignState, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return delivery.CampaignState{Total: int64(len(w.rows)), Counts: map[delivery.Status]int64{delivery.Pending: int64(len(w.rows))}}, w.step("count")
}

func (w *world) Insert(_ context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.step("insert"); err != nil {
		return nil, err
	}
	if w.purged {
		return nil, delivery.ErrCampaignPurged
	}
	out := make([]delivery.Inserted, len(rows))
	for i, r := range rows {
		have, ok := w.rows[r.DedupeKey]
		if !ok {
			have = &delivery.Row{
				ID: uuid.NewV7(), DedupeKey: r.DedupeKey, Status: delivery.Pending, Recipient: r.Recipient, Payload: r.Payload, Type: r.Type,
				CampaignID: &r.CampaignID, EventID: &r.EventID, ExpiresAt: r.ExpiresAt, SendAfter: r.SendAfter,
			}
			w.rows[r.DedupeKey] = have
		}
		out[i] = delivery.Inserted{ID: have.ID, New: !ok, Status: have.Status, Published: have.PublishedAt != nil, Scheduled: have.SendAfter != nil}
	}
	return out, nil
}

func (w *world) MarkPublished(_ context.Context, ids []uuid.UUID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.step("mark"); err != nil {
		return err
	}
	for _, r := range w.rows {
		for _, id := range ids {
			if r.ID == id {
				r.PublishedAt = &today
			}
		}
	}
	return nil
}

func (w *world) Publish(_ context.Context, msgs []amqp.Message) []error {
	w.mu.Lock()
	defer w.mu.Unlock()
	errs := make([]error, len(msgs))
	if err := w.step("publish"); err != nil {
		for i := range errs {
			errs[i] = amqp.ErrUnconfirmed
		}
		return errs
	}
	for _, m := range msgs {
		msg, err := contract.DecodeMessage(m.Body)
		if err != nil {
			panic(err)
		}
		w.wakeUps[msg.DedupeKey] = append(w.wakeUps[msg.DedupeKey], m.Exchange)
	}
	return errs
}

func (*world) OfCampaign(context.Context, string) (map[string]int64, error) {
	return map[string]int64{"bounced": 1}, nil
}

func (w *world) service(change ...func(*Config)) *Service {
	m := metrics.New()
	quick := retry.Backoff{First: time.Microsecond, Max: time.Microsecond}
	log := slog.New(slog.NewTextHandler(&w.log, nil))
	cfg := Config{
		Store: w, Reports: w, Metrics: m, Log: log, Step: time.Second, Window: 1, Batch: 2, Now: func() time.Time { return today },
		Messages:    wakeup.Publisher{Broker: w, Backoff: quick, Log: slog.New(slog.DiscardHandler), Count: m},
		Retry:       retry.Retrier{Backoff: quick, Log: slog.New(slog.DiscardHandler), Count: m},
		IsDataError: func(err error) bool { return errors.Is(err, errDied) },
	}
	for _, c := range change {
		c(&cfg)
	}
	return New(cfg)
}

func line(to string) string {
	return fmt.Sprintf(`{"to":%q,"data":{"headline":"Half price","text":"Tonight."}}`, to)
}

func request(lines ...string) Request {
	return Request{ID: "spring", Template: contract.TemplateOffer, Lines: strings.NewReader(strings.Join(lines, "\n"))}
}

// five emails are three batches of two, two and one.
func five() Request {
	return request(line("a@x"), line("b@x"), line("c@x"), line("d@x"), line("e@x"))
}

func TestSend(t *testing.T) {
	t.Parallel()
	w := newWorld()
	r, err := w.service().Send(t.Context(), five())
	require.NoError(t, err)
	require.Equal(t, Receipt{Campaign: "spring", Read: 5, New: 5}, r)
	require.Len(t, w.rows, 5)
	row := w.rows[contract.CampaignKey("spring", "a@x")]
	require.Equal(t, "spring", *row.CampaignID)
	require.Equal(t, row.DedupeKey, *row.EventID)
	require.Equal(t, contract.Marketing, row.Type)
	require.JSONEq(t, `{"template":"offer","data":{"headline":"Half price","text":"Tonight."}}`, string(row.Payload))
	require.Equal(t, []string{contract.Exchange}, w.wakeUps[row.DedupeKey])
	require.NotContains(t, w.steps, "mark")

	// Again, with one more.
	r, err = w.service().Send(t.Context(), request(line("e@x"), line("A@X "), "", line("f@x"), line("F@x")))
	require.NoError(t, err)
	require.Equal(t, Receipt{Campaign: "spring", Read: 4, New: 1, Known: 3}, r)
	require.Len(t, w.wakeUps[contract.CampaignKey("spring", "f@x")], 1)
	require.NotContains(t, w.log.String(), "@", "a recipient is in the log")
}

func TestEachRowHasTheUnsubscribeURL(t *testing.T) {
	t.Parallel()
	w := newWorld()
	_, err := w.service(func(c *Config) { c.UnsubscribeURL = "https://x.test/u" }).Send(t.Context(), request(line("a@x")))
	require.NoError(t, err)
	require.Contains(t, string(w.rows[contract.CampaignKey("spring", "a@x")].Payload), `"unsubscribe_url":"https://x.test/u"`)
}

func TestOnlyTheFirstRepeatPublishesTheWaitingRowsAgain(t *testing.T) {
	t.Parallel()
	w := newWorld()
	_, err := w.service().Send(t.Context(), five())
	require.NoError(t, err)
	sent := contract.CampaignKey("spring", "a@x")
	w.rows[sent].Status = delivery.Sent
	w.away["mark"] = 1
	for range 3 {
		_, err := w.service().Send(t.Context(), five())
		require.NoError(t, err)
		for key := range w.rows {
			want := 2
			if key == sent {
				want = 1
			}
			require.Len(t, w.wakeUps[key], want, key)
		}
	}
}

func TestDependenciesUnavailable(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.away = map[string]int{"look": 1, "insert": 2, "publish": 2}
	r, err := w.service().Send(t.Context(), five())
	require.NoError(t, err)
	require.Equal(t, 5, r.New)
}

// Away for longer than a step may take: the caller learns of it, and what was
// done is counted.
func TestDependencyUnavailableForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.away = map[string]int{"publish": 1 << 30}
		slow := func(c *Config) {
			c.Messages.Backoff = retry.Default()
			c.Step = 30 * time.Second
		}
		began := time.Now()
		r, err := w.service(slow).Send(t.Context(), five())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 30*time.Second, time.Since(began))
		require.Equal(t, 2, r.New, "no batch was begun after the one that failed")
		w.away = nil
		r, err = w.service(slow).Send(t.Context(), five())
		require.NoError(t, err)
		require.Equal(t, Receipt{Campaign: "spring", Read: 5, New: 3, Known: 2}, r)
		for key, wakeUps := range w.wakeUps {
			require.Len(t, wakeUps, 1, key)
		}
	})
}

func TestAStopThatWasNotStoredIsAnError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.away = map[string]int{"stop": 1 << 30}
		err := w.service(func(c *Config) { c.Retry.Backoff = retry.Default() }).Stop(t.Context(), "spring")
		require.ErrorContains(t, err, "stop campaign")
		require.NotContains(t, w.log.String(), "campaign stopped")
	})
}

func TestAnAddressInAnArrayMustBeUTF8(t *testing.T) {
	t.Parallel()
	_, err := newWorld().service().Send(t.Context(), request("[\"zo\xeb@x\"]"))
	require.ErrorContains(t, err, "not UTF-8")
}

func TestBadLines(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ line, reason string }{
		"no JSON":        {`{"to"`, "unexpected EOF"},
		"no object":      {`["a@x"]`, "cannot unmarshal"},
		"two objects":    {line("c@x") + line("d@x"), "more than one JSON object"},
		"no address":     {line("nobody"), "not of the form name@domain"},
		"no recipient":   {`{"data":{"headline":"h","text":"t"}}`, "empty"},
		"unknown field":  {`{"to":"c@x","data":{"headlnie":"h","text":"t"}}`, "headlnie"},
		"no words":       {`{"to":"c@x","data":{"headline":"h"}}`, "data.text"},
		"a NUL":          {`{"to":"c@x","data":{"headline":"h\u0000","text":"t"}}`, "U+0000"},
		"Latin-1":        {strings.Replace(line("c@x"), "Half", "H\xe4lf", 1), "not UTF-8"},
		"two recipients": {line("c@x,d@x"), "character that no mailbox has"},
		"far too long":   {line(strings.Repeat("c", maxLine)), "longer than 1048576 bytes"},
	} {
		w := newWorld()
		r, err := w.service().Send(t.Context(), request(line("a@x"), line("b@x"), line("e@x"), "", c.line, line("z@x")))
		var bad *LineError
		require.ErrorAs(t, err, &bad, name)
		require.Equal(t, 5, bad.Line, name)
		require.Contains(t, bad.Reason, c.reason, name)
		require.Equal(t, Receipt{Campaign: "spring"}, r, name)
		require.Empty(t, w.rows, name)
		require.NotContains(t, w.log.String(), "@x", name)
	}
}

// breaking is a body whose connection is lost in the middle of a line.
type breaking struct{ rest io.Reader }

func (b *breaking) Read(p []byte) (int, error) {
	n, err := b.rest.Read(p)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func TestABodyThatBreaksOff(t *testing.T) {
	t.Parallel()
	w := newWorld()
	req := request()
	req.Lines = &breaking{strings.NewReader(line("a@x") + "\n" + line("b@x") + "\n" + line("c@x") + "\n" + `{"to":"d@`)}
	r, err := w.service().Send(t.Context(), req)
	require.ErrorIs(t, err, ErrBody)
	require.Equal(t, Receipt{Campaign: "spring"}, r)
	require.Empty(t, w.rows)
}

func TestAnInterruptionEndsTheStoring(t *testing.T) {
	t.Parallel()
	w := newWorld()
	ctx, cancel := context.WithCancel(t.Context())
	w.hooks["publish"] = cancel
	var lines []string
	for i := range 1000 {
		lines = append(lines, line(fmt.Sprintf("r%d@x", i)))
	}
	r, err := w.service().Send(ctx, request(lines...))
	require.ErrorIs(t, err, context.Canceled)
	require.Less(t, r.New, 1000)
	require.Len(t, w.rows, r.New)
	require.Len(t, w.wakeUps, r.New)
}

func TestCallerGone(t *testing.T) {
	t.Parallel()
	w := newWorld()
	ctx, cancel := context.WithCancel(t.Context())
	w.hooks["publish"] = cancel
	_, err := w.service().Send(ctx, request(line("a@x"), line("b@x")))
	require.NoError(t, err)
	require.Equal(t, []string{"look", "look", "insert", "publish"}, w.steps)
}

func TestStoppedUnderWay(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.hooks["publish"] = func() { w.stopped["spring"] = true }
	r, err := w.service().Send(t.Context(), five())
	require.ErrorIs(t, err, ErrStopped)
	require.Equal(t, 2, r.New)
	require.Len(t, w.rows, 2)
}

func TestRequestsThatCannotBeRight(t *testing.T) {
	t.Parallel()
	soon, later := today.Add(time.Hour), today.Add(2*time.Hour)
	for want, change := range map[string]func(*Request){
		"letters, digits":                 func(r *Request) { r.ID = "a b" },
		`unknown template ""`:             func(r *Request) { r.Template = "" },
		"ticket-confirmed":                func(r *Request) { r.Template = contract.TemplateTicketConfirmed },
		"expire before they may be sent":  func(r *Request) { r.SendAfter, r.ExpiresAt = &later, &soon },
		"expire before they may be sent ": func(r *Request) { r.SendAfter, r.ExpiresAt = &soon, &soon },
	} {
		w := newWorld()
		req := five()
		change(&req)
		_, err := w.service().Send(t.Context(), req)
		require.ErrorIs(t, err, ErrInvalid)
		require.ErrorContains(t, err, strings.TrimSpace(want))
		require.Empty(t, w.steps)
	}
	for _, id := range []string{"", "a:b"} {
		require.ErrorIs(t, newWorld().service().Stop(t.Context(), id), ErrInvalid)
		_, err := newWorld().service().Show(t.Context(), id)
		require.ErrorIs(t, err, ErrInvalid)
	}
}

// An email for later has a row, and no message before it is due.
func TestSendAfter(t *testing.T) {
	t.Parallel()
	w := newWorld()
	req := request(line("a@x"))
	at, end := today.Add(time.Hour), today.Add(2*time.Hour)
	req.SendAfter, req.ExpiresAt = &at, &end
	r, err := w.service().Send(t.Context(), req)
	require.NoError(t, err)
	require.Equal(t, 1, r.New)
	row := w.rows[contract.CampaignKey("spring", "a@x")]
	require.Equal(t, []time.Time{at, end}, []time.Time{*row.SendAfter, *row.ExpiresAt})
	require.Empty(t, w.wakeUps)
}

// endless gives lines for as long as somebody reads.
type endless struct{ n, most int }

func (e *endless) Read(p []byte) (int, error) {
	if e.n == e.most {
		return 0, io.EOF
	}
	e.n++
	return copy(p, line(fmt.Sprintf("r%d@x", e.n))+"\n"), nil
}

// slow is a store that lets nothing through until it is released.
type slow struct {
	*world
	gate chan struct{}
}

func (s slow) Insert(ctx context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error) {
	<-s.gate
	return s.world.Insert(ctx, rows)
}

// Reading waits for the batches under way: what is held in memory does not grow
// with the call.
func TestReadingIsHeldBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		gate := make(chan struct{})
		body := &endless{most: 1000}
		lines, err := openLines(body, request(), &notes{})
		require.NoError(t, err)
		in := &intake{service: w.service(func(c *Config) { c.Store, c.Window = slow{w, gate}, 3 }), request: request()}
		done := make(chan error, 1)
		go func() { done <- in.store(t.Context(), lines) }()
		synctest.Wait()
		// Three batches under way, and one that was read and waits; the scanner
		// may hold a line more.
		require.LessOrEqual(t, body.n, 4*2+1)
		close(gate)
		require.NoError(t, <-done)
		require.Equal(t, Receipt{Read: 1000, New: 1000}, in.receipt)
	})
}

func TestBatchesAreBoundedByBytes(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(strings.Repeat("word ", 399)+"\n\n", 20)
	var body strings.Builder
	for i := range 60 {
		fmt.Fprintf(&body, `{"to":"r%d@x","data":{"headline":"h","text":%q}}`+"\n", i, long)
	}
	l, err := openLines(strings.NewReader(body.String()), request(), &notes{})
	require.NoError(t, err)
	first, err := l.batch(500)
	require.NoError(t, err)
	require.LessOrEqual(t, len(first), 27, "a megabyte and the line that passes it")
	rest, err := l.batch(500)
	require.NoError(t, err)
	require.NotEmpty(t, rest)
}
