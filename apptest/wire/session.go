package wire

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/proxybase"
)

const (
	// maxWaiting is how many requests of a connection may wait for their reply.
	maxWaiting = 1 << 16
	// crowd is the number of waiting requests beyond which only smallData bytes of each are kept.
	crowd, smallData = 256, 256
	// maxPart is how much of one message goes into the data of a step.
	maxPart = 4 << 10
	// maxNames is the limit of a connection's prepared statements, channels and the like.
	maxNames = 1 << 13
	// maxWrites and maxName limit the names of a step.
	maxWrites, maxName = 64, 100
	// failGrace is how long the server may still answer the requests before one that fails.
	failGrace = 5 * time.Second

	failure = "mailproof made this step fail"
)

var (
	errCut   = errors.New("a hook cut the connection")
	errFail  = errors.New("a hook made a step fail")
	errBlind = errors.New("the rest of the connection is not read")
)

// session is one client's connection and the one to the server behind it.
type session struct {
	proxy          *Proxy
	hooks          Hooks
	conn           Conn
	ctx            context.Context
	cut            context.CancelFunc
	client, server net.Conn
	up, down       *pipe // to the server, to the client

	blind    atomic.Bool
	waiting  atomic.Int64           // requests without a reply so far
	farewell atomic.Pointer[[]byte] // the error that the client gets last

	// mu guards the steps, and what the two directions of a reader share. No hook runs under it.
	mu   sync.Mutex
	open map[uint64]*Step
	told map[string]bool
	// results wait for their hook.
	results []Result
}

func (s *session) run(r reader) {
	stop := context.AfterFunc(s.ctx, func() {
		proxybase.Reset(s.client)
		_ = s.server.Close()
	})
	var both sync.WaitGroup
	both.Go(func() { s.requests(r) })
	s.replies(r)
	if stop() {
		_, _ = s.client.Close(), s.server.Close()
	}
	s.cut()
	both.Wait()
	s.leaveJobs()
	for _, id := range slices.Sorted(maps.Keys(s.open)) {
		s.done(s.open[id], Unanswered)
	}
}

// requests ends by closing only its own direction: the server finishes what it has got, and its
// replies still tell what became of those steps.
func (s *session) requests(r reader) {
	err := s.follow(s.up, r.request)
	if errors.Is(err, errFail) {
		_ = s.server.SetReadDeadline(time.Now().Add(failGrace)) // fails only when it is closed
	}
	half, ok := s.server.(interface{ CloseWrite() error })
	if errors.Is(err, errCut) || !ok {
		s.cut()
		return
	}
	_ = half.CloseWrite() // the same
}

func (s *session) replies(r reader) {
	if errors.Is(s.follow(s.down, r.reply), errCut) {
		s.cut()
	} else if last := s.farewell.Load(); last != nil {
		_, _ = s.client.Write(*last) // a client that is gone needs no error
	}
}

// follow reads one direction to its end.
func (s *session) follow(p *pipe, next func() error) error {
	var err error
	for err == nil {
		if _, err = p.in.Peek(1); err == nil && s.blind.Load() {
			err = errBlind
		} else if err == nil {
			err = next()
		}
	}
	switch {
	case errors.Is(err, errCut), errors.Is(err, errFail):
		return err
	case errors.Is(err, errBlind):
		err = p.rest()
	}
	_, _ = p.take(p.in.Buffered(), 0) // a last, incomplete message; it is in the buffer
	p.release()
	return errors.Join(err, p.flush())
}

// unseen tells the caller that a step may have been missed.
func (s *session) unseen(why string) {
	s.mu.Lock()
	told := s.told[why]
	s.told[why] = true
	s.mu.Unlock()
	if !told && s.hooks.Unseen != nil {
		s.hooks.Unseen(s.conn, why)
	}
}

// giveUp lets the rest of the connection pass unread.
func (s *session) giveUp(why string) error {
	s.blind.Store(true)
	s.unseen(why)
	return errBlind
}

func (s *session) foreign() error {
	return s.giveUp(fmt.Sprintf("the connection carries something that is not the protocol of %s", s.proxy.config.Protocol))
}

// withoutTLS says how a user turns TLS off. MySQL and MariaDB turn it on by themselves.
var withoutTLS = map[Protocol]string{
	Postgres: "connect with sslmode=disable",
	MySQL:    "add --tls-version= to the command of MySQL, or --skip-ssl to that of MariaDB",
	Redis:    "connect with redis://, not rediss://",
	RabbitMQ: "connect with amqp://, not amqps://",
	Kafka:    "connect with security.protocol=PLAINTEXT",
}

func (s *session) encrypted() error {
	return s.giveUp("the connection is encrypted; for the test, " + withoutTLS[s.proxy.config.Protocol])
}

// startsTLS reports whether the client's next byte begins a TLS handshake.
func (s *session) startsTLS() bool {
	first, err := s.up.in.Peek(1)
	return err == nil && first[0] == 0x16
}

// crowded gives up when too many requests wait.
func (s *session) crowded() error {
	if s.waiting.Load() < maxWaiting {
		return nil
	}
	return s.giveUp(fmt.Sprintf("%d requests of one connection waited for a reply", maxWaiting))
}

// keep adds a part to the data of a step.
func (s *session) keep(data, part []byte) []byte {
	limit := MaxData
	if s.waiting.Load() > crowd {
		limit = smallData
	}
	return append(data, part[:max(0, min(len(part), maxPart, limit-len(data)))]...)
}

// begin opens a step. The caller holds s.mu.
func (s *session) begin(name string, data []byte) *Step {
	step := &Step{
		ID: s.proxy.steps.Add(1), Protocol: s.proxy.config.Protocol, Conn: s.conn,
		Name: name, Data: data, Asked: time.Now(),
	}
	s.open[step.ID] = step
	return step
}

// statement is begin for a request that is no step.
func (s *session) statement(name, shape string, data []byte) *Step {
	return &Step{Protocol: s.proxy.config.Protocol, Conn: s.conn, Name: name, Shape: shape, Data: data, Asked: time.Now()}
}

func (s *session) copyOf(step *Step) Step {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := *step
	c.Writes, c.Data = slices.Clone(c.Writes), slices.Clip(c.Data)
	return c
}

// before asks the caller about the steps and statements of the request that s.up holds. Unless it says
// Pass, it returns the one that is broken, and the request must not be released as it is.
func (s *session) before(steps ...*Step) (Action, *Step) {
	for i, step := range steps {
		action := s.askAbout(step)
		if action == Pass {
			continue
		}
		unsent := steps
		if action == Reject {
			unsent = steps[i:]
		}
		for _, step := range unsent {
			s.done(step, NotSent)
		}
		return action, step
	}
	return Pass, nil
}

func (s *session) askAbout(step *Step) Action {
	hook := s.hooks.Before
	if step.Shape != "" {
		hook = s.hooks.Statement
	}
	if hook == nil {
		return Pass
	}
	if step.Shape == "" && s.up.flush() != nil {
		return Cut
	}
	action := hook(s.ctx, s.copyOf(step))
	if s.ctx.Err() != nil {
		return Cut
	}
	return action
}

// send releases the request that s.up holds, if the caller lets its steps pass.
func (s *session) send(farewell []byte, steps ...*Step) error {
	action, _ := s.before(steps...)
	return s.act(action, farewell)
}

// act ends the request that s.up holds. A client whose step fails gets the replies to its earlier
// requests, then farewell, and is disconnected.
func (s *session) act(action Action, farewell []byte) error {
	switch action {
	case Pass:
		s.up.release()
		return nil
	case Fail, Reject:
		s.farewell.Store(&farewell)
		return errFail
	default:
		return errCut
	}
}

// sendUnanswered is send for a step to which the server will not reply.
func (s *session) sendUnanswered(farewell []byte, step *Step) error {
	if err := s.send(farewell, step); err != nil {
		return err
	}
	if err := s.up.flush(); err != nil {
		return err
	}
	s.mu.Lock()
	step.Effect = Changed
	s.mu.Unlock()
	return s.answer(s.up, step)
}

// answer releases the reply that p holds, if the caller lets its steps pass. They have their effect.
func (s *session) answer(p *pipe, steps ...*Step) error {
	if len(steps) > 0 && !p.lingers {
		_ = p.flush() // the steps were answered, also if the client is gone
	}
	s.reportResults()
	now, action := time.Now(), Pass
	for _, step := range steps {
		s.mu.Lock()
		step.Answered = now
		step.Pipelined = p.released > 0
		_, open := s.open[step.ID]
		s.mu.Unlock()
		if open && action == Pass && s.hooks.After != nil {
			action = s.hooks.After(s.ctx, s.copyOf(step))
		}
		s.done(step, Unanswered)
	}
	if action != Pass || s.ctx.Err() != nil {
		return errCut
	}
	p.release()
	return nil
}

// done closes a step; fallback is its effect if it has none.
func (s *session) done(step *Step, fallback Effect) {
	s.mu.Lock()
	_, open := s.open[step.ID]
	delete(s.open, step.ID)
	if step.Effect == "" {
		step.Effect = fallback
	}
	s.mu.Unlock()
	if open && s.hooks.Done != nil {
		s.hooks.Done(s.copyOf(step))
	}
}

// remember sets a key of a map, unless the map is full.
func remember[K comparable, V any](m map[K]V, key K, value V) {
	if _, known := m[key]; known || len(m) < maxNames {
		m[key] = value
	}
}

// withName adds a name to the writes of a step.
func withName(names []string, name string) []string {
	if len(names) >= maxWrites || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
