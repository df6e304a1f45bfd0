package wire

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"strings"
	"sync/atomic"
)

// The codes that stand in the place of a version in a client's first message.
const (
	pgCancel, pgSSL, pgGSS = 80877102, 80877103, 80877104
	pgMaxStartup           = 10000
	pgMaxMessage           = 1 << 30
)

const longStatement = "only the first MiB of a statement was read"

// postgres reads the protocol of Postgres. A write outside a transaction block commits at Sync
// (PostgreSQL documentation, "Message Flow"), so a step is done only at ReadyForQuery, and the
// replies before that are held with it.
type postgres struct {
	sqlSession
	started    bool
	asksForTLS atomic.Bool
	statements map[string]statement
	portals    map[string]statement
	extended   bool // the last statement came by Execute
	rows       uint64
	// owesRollback is set from a rejected COMMIT to the end of its batch.
	owesRollback bool
}

func newPostgres(s *session) reader {
	return &postgres{sqlSession: newSQLSession(s), statements: map[string]statement{}, portals: map[string]statement{}}
}

func (p *postgres) startup() error {
	if p.startsTLS() {
		return p.encrypted()
	}
	head, err := p.up.in.Peek(8)
	if err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head)
	switch code := binary.BigEndian.Uint32(head[4:]); {
	case size < 8 || size > pgMaxStartup:
		return p.foreign()
	case code == pgSSL || code == pgGSS:
		p.asksForTLS.Store(true)
	case code != pgCancel:
		p.started = true
		p.mu.Lock()
		p.seal() // the login ends with ReadyForQuery
		p.mu.Unlock()
	}
	_, err = p.up.take(int(size), 0)
	p.up.release()
	return err
}

// message takes the next one, and returns its type and the beginning of its body.
func (p *postgres) message(from *pipe, keep int) (byte, []byte, error) {
	head, err := from.take(5, 5)
	if err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size < 4 || size > pgMaxMessage {
		return 0, nil, p.foreign()
	}
	body, err := from.take(int(size)-4, keep)
	return head[0], body, err
}

// cString splits b after its first string.
func cString(b []byte) (string, []byte) {
	text, rest, _ := bytes.Cut(b, []byte{0})
	return string(text), rest
}

// pgName is cString for a name, of which the server reads 63 bytes.
func pgName(b []byte) (string, []byte) {
	text, rest, _ := bytes.Cut(b, []byte{0})
	return string(text[:min(len(text), 63)]), rest
}

func (p *postgres) request() error {
	if !p.started {
		return p.startup()
	}
	kind, body, err := p.message(p.up, maxHeld)
	if err != nil {
		return err
	}
	if err := p.crowded(); err != nil {
		return err
	}
	if len(body) == maxHeld && (kind == 'Q' || kind == 'P') {
		p.unseen(longStatement)
	}
	p.mu.Lock()
	steps, known := p.noteRequest(kind, body)
	p.mu.Unlock()
	if !known {
		p.unseen(unknownStatement)
	}
	action, broken := p.before(steps...)
	if action == Reject && len(body) < maxHeld && !p.up.spilled {
		p.reject(kind, body, broken)
		action = Pass
	}
	if kind == 'Q' || kind == 'S' {
		p.endFailedCommit()
	}
	return p.act(action, pgFailure)
}

func (p *postgres) noteRequest(kind byte, body []byte) (steps []*Step, known bool) {
	switch kind {
	case 'Q': // Query
		text, _ := cString(body)
		p.note(p.work, body)
		steps, p.extended = p.ask(parseSQL(text, Postgres)...), false
		p.seal()
	case 'P': // Parse
		name, rest := pgName(body)
		text, _ := cString(rest)
		p.note(p.work, rest)
		remember(p.statements, name, append(parseSQL(text, Postgres), statement{})[0])
	case 'B': // Bind
		portal, rest := pgName(body)
		name, values := pgName(rest)
		st, ok := p.statements[name]
		if !ok {
			st, ok = p.named[name]
		}
		p.note(p.work, values)
		remember(p.portals, portal, st)
		return nil, ok
	case 'E': // Execute
		portal, _ := pgName(body)
		steps, p.extended = p.ask(p.portals[portal]), true
		if portal != "" {
			delete(p.portals, portal) // a further Execute only fetches more rows
		}
	case 'C': // Close
		if len(body) > 0 && body[0] == 'S' {
			name, _ := pgName(body[1:])
			delete(p.statements, name)
		}
	case 'S', 'F': // Sync, FunctionCall
		p.seal()
	case 'd', 'c', 'f': // the rows of COPY, and their end
		if n := len(p.batches); n > 0 {
			p.note(p.batches[n-1].work, body)
			// The server ignores a Sync that it reads during COPY, and the client sends another.
			p.batches[n-1].sealed = !p.extended
		}
	}
	return steps, true
}

func (p *postgres) reply() error {
	if p.asksForTLS.Swap(false) {
		answer, err := p.down.take(1, 1)
		if err == nil && answer[0] != 'N' {
			return p.encrypted()
		}
		p.down.release()
		return err
	}
	kind, body, err := p.message(p.down, maxPart)
	if err != nil {
		return err
	}
	if kind == 'W' {
		return p.giveUp("the connection is one of replication")
	}
	p.mu.Lock()
	if instead, replaced := p.disguise(kind, body); replaced {
		p.mu.Unlock()
		if !p.down.replaceLast(5+len(body), instead) {
			return errCut
		}
		return p.answer(p.down)
	}
	steps, hold := p.noteReply(kind, body)
	p.mu.Unlock()
	if hold {
		return nil
	}
	return p.answer(p.down, steps...)
}

func (p *postgres) noteReply(kind byte, body []byte) (steps []*Step, hold bool) {
	if len(p.batches) == 0 {
		return nil, false
	}
	b := p.batches[0]
	switch kind {
	case 'D': // DataRow
		p.note(b.work, body)
		if !emptyRow(body) {
			p.rows++
		}
	case 'C', 's', 'I': // CommandComplete, PortalSuspended, EmptyQueryResponse
		p.complete(b, body)
	case 'E':
		b.failed, p.rows = true, 0
		p.noteError(b, pgErrorResult(body))
	case 'G': // CopyInResponse
		return nil, false
	case 'Z': // ReadyForQuery
		steps = p.finish()
		p.correct(!bytes.Equal(body, []byte("I")))
		return steps, false
	}
	// A client that has not sent Sync may be waiting for this reply.
	return nil, len(b.steps) > 0 && b.sealed
}

func (p *postgres) complete(b *batch, body []byte) {
	tag, _ := cString(body)
	rows := p.rows
	if len(b.runs) > 0 && b.runs[0].kind == writes && tag != "" {
		rows, _ = strconv.ParseUint(tag[strings.LastIndexByte(tag, ' ')+1:], 10, 64) // "UPDATE 3"
	}
	p.result(b, rows, tag == "ROLLBACK")
	p.rows = 0
}

// emptyRow reports whether every column of a DataRow is null, empty, false or zero.
func emptyRow(body []byte) bool {
	for body = body[min(2, len(body)):]; len(body) >= 4; {
		size := min(max(0, int(int32(binary.BigEndian.Uint32(body)))), len(body)-4)
		if value := string(bytes.Trim(body[4:4+size], "\x00")); value != "" && value != "0" && value != "f" {
			return false
		}
		body = body[4+size:]
	}
	return true
}
