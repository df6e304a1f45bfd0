package mail_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/internal/budget"
	"mailproof/system/mail"
	"mailproof/system/mail/mailtest"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/metrics"
)

// These tests join senders and budgets as the workers do, in synctest over net.Pipe.

// The ways in which a server enforces its limit. "silence" greets when another connection ends, "never" does not.
var overLimit = []string{"421", "reset", "refused", "silence", "never"}

// limitedServer serves cap(places) connections, and takes emailTime for each email.
type limitedServer struct {
	overLimit string
	emailTime time.Duration
	places    chan struct{}

	resetEvery    atomic.Int64
	slowEvery     atomic.Int64 // every so many greetings take 3 s
	down          atomic.Bool
	dials, served atomic.Int64
	store         memoryStore
}

func newLimitedServer(limit int, overLimit string) *limitedServer {
	return &limitedServer{overLimit: overLimit, emailTime: 200 * time.Millisecond, places: make(chan struct{}, limit), store: memoryStore{rows: map[string]budget.Row{}}}
}

func (s *limitedServer) dial(context.Context, string, string) (net.Conn, error) {
	dials, every := s.dials.Add(1), s.resetEvery.Load()
	if s.down.Load() || every > 0 && dials%every == 0 {
		return nil, syscall.ECONNREFUSED
	}
	client, conn := net.Pipe()
	end := &clientEnd{Conn: client, gone: make(chan struct{})}
	select {
	case s.places <- struct{}{}:
		go s.serve(conn)
		return end, nil
	default:
	}
	switch s.overLimit {
	case "421":
		go func() { _, _ = io.WriteString(conn, "421 4.7.0 Too many connections\r\n") }()
	case "reset":
		_ = conn.Close()
	case "refused":
		return nil, syscall.ECONNREFUSED
	case "silence":
		go func() {
			select {
			case s.places <- struct{}{}:
				s.serve(conn)
			case <-end.gone:
			}
		}()
	}
	return end, nil
}

// clientEnd tells the server that the client has closed the connection.
type clientEnd struct {
	net.Conn
	gone chan struct{}
	once sync.Once
}

func (c *clientEnd) Close() error {
	c.once.Do(func() { close(c.gone) })
	return c.Conn.Close()
}

func (s *limitedServer) serve(conn net.Conn) {
	defer func() {
		time.Sleep(10 * time.Millisecond) // a server counts a connection for a moment after its end
		<-s.places
	}()
	defer func() { _ = conn.Close() }()
	if every := s.slowEvery.Load(); every > 0 && s.served.Add(1)%every == 0 {
		time.Sleep(3 * time.Second)
	}
	(&pipeServer{}).serve(&hookedConn{Conn: conn, beforeWrite: func(reply string) bool {
		switch reply {
		case "250 queued\r\n":
			time.Sleep(s.emailTime)
		case "250 ok\r\n":
			return !s.down.Load()
		}
		return true
	}})
}

type hookedConn struct {
	net.Conn
	beforeWrite func(reply string) (goOn bool)
}

func (c *hookedConn) Write(p []byte) (int, error) {
	if !c.beforeWrite(string(p)) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

type memoryStore struct {
	mu   sync.Mutex
	rows map[string]budget.Row
}

func (m *memoryStore) Swap(_ context.Context, key string, version int64, data []byte) (budget.Row, bool, error) {
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	row := m.rows[key]
	swapped := data != nil && row.Version == version
	if swapped {
		row = budget.Row{Version: version + 1, Data: data}
		m.rows[key] = row
	}
	row.Now = time.Duration(time.Now().UnixNano())
	return row, swapped, nil
}

// process has a pool for tickets, and one for urgent emails.
type process struct {
	mayPostpone bool // a ticket that has got no session in time is no failure
	budget      *budget.Budget
	pools       map[budget.Class]*mail.SMTPSender
}

func (s *limitedServer) process(t *testing.T) *process {
	p := &process{budget: budget.New(budget.Config{Store: &s.store}), pools: map[budget.Class]*mail.SMTPSender{}}
	for _, class := range []budget.Class{budget.Ticket, budget.Urgent} {
		pool := sender(t, mail.SMTPConfig{Addr: "localhost:25", Names: slices.Repeat([]string{"notifyd"}, 160)})
		mail.SetDialer(pool, s.dial)
		p.budget.OnConnectionLimit(pool)
		p.pools[class] = pool
	}
	go p.budget.Run(t.Context(), discardAlerts{}, metrics.New())
	return p
}

func (p *process) send(class budget.Class) (took time.Duration, err error) {
	began := time.Now()
	place, err := p.budget.Take(context.Background(), class)
	if err != nil {
		return 0, err
	}
	time.Sleep(5 * time.Millisecond) // the claim
	reply := budget.Reply{Kind: budget.Accepted}
	if _, err = p.pools[class].Send(place.Context(context.Background()), mailtest.Mail("k"), nil); err != nil {
		reply.Kind = budget.Refused
	}
	place.Done(reply)
	return time.Since(began), err
}

// burst adds a worker every 20 ms, and sends tickets until stop is called. None may fail.
func (p *process) burst(t *testing.T, workers int, sent *atomic.Int64) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range workers {
		all.Go(func() {
			time.Sleep(time.Duration(i) * 20 * time.Millisecond)
			for ctx.Err() == nil {
				_, err := p.send(budget.Ticket)
				if f, _ := mail.FailureOf(err); p.mayPostpone && f.Free && !f.Unavailable {
					continue
				}
				if !assert.NoError(t, err) {
					return
				}
				sent.Add(1)
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

func inBubble(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // idle sessions end, and the budgets store that
			test(t)
		})
	})
}

func TestABurstStaysWithinTheConnectionLimit(t *testing.T) {
	t.Parallel()
	const lasts = 20 * time.Second
	for _, way := range overLimit {
		for _, tc := range []struct{ limit, processes, workers, emailMillis int }{{3, 1, 8, 200}, {3, 2, 8, 200}, {20, 2, 40, 500}} {
			inBubble(t, fmt.Sprintf("%s/%d connections/%d processes", way, tc.limit, tc.processes), func(t *testing.T) {
				server := newLimitedServer(tc.limit, way)
				server.emailTime = time.Duration(tc.emailMillis) * time.Millisecond
				var sent atomic.Int64
				var busy *process
				for range tc.processes {
					busy = server.process(t)
					defer busy.burst(t, tc.workers, &sent)()
				}
				var longest time.Duration
				began := time.Now()
				for i := 0; time.Since(began) < lasts; i++ {
					time.Sleep(time.Second)
					from := busy
					if i%2 == 1 { // it has no connection of its own
						from = server.process(t)
					}
					took, err := from.send(budget.Urgent)
					require.NoError(t, err)
					longest = max(longest, took)
				}
				possible := float64(tc.limit) * time.Since(began).Seconds() / server.emailTime.Seconds()
				assert.Less(t, longest, 5*time.Second, "the wait of an urgent email")
				assert.Greater(t, float64(sent.Load()), 0.5*possible, "the burst uses the limit")
				assert.Less(t, server.dials.Load(), sent.Load()*3/4, "sessions are reused")
			})
		}
	}
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	t.Parallel()
	for _, way := range overLimit {
		for _, otherProcess := range []bool{false, true} {
			inBubble(t, fmt.Sprint(way, "/other process=", otherProcess), func(t *testing.T) {
				server := newLimitedServer(4, way)
				p := server.process(t)
				stop := p.burst(t, 4, new(atomic.Int64))
				time.Sleep(2 * time.Second)
				stop()
				require.Len(t, server.places, 4)
				if otherProcess {
					p = server.process(t)
				}
				took, err := p.send(budget.Urgent)
				require.NoError(t, err)
				require.Less(t, took, 5*time.Second)
			})
		}
	}
}

func TestWhatIsNoConnectionLimit(t *testing.T) {
	t.Parallel()
	inBubble(t, "an outage is reported at once", func(t *testing.T) {
		server := newLimitedServer(100, "reset")
		p := server.process(t)
		stop := p.burst(t, 8, new(atomic.Int64))
		time.Sleep(2 * time.Second)
		stop()
		server.down.Store(true)
		for _, within := range []time.Duration{time.Second, 200 * time.Millisecond} { // with and without idle sessions
			took, err := p.send(budget.Ticket)
			f, _ := mail.FailureOf(err)
			require.True(t, f.Unavailable && f.Free, "%v", err)
			require.Less(t, took, within)
		}
	})
}

func TestLongLostAndSlowConnectionsAreNoConnectionLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for name, change := range map[string]func(*limitedServer){
		"every second connection is lost": func(s *limitedServer) { s.resetEvery.Store(2) },
		"each greeting takes 3 s":         func(s *limitedServer) { s.slowEvery.Store(1) },
		"every third greeting takes 3 s":  func(s *limitedServer) { s.slowEvery.Store(3) },
	} {
		for _, changeAt := range []time.Duration{0, 100 * time.Millisecond} {
			inBubble(t, fmt.Sprint(name, " from ", changeAt), func(t *testing.T) {
				server := newLimitedServer(100, "reset")
				var sent atomic.Int64
				time.AfterFunc(changeAt, func() { change(server) })
				p := server.process(t)
				p.mayPostpone = true
				defer p.burst(t, 30, &sent)()
				time.Sleep(30 * time.Second)
				sent.Store(0)
				time.Sleep(5 * time.Second)
				require.Greater(t, sent.Load(), int64(450), "of 750 that 30 workers can send")
			})
		}
	}
}

func TestAnIdleSessionIsUsedBeforeADial(t *testing.T) {
	t.Parallel()
	inBubble(t, "after a failed dial", func(t *testing.T) {
		server := newLimitedServer(1, "never")
		pool := sender(t, mail.SMTPConfig{Addr: "localhost:25", Names: []string{"a", "b"}})
		mail.SetDialer(pool, server.dial)
		send := func() error { _, err := pool.Send(t.Context(), mailtest.Mail("k"), nil); return err }
		go func() { assert.NoError(t, send()) }()
		synctest.Wait()
		require.Error(t, send(), "its slot is returned last, and has no session")
		require.NoError(t, send())
		require.EqualValues(t, 2, server.dials.Load())
	})
}

type discardAlerts struct{}

func (discardAlerts) Raise(context.Context, ...alerts.Alert) error { return nil }
