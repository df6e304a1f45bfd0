package proxy

import (
	"bufio"
	"encoding/binary"
	"errors"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	// maxMessage is the size limit of a message, in bytes. A larger size means a protocol error.
	maxMessage = 64 << 20
	buffer     = 32 << 10
	// maxRemembered statements of one transaction.
	maxRemembered = 100

	// Requests that come in the place of a startup message.
	sslRequest    = 80877103
	gssEncRequest = 80877104
	cancelRequest = 80877102
)

// postgresSession knows what the answers of a connection are about.
type postgresSession struct {
	*session

	// What the client has prepared; used by the client's side alone.
	statements map[string]string // name → SQL
	portals    map[string]string // name → SQL
	// before are the statements of the transaction so far.
	before []string
	// application is the name that the client gave itself.
	application string

	mu      sync.Mutex
	waiting []*execution // in the order in which answers will come
	failed  bool         // the series in progress had an error
}

// execution is a piece of work that the client has asked for.
type execution struct {
	// sync ends a series: the server answers ReadyForQuery. A simple query is
	// work and sync in one.
	sync bool
	loss *Loss  // whose answer shall be lost
	tag  string // of its CommandComplete
}

// Postgres is the protocol of one connection to Postgres, without replication.
func Postgres(c *session) {
	s := &postgresSession{session: c, statements: map[string]string{}, portals: map[string]string{}}
	defer s.abandon()
	requests := coalesced(s.client, s.server)
	started, err := s.startup(requests.Reader)
	if err != nil || !started {
		return
	}
	s.both(func() { s.fromClient(requests) }, s.fromServer)
}

// abandon gives back orders whose answer never came.
func (s *postgresSession) abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.waiting {
		if e.loss != nil {
			e.loss.settle(false, "")
		}
	}
	s.waiting = nil
}

// startup passes the startup message on; TLS and GSS encryption are declined. It
// returns false when there is nothing more to pass on: a cancel request.
func (s *postgresSession) startup(in *bufio.Reader) (bool, error) {
	for {
		whole, err := readSized(in, 8, 0, 0)
		if err != nil {
			return false, err
		}
		code := binary.BigEndian.Uint32(whole[4:])
		if code == sslRequest || code == gssEncRequest {
			if _, err := s.client.Write([]byte{'N'}); err != nil {
				return false, err
			}
			continue
		}
		if m := new(pgproto3.StartupMessage); m.Decode(whole[4:]) == nil {
			s.database, s.application = m.Parameters["database"], m.Parameters["application_name"]
		}
		if _, err := s.server.Write(whole); err != nil {
			return false, err
		}
		return code != cancelRequest, nil
	}
}

// message reads one: its type, and all of it as it goes on the wire.
func message(in *bufio.Reader) (kind byte, whole []byte, err error) {
	if whole, err = readSized(in, 5, 1, 1); err != nil {
		return 0, nil, err
	}
	return whole[0], whole, nil
}

func (s *postgresSession) fromClient(requests *bufio.ReadWriter) {
	defer func() { _ = requests.Flush() }() // the connection ends anyway
	for {
		kind, whole, err := message(requests.Reader)
		if err != nil {
			return
		}
		if err := s.note(kind, whole[5:]); err != nil || !s.passRequest() {
			return
		}
		if _, err := requests.Write(whole); err != nil {
			return
		}
	}
}

var (
	errNotText = errors.New("not this protocol")
	errCut     = errors.New("cut on purpose")
)

// step names a statement for [Proxy.BreakEach]. Each kind of transaction has a COMMIT of its own.
func (s *postgresSession) step(statement string) string {
	if n := len(s.before); n > 0 && strings.EqualFold(statement, "commit") {
		statement += " after " + s.before[n-1]
	}
	return s.application + " " + statement
}

// note remembers what an answer to the client's message will be about.
func (s *postgresSession) note(kind byte, body []byte) error {
	switch kind {
	case 'P':
		var m pgproto3.Parse
		if err := m.Decode(body); err != nil {
			return errors.Join(errNotText, err)
		}
		s.statements[m.Name] = m.Query
		if s.proxy.cutting.Load().cuts("prepare " + s.step(m.Query)) {
			return errCut
		}
	case 'B':
		var m pgproto3.Bind
		if err := m.Decode(body); err != nil {
			return errors.Join(errNotText, err)
		}
		s.portals[m.DestinationPortal] = s.statements[m.PreparedStatement]
	case 'E':
		var m pgproto3.Execute
		if err := m.Decode(body); err != nil {
			return errors.Join(errNotText, err)
		}
		return s.expect(s.portals[m.Portal], false)
	case 'Q':
		var m pgproto3.Query
		if err := m.Decode(body); err != nil {
			return errors.Join(errNotText, err)
		}
		return s.expect(m.String, true)
	case 'S':
		s.push(&execution{sync: true})
	}
	return nil
}

func (s *postgresSession) expect(statement string, simple bool) error {
	step := s.step(statement)
	if s.proxy.cutting.Load().cuts(step) {
		return errCut
	}
	e := &execution{sync: simple, loss: s.proxy.arm(statement, s.before)}
	if e.loss == nil {
		e.loss = s.proxy.losing.Load().loses(step)
	}
	switch word := strings.ToLower(strings.TrimSpace(statement)); {
	case strings.HasPrefix(word, "begin"), strings.HasPrefix(word, "commit"), strings.HasPrefix(word, "rollback"):
		s.before = nil
	case len(s.before) < maxRemembered:
		s.before = append(s.before, statement)
	}
	s.push(e)
	return nil
}

func (s *postgresSession) push(e *execution) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, e)
}

// fromServer forwards the server's answers. If a series has an answer to lose, it buffers the
// series until ready decides.
func (s *postgresSession) fromServer() {
	answers := coalesced(s.server, s.client)
	defer func() { _ = answers.Flush() }() // the connection ends anyway
	var held []byte
	for {
		kind, whole, err := message(answers.Reader)
		if err != nil {
			return
		}
		switch kind {
		case 'C':
			s.completed(tagOf(whole[5:]))
		case 's', 'I': // portal suspended, empty query
			s.completed("")
		case 'E':
			s.fail()
		case 'Z':
			if s.ready(whole[5]) {
				return // with everything that is held
			}
		}
		if kind != 'Z' && s.holding() {
			held = append(held, whole...)
			continue
		}
		if !s.passAnswer() {
			return
		}
		if _, err := answers.Write(append(held, whole...)); err != nil {
			return
		}
		held = nil
	}
}

func tagOf(body []byte) string {
	var m pgproto3.CommandComplete
	if m.Decode(body) != nil {
		return ""
	}
	return string(m.CommandTag)
}

// holding reports whether the series in progress has an answer to lose.
func (s *postgresSession) holding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.waiting {
		if e.loss != nil {
			return true
		}
		if e.sync {
			return false
		}
	}
	return false
}

// completed notes the answer to the first execution that has none.
func (s *postgresSession) completed(tag string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.waiting {
		if e.tag == "" && (!e.sync || e.loss != nil) {
			e.tag = tag
			return
		}
		if e.sync {
			return
		}
	}
}

func (s *postgresSession) fail() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = true
}

// ready ends a series and reports whether to drop its answers. They are dropped only if the
// chosen statement was committed: it completed, nothing failed, and no transaction is open.
func (s *postgresSession) ready(status byte) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting) > 0 {
		e := s.waiting[0]
		s.waiting = s.waiting[1:]
		if e.loss != nil {
			hit := status == 'I' && !s.failed && e.loss.order.counts(e.tag)
			e.loss.settle(hit, e.tag)
			lost = lost || hit
		}
		if e.sync {
			break
		}
	}
	s.failed = false
	return lost
}
